/** A guarded change may neither stop all readings nor lock a program out. */
import { deepEqual, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { finished, MINUTE, SECOND } from "../fleet-site.ts";
import { run } from "../virtual-time.ts";
import { configText, KEY, ManagedSite, type Parts, sign } from "./site.ts";

const { signChange } = await import("../../../../src/office/setup/signing.ts");

const spoolOf = (subject: string, prefix = "telemetry.{{name()}}"): string =>
  `subjects: ["${subject}"], prefix: "${prefix}", confirm: stream, store: memory`;
const START = { spool: spoolOf(">") };
const guarded = (serial: number, parts: Parts): string =>
  signChange(KEY, serial, configText({ ...START, ...parts }), [], true);
const users = (rules = "", password = "b"): Parts => ({
  top: `authorization { users: [{ user: a, password: ${password}, permissions { ${rules} } }] }`,
});
const LOGIN = { name: "sensor", user: "a", pass: "b" };

test("a change that stops a connected sensor is refused, and a narrower one names what it drops", async (t) => {
  const managed = await ManagedSite.online(t, {}, START);
  const sensor = await managed.site.connect(LOGIN);
  sensor.subscribe("valve");
  for (const subject of ["tank.level", "door"]) sensor.publish(subject, "1");
  const none = /none of the recent subjects would be sent: door, tank.level/;
  for (const [parts, reason] of [
    [{ spool: spoolOf("tank/#") }, none],
    [{ spool: spoolOf(">", "telemetry.other") }, none],
    [{ spool: spoolOf("tank.>"), top: 'mappings { "tank.>": "vat.>" }' }, none],
    [{ remote: 'deny_exports: ["tank.>", door]' }, none],
    [users("", "other"), /"sensor" would be locked out: .*refuses its login/],
    [users('publish: "telemetry.>"'), /may not publish to door, tank.level/],
    [users('subscribe: "_INBOX.>"'), /may not subscribe to valve/],
  ] as const)
    await managed.refuses(guarded(1, parts), reason);
  await managed.accepts(guarded(1, users('publish: ["tank.*", door]')));
  const narrower = await managed.send(guarded(2, { spool: spoolOf("tank.>") }));
  equal(await managed.outcome(narrower), "done: serial 2 is in use, and no longer sends door");
  await managed.accepts(sign(3, { spool: spoolOf("tnak.>") }));
  await managed.accepts(guarded(4, { spool: spoolOf("tnak.>"), remote: "linger: 1s" }));
});

test("a change may take the spool's inbox, because a Frond hub's streams answer without one", async (t) => {
  const managed = await ManagedSite.online(t, {}, START);
  (await managed.site.connect(LOGIN)).publish("tank.level", "1");
  await managed.accepts(guarded(1, { remote: 'allow_imports: ["fleet.>", "_INBOX.*.fleet.>"]' }));
});

test("a sensor that connects for each reading counts, until it returns with the new login", async (t) => {
  const managed = await ManagedSite.online(t, {}, START);
  const sensor = await managed.site.connect();
  sensor.publish("tank.level", "1");
  await finished(sensor.drain());
  await managed.refuses(guarded(1, users()), /logins would be refused: tank.level/);
  await managed.site.connect(LOGIN);
  await managed.accepts(guarded(1, users()));
});

test("after a start, new logins wait for the programs to connect", async (t) => {
  const managed = await ManagedSite.online(t, {}, START);
  await managed.site.stopDevice();
  const id = await managed.send(guarded(1, users()));
  await managed.site.wake();
  await run(5 * SECOND);
  await managed.site.connect();
  match(await managed.outcome(id), /^failed: .*locked out/);
});

/** Wakes the device for 5 s. */
async function shortContact({ site }: ManagedSite, login?: object): Promise<void> {
  await site.wake();
  const sensor = login && (await site.connect(login));
  sensor?.publish("tank.level", "1");
  await run(5 * SECOND);
  await site.stopDevice();
  await run(MINUTE);
}

for (const [login, state] of [
  [LOGIN, "done"],
  [{}, "failed"],
] as const)
  test(`new logins are ${state} at the second short contact`, async (t) => {
    const managed = await ManagedSite.online(t, {}, START);
    await managed.site.stopDevice();
    const id = await managed.send(guarded(1, users()));
    for (const expected of ["queued", state]) {
      await shortContact(managed, login);
      deepEqual(await managed.site.states(id), [expected]);
    }
  });

test("a change that waits for programs does not block a later one", async (t) => {
  const managed = await ManagedSite.online(t, {}, START);
  await managed.site.stopDevice();
  const first = await managed.send(guarded(1, users()));
  await shortContact(managed);
  const forced = await managed.send(sign(1, { ...START, ...users() }));
  await shortContact(managed);
  deepEqual(await managed.site.states(first, forced), ["failed", "done"]);
});

test("more subjects than the device remembers do not stop a change that drops them", async (t) => {
  const managed = await ManagedSite.online(t, {}, START);
  const sensor = await managed.site.connect();
  for (let i = 0; i < 1100; i++) sensor.publish(`trace.${i}`);
  sensor.publish("tank.level");
  const id = await managed.send(guarded(1, { spool: spoolOf("tank.>") }));
  match(await managed.outcome(id), /^done: .*no longer sends trace.0, .* more$/);
});

test("a cancelled oversized request stays cancelled, and its problem ends", async (t) => {
  const managed = await ManagedSite.online(t, {}, { top: "max_payload: 4KB" });
  const { site } = managed;
  await finished(site.manager.request("pump", "valve", "x".repeat(5000), { id: "large" }));
  await run(2 * MINUTE);
  match(site.problems.join(), /oversized_command/);
  await finished(site.manager.cancel("large"));
  await run(10 * MINUTE);
  deepEqual(site.problems, []);
  await managed.accepts(sign(1, { top: "max_payload: 4KB" }));
  deepEqual(await site.states("large"), ["cancelled"]);
});
