/** The readings of MQTT sensors in a spool: their times, and why they wait. */
import { deepEqual, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { PATIENT } from "../../../support/until.ts";
import { until } from "../peers.ts";
import { Client, PUBCOMP, PUBREL, start } from "./client.ts";

const HUB = { jetstream: { domain: "hub" }, leafnodes: { port: -1 } };
const OWN_STORE = { mqtt: { port: -1 }, jetstream: { domain: "leaf" } };
const STREAM = JSON.stringify({ name: "T", subjects: ["site.>"], storage: "memory" });

const textOf = ({ data }: { data: Uint8Array }): string => new TextDecoder().decode(data);
const dials = (url: string, spool: object) => ({
  leafnodes: {
    remotes: [{ url, spool: { subjects: ["site.>"], store: "memory" as const, ...spool } }],
  },
});

for (const [place, store] of Object.entries({
  device: OWN_STORE,
  hub: { mqtt: { port: -1, jsDomain: "hub" } },
}))
  test(`each QoS gets a time, and the retained value stays as it is (store at the ${place})`, async (t) => {
    const hub = await start(t, { ...HUB, mqtt: { port: -1 } });
    const atHub = await Client.connect(hub);
    const seen: string[] = [];
    hub.subscribe("site.>", (m) => void seen.push(textOf(m).replace(/"[\dT:.-]{26}Z"/, "T")));
    const remote = dials(hub.leafUrl, { timestamp: "json", acknowledge: true });
    const leaf = await start(t, { ...store, ...remote });
    match(textOf(await leaf.request("site.program", "7", PATIENT)), /"stream":"spool:/);
    await until("the link", () => seen.length === 1);
    const [sensor, local] = [await Client.connect(leaf), await Client.connect(leaf)];
    await local.subscribe("site/level", 1);
    for (const qos of [0, 1, 2]) {
      await sensor.publish("site/level", `${qos}.50`, qos, true);
      if (qos === 2) sensor.ack(PUBREL, 2);
      equal((await local.message()).payload, `${qos}.50`);
    }
    await sensor.next(PUBCOMP);
    await until("the readings", () => seen.length >= 4 && leaf.spools[0]?.msgs === 0);
    deepEqual(
      seen,
      ["7", "0.50", "1.50", "2.50"].map((value) => `{"time":T,"value":${value}}`),
    );
    await atHub.subscribe("site/level", 0);
    equal((await atHub.message()).payload, "2.50");
    await leaf.stop();
  });

for (const [what, deny, cause] of [
  ["a missing stream", "other", /"site\.level": no stream/],
  ["a missing stream and denied copies", "$MQTT.>", /"site\.level": no stream/],
  ["a denied subject", "site.>", /"site\.level": the link's permissions/],
] as const)
  test(`with ${what}, the spool reports the reading and not its MQTT copies`, async (t) => {
    const users = [{ user: "a", password: "p", permissions: { publish: { deny: [deny] } } }];
    const hub = await start(t, { ...HUB, authorization: { users } });
    const url = hub.leafUrl.replace("//", "//a:p@");
    const leaf = await start(t, { ...OWN_STORE, ...dials(url, { confirm: "stream" }) });
    await (await Client.connect(leaf)).publish("site/level", "4.2", 1, true);
    await until("a report", () => leaf.spools[0]?.refusal !== "");
    match(leaf.spools[0]?.refusal ?? "", cause);
    equal(leaf.spools[0]?.msgs, 3);
    if (deny === "site.>") return;
    await hub.request("$JS.API.STREAM.CREATE.T", STREAM, PATIENT);
    await until("an empty spool", () => leaf.spools[0]?.msgs === 0);
    equal(leaf.spools[0]?.confirmed?.stream, 1);
  });
