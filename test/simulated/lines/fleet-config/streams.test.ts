/** A configuration change that declares streams and buckets on a device. */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { finished, MINUTE } from "../fleet-site.ts";
import { run } from "../virtual-time.ts";
import { ManagedSite, sign, SPOOL } from "./site.ts";

// Virtual time would race ahead while a module loads.
await import("../../../../src/server/jetstream/service.ts");

const block = (...entries: string[]) => ({
  top: `jetstream { domain: device, max_file_store: 1000, streams: [${entries.join()}] }`,
});
const entry = (name: string, more = "") => `{ name: ${name}, subjects: [${name}], ${more} }`;

async function clientOf({ site }: ManagedSite) {
  const nc = await site.connect();
  const ask = async (subject: string, body = "") =>
    (await finished(nc.request(subject, body))).json<ReturnType<typeof JSON.parse>>();
  const look = async (name: string) => {
    const { config, state } = await ask(`$JS.API.STREAM.INFO.${name}`);
    return [config?.max_msgs, state?.messages];
  };
  return { ask, look, close: () => finished(nc.close()) };
}

test("a change applies its streams, or fails and changes none", async (t) => {
  const huge = entry("HUGE", "max_bytes: 2000");
  const managed = await ManagedSite.online(t, {}, block(huge));
  const { ask, look, close } = await clientOf(managed);
  // The error of an unaltered entry blocks no change.
  await managed.accepts(sign(1, block(huge, entry("LOG", "max_msgs: 9"))));
  for (const text of "123") await ask("LOG", text);
  await ask("$JS.API.STREAM.CREATE.OWN", '{"name":"OWN"}');
  const higher = entry("LOG", "max_msgs: 10");
  for (const [parts, reason] of [
    [block(entry("A"), entry("LOG", "max_msgs: 2")), /LOG cannot be applied: .*accept_loss/],
    [block(higher, entry("HUGE", "max_bytes: 3000")), /HUGE cannot be applied: insufficient/],
    [block(higher, entry("A", "max_bytes: 600"), entry("B", "max_bytes: 600")), /B cannot be/],
    [block(higher, "{ name: A, subjects: [OWN] }"), /overlap those of the stream OWN/],
    [block("{ name: LGO, subjects: [LOG] }"), /overlap those of the stream LOG/],
    [block(higher, entry("A", "account: PLANT")), /PLANT/],
    [{ top: block(higher).top.replace("1000", "2000") }, /may not alter jetstream/],
  ] as const) {
    await managed.refuses(sign(2, parts), reason);
    deepEqual(
      [await look("LOG"), await look("A")],
      [
        [9, 3],
        [undefined, undefined],
      ],
    );
  }
  await managed.accepts(sign(2, block(entry("LOG", "max_msgs: 2, accept_loss { max_msgs: 2 }"))));
  await managed.accepts(sign(3, block()));
  deepEqual(await look("LOG"), [2, 2]);
  await close();
});

test("a change that fails after its reload has evicted nothing", async (t) => {
  const managed = await ManagedSite.online(t, {}, block(entry("LOG")));
  const { ask, look, close } = await clientOf(managed);
  for (const text of "123") await ask("LOG", text);
  // Without the staged file, the rename fails.
  const { files } = managed;
  managed.onApplied = () => (managed.files = files);
  const id = await managed.send(
    sign(1, block(entry("LOG", "max_msgs: 1, accept_loss { max_msgs: 1 }"))),
  );
  equal((await managed.outcome(id)).split(":")[0], "failed");
  deepEqual(await look("LOG"), [-1, 3]);
  await close();
});

test("streams in a block that server.conf replaces are refused", async (t) => {
  const managed = await ManagedSite.online(t, {}, { top: "jetstream {}" });
  await managed.reload("jetstream {}");
  await managed.refuses(sign(1, block(entry("LOG"))), /jetstream would have no effect/);
  await managed.accepts(sign(1, { top: "jetstream { domain: ignored }" }));
});

test("a stream on the fleet's own subjects keeps neither a change nor a reading from its receiver", async (t) => {
  const managed = await ManagedSite.online(t, {}, block());
  const { site } = managed;
  const subjects = '["fleet.>", "commands.>", "telemetry.>", "_INBOX.>"]';
  await managed.accepts(sign(1, block(`{ name: ALL, subjects: ${subjects}, max_msgs: 5 }`)));
  site.program.publish("telemetry.pump.level", "1");
  await run(MINUTE);
  await site.api("STREAM.CREATE.READINGS", { name: "READINGS", subjects: ["telemetry.>"] });
  await managed.accepts(sign(2, block()));
  await run(MINUTE);
  const { state } = await site.api("STREAM.INFO.READINGS");
  equal((state as { messages: number }).messages, 1);
  deepEqual(await managed.listed(), [2, "tls://old:7422"]);
});

test("a change moves a running device to the default sync, and back", async (t) => {
  const intervals = {
    top: "jetstream { domain: device, sync_interval: 5s }",
    spool: `${SPOOL}, sync: 5s`,
  };
  const managed = await ManagedSite.online(t, {}, intervals);
  const syncs = () => {
    const { jetstream, spools } = managed.site.device;
    const [view] = spools.service?.views() ?? [];
    return [jetstream.service?.view?.config["sync_interval"], view?.spool.settings.sync];
  };
  deepEqual(syncs(), [5e9, 5000]);
  await managed.accepts(sign(1, { ...intervals, top: `# frond: default sync\n${intervals.top}` }));
  deepEqual(syncs(), [120e9, "auto"]);
  await managed.accepts(sign(2, intervals));
  deepEqual(syncs(), [5e9, 5000]);
});
