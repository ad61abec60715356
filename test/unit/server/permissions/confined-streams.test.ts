/** Real sources, mirrors and consumers of a device and a reader below a hub with `frond.confine`. */
import { deepEqual, equal } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { NatsConnection } from "@nats-io/transport-node";
import { devicePermissions } from "../../../../src/fleet/contract/names.ts";
import { JetStreamApi } from "../../../../src/office/manager/api.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { start, until } from "../peers.ts";

const apiOf = (nc: NatsConnection): JetStreamApi => new JetStreamApi(nc, { timeout: 60_000 });

const addStream = (api: JetStreamApi, name: string, config: object): Promise<unknown> =>
  api.call(`STREAM.CREATE.${name}`, { name, storage: "memory", ...config });

async function hub(t: TestContext, publish: string[], subscribe: string[]) {
  const permissions = { publish: { allow: publish }, subscribe: { allow: subscribe } };
  const users = [
    { user: "a", password: "pw", permissions },
    { user: "office", password: "pw" },
  ];
  const { server } = await start(t, {
    leafnodes: { host: "127.0.0.1", port: -1 },
    jetstream: { domain: "hub", storeDir: directory() },
    serverMetadata: { "frond.confine": "telemetry.*.>" },
    authorization: { users },
  });
  return { server, office: apiOf(await server.connect({ user: "office", pass: "pw" })) };
}

test("the hub sources and mirrors a device's stream", async (t) => {
  const { publish, subscribe } = devicePermissions("a");
  const { server, office } = await hub(
    t,
    [...publish, "$JSC.R.>", "$JS.S.>", "$JS.M.>"],
    [...subscribe, "$JS.device.API.CONSUMER.>", "$JS.FC.>"],
  );
  const { server: leaf } = await start(t, {
    jetstream: { domain: "device", storeDir: directory() },
    leafnodes: { remotes: [{ url: `nats://a:pw@127.0.0.1:${server.inner.leafPort}` }] },
  });
  const device = apiOf(await leaf.connect());
  await addStream(device, "LOG", { subjects: ["log.>"] });
  await device.nc.request("log.x", "", { timeout: 60_000 });
  const origin = { name: "LOG", external: { api: "$JS.device.API" } };
  await addStream(office, "SOURCED", { sources: [origin] });
  await addStream(office, "MIRRORED", { mirror: origin });
  for (const name of ["SOURCED", "MIRRORED"]) {
    await until(name, async () => (await office.stream(name))?.state.messages === 1);
    deepEqual(await office.subjects(name), [["log.x", 1]]);
  }
});

test("a login that may create one consumer gets one that is listed, even as a mirror", async (t) => {
  const own = "$JS.API.CONSUMER.CREATE.S.a";
  const { server, office } = await hub(t, [own, `${own}.>`], ["_INBOX.>"]);
  await addStream(office, "S", { subjects: ["s"] });
  const reader = apiOf(await server.connect({ user: "a", pass: "pw" }));
  let seq = 0;
  const create = async (api: JetStreamApi, name: string, tail = ""): Promise<string> => {
    // After each reconnect, a mirror asks for a later start.
    const config = {
      deliver_policy: "by_start_sequence",
      opt_start_seq: ++seq,
      direct: true,
      sourcing: true,
      ack_policy: "none",
      deliver_subject: "_INBOX.copy",
      filter_subject: "s",
      inactive_threshold: 1e15,
    };
    const subject = `CONSUMER.CREATE.S.${name}${tail}`;
    return (await api.call<{ name: string }>(subject, { stream_name: "S", config })).name;
  };
  for (const tail of ["", "", ".s"]) equal(await create(reader, "a", tail), "a");
  // The mirrors of different devices can ask for the same name.
  equal(new Set([await create(office, "b"), await create(office, "b")]).size, 2);
  deepEqual((await office.call<{ consumers: string[] }>("CONSUMER.NAMES.S")).consumers, ["a"]);
});
