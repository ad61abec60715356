/** Old leaf nodes take a port whose INFO has no `leafnode_urls` for a client port. */
import { doesNotMatch } from "node:assert/strict";
import { test } from "node:test";
import {
  frondServer,
  natsServer210,
  oldNatsServer,
  ServerUnderTest,
  skipWithout,
  until,
} from "./servers.ts";

for (const kind of [oldNatsServer, natsServer210]) {
  test(`${kind.name} links to a hub with no_advertise`, { skip: skipWithout(kind) }, async (t) => {
    const listen = 'listen: "127.0.0.1:-1"';
    const hub = await ServerUnderTest.start(
      t,
      frondServer,
      `${listen}\nleafnodes { ${listen}, no_advertise: true }`,
    );
    const remote = `{ url: "nats://127.0.0.1:${await hub.leafPort()}" }`;
    const leaf = await ServerUnderTest.start(
      t,
      kind,
      `${listen}\ntrace: true\nleafnodes { remotes [ ${remote} ] }`,
    );
    await until("the hub's interest or a refusal", () =>
      /<<- \[LS\+ \$LDS|wrong port/i.test(leaf.text),
    );
    doesNotMatch(leaf.text, /wrong port/i);
  });
}
