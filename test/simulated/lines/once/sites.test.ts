/** `confirm: auto` below a site without a spool, and with a login that has no inbox. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { accountHash } from "../../../../src/core/index.ts";
import type { FrondServer } from "../../../../src/server/server.ts";
import { slowTest } from "../../../support/slow.ts";
import { MINUTE, SECOND, stopAll } from "../site.ts";
import { run, runUntil } from "../virtual-time.ts";
import { Chain } from "./chain.ts";

for (const jetstream of ["", "domain: hub"]) {
  test(`a restart of the site loses no backlog (${jetstream || "no domain"})`, async (t) => {
    const chain = await Chain.start(t, { site: "queue", jetstream, up: 9.6 });
    chain.at("site").subscribe("t.>");
    chain.publish(2000);
    await run(5 * SECOND);
    await chain.restart("site", SECOND);
    chain.at("site").subscribe("t.>");
    await chain.expectAllOnce();
  });

  for (const isKnown of [false, true])
    for (const fault of ["frozen", "down"])
      test(`the site's subscribers get each message at once while the hub is ${fault} (${jetstream || "no domain"}, known stream: ${isKnown})`, async (t) => {
        const chain = await Chain.start(t, { site: "queue", jetstream });
        chain.publish(Number(isKnown));
        await chain.drain();
        const local = chain.at("site").subscribe("t.>");
        await run(SECOND);
        chain.wan.pauseHub();
        for (let round = 1; round <= 30; round++) {
          chain.publish(200);
          await run(200);
          equal(local.count, 200 * round);
          if (fault === "down" && round === 3) chain.cut();
          await run(SECOND);
        }
        chain.wan.resumeHub();
        await chain.expectAllOnce();
        equal(local.repeats, 0);
      });
}

test("a subject that only the site wants does not wait for a frozen or missing hub", async (t) => {
  const chain = await Chain.start(t, { site: "queue" });
  const local = chain.at("site").subscribe("u.>");
  await run(SECOND);
  for (const fault of [() => chain.wan.pauseHub(), () => chain.cut()]) {
    fault();
    chain.publish(10, ["u.a"]);
    await run(SECOND);
    deepEqual([local.count, chain.spoolOf("device")?.queue.count], [chain.published, 0]);
  }
});

test("a subject without a stream leaves the spool when the site's hub has read it", async (t) => {
  const chain = await Chain.start(t, { site: "queue", stream: null, up: 9.6 });
  const seen = chain.at("hub").subscribe("u.>");
  await run(5 * SECOND);
  chain.publish(1000, ["u.a"]);
  await run(3 * SECOND);
  ok(seen.count > 0 && seen.count + (chain.spoolOf("site")?.queue.count ?? 0) >= 1000);
  await chain.crash("site", SECOND);
  await chain.drain();
  equal(seen.count, 1000);
});

for (const spool of ["", "confirm: stream"])
  for (const stream of spool === "" ? [{}, null] : [{}])
    test(`the backlog of an outage crosses the site's uplink once (stream: ${stream !== null}) ${spool}`, async (t) => {
      const chain = await Chain.start(t, { site: "queue", stream, spool, up: 256 });
      const seen = chain.at("hub").subscribe("t.>");
      await run(3 * SECOND);
      chain.publish(5);
      await chain.drain();
      chain.cut();
      await run(2 * SECOND);
      chain.publish(3000);
      await run(30 * SECOND);
      await chain.drain();
      deepEqual([seen.count, seen.repeats], [3005, 0]);
    });

for (const site of ["queue", "spool"] as const)
  for (const delay of [null, 0, 200, 400, 5 * SECOND])
    test(`a backlog crosses once if its machine connects ${delay === null ? "before" : `${delay} ms after`} the uplink (${site} for other subjects)`, async (t) => {
      const chain = await Chain.start(t, { site, siteSubjects: ["x.>"], stream: null, up: 256 });
      const seen = chain.at("hub").subscribe("t.>");
      for (let i = 0; i < 300; i++) chain.at("hub").subscribe(`other.${Math.random()}`);
      await run(10 * SECOND);
      chain.cut();
      if (delay !== null) chain.cut(chain.lan);
      await run(2 * SECOND);
      chain.publish(1000);
      await run(30 * SECOND);
      chain.wan.isOn = true;
      const remoteOf = (name: "site" | "device") => chain.servers.get(name)?.remotes.all[0];
      ok(await runUntil(() => remoteOf("site")?.link?.isRegistered === true, MINUTE));
      if (delay !== null) {
        await run(delay);
        chain.lan.isOn = true;
        remoteOf("device")?.redial();
      }
      await chain.drain();
      deepEqual([seen.count, seen.repeats], [1000, 0]);
    });

for (const isDown of [false, true])
  test(`a machine's backlog reaches the site's subscribers without a wait for a join (uplink down: ${isDown})`, async (t) => {
    const chain = await Chain.start(t, { site: "queue" });
    const local = chain.at("site").subscribe("u.>");
    if (isDown) chain.cut();
    chain.cut(chain.lan);
    await run(SECOND);
    chain.publish(10, ["u.a"]);
    await run(SECOND);
    chain.lan.isOn = true;
    const link = () => chain.servers.get("device")?.remotes.all[0]?.link;
    ok(await runUntil(() => link()?.isRegistered === true, MINUTE));
    await run(200);
    equal(local.count, 10);
  });

test("the site's subscribers wait only briefly for a hub that freezes as it connects", async (t) => {
  const chain = await Chain.start(t, { site: "queue" });
  const local = chain.at("site").subscribe("u.>");
  chain.cut();
  await run(2 * SECOND);
  chain.publish(10);
  await run(10 * SECOND);
  chain.wan.isOn = true;
  const uplink = () => chain.servers.get("site")?.remotes.all[0]?.link;
  ok(await runUntil(() => uplink()?.isRegistered === true, MINUTE));
  chain.wan.pauseHub();
  await run(100);
  chain.publish(1, ["u.a"]);
  await run(6 * SECOND);
  equal(local.count, 1);
  chain.wan.resumeHub();
  await chain.drain();
  equal((await chain.stored()).count, 10);
});

test("the site's subscribers do not wait for an uplink that keeps failing before it is ready", async (t) => {
  const chain = await Chain.start(t, { site: "queue" });
  const local = chain.at("site").subscribe("u.>");
  const seen = chain.at("hub").subscribe("t.>");
  chain.cut();
  await run(2 * SECOND);
  chain.publish(10);
  await run(3 * SECOND);
  chain.wan.isOn = true;
  const uplink = () => chain.servers.get("site")?.remotes.all[0]?.link;
  for (let round = 1; round <= 5; round++) {
    ok(await runUntil(() => uplink()?.isRegistered === true, MINUTE));
    await run(50);
    chain.wan.reset();
    chain.publish(1, ["u.a"]);
    await run(SECOND);
    equal(local.count, round);
  }
  await chain.drain();
  deepEqual([(await chain.stored()).count, seen.count, seen.repeats], [10, 10, 0]);
});

test("a full stream behind a site loses nothing", async (t) => {
  const chain = await Chain.start(t, { site: "queue", stream: { max_msgs: 10, discard: "new" } });
  chain.publish(100);
  await run(MINUTE);
  await chain.configure("UPDATE");
  await chain.expectAllOnce();
});

for (const more of ["", 'server_metadata { "frond.confine": "t.*.>" }'])
  for (const spool of ["", "confirm: stream", "batch: true"])
    test(`a login without an inbox gets a stream's answers, and nothing else (${more} ${spool})`, async (t) => {
      const hub = `${more}\nauthorization { users: [{ user: app, password: p },
        { user: edge, password: p, permissions { publish: ["t.>"], subscribe: ["commands.>"] } }] }`;
      const stream = { max_msgs: 10, discard: "new" };
      const chain = await Chain.start(t, { hub, login: "edge:p", spool, stream });
      const link = () => chain.servers.get("device")?.remotes.all[0]?.link;
      chain.publish(100);
      await run(MINUTE);
      equal(chain.spoolOf("device")?.queue.count, 90);
      await chain.configure("UPDATE");
      await chain.expectAllOnce();
      const received = link()?.inMsgs;
      chain.at("hub").publish("t.other", "", "_INBOX-.~0123456789.1");
      chain.at("hub").publish("_INBOX-.~0123456789.1", "");
      equal(await runUntil(() => link()?.inMsgs !== received, 5 * SECOND), false);
    });

for (const subject of ["u.a", "t.a"])
  test(`a site whose uplink overflows asks for the dropped messages again (${subject})`, async (t) => {
    const siteRemote = 'max_pending: 64KB, max_lag: "1s", compression: off';
    const chain = await Chain.start(t, { site: "queue", up: 64, siteRemote });
    const seen = chain.at("hub").subscribe(subject);
    await run(5 * SECOND);
    chain.wan.pauseHub();
    for (let round = 0; round < 10; round++) {
      chain.publish(400, [subject]);
      await run(SECOND);
    }
    chain.wan.resumeHub();
    await chain.drain();
    equal(seen.count, 4000);
    ok(seen.repeats < 8000, `${seen.repeats} repeats`);
  });

for (const fault of ["frozen", "down", "lost"])
  test(`a new subscriber at the site does not make the others wait while the hub is ${fault}`, async (t) => {
    const chain = await Chain.start(t, { site: "queue" });
    chain.publish(1);
    await chain.drain();
    const local = chain.at("site").subscribe("t.>");
    if (fault === "down") chain.cut();
    else chain.wan.pauseHub();
    await run(SECOND);
    chain.publish(10);
    chain.at("device").publish("u.a", '{"n":1}');
    await run(SECOND);
    if (fault === "lost") chain.cut();
    await run(SECOND);
    const late = chain.at("site").subscribe("u.>");
    await run(SECOND);
    for (let round = 0; round < 10; round++) {
      chain.publish(200);
      await run(SECOND);
    }
    deepEqual([late.count, local.count], [1, 2010]);
    chain.wan.resumeHub();
    await chain.expectAllOnce();
    deepEqual([late.repeats, local.repeats], [0, 0]);
  });

test("the site's subscribers get a backlog whose uplink has failed, and what follows it", async (t) => {
  const chain = await Chain.start(t, { site: "queue", up: 9.6 });
  chain.publish(1);
  await chain.drain();
  const local = chain.at("site").subscribe("t.>");
  chain.cut(chain.lan);
  chain.publish(5000);
  await run(SECOND);
  chain.lan.isOn = true;
  ok(await runUntil(() => local.count > 0, MINUTE));
  chain.cut();
  chain.publish(10);
  await run(10 * SECOND);
  equal(local.count, 5010);
  await chain.expectAllOnce();
  equal(local.repeats, 0);
});

test("one burst shows the stream of each of its subjects, so the site alone confirms none", async (t) => {
  const chain = await Chain.start(t, { site: "queue" });
  const subjects = ["t.a", "t.b", "t.c"];
  chain.publish(3, subjects);
  await chain.drain();
  chain.at("site").subscribe("t.>");
  chain.cut();
  await run(SECOND);
  chain.publish(30, subjects);
  await run(MINUTE);
  await chain.expectAllOnce();
});

for (const isImported of [false, true])
  test(`a login without an inbox gets a warning only if a stream may be imported (${isImported})`, async (t) => {
    const edge = '{ user: edge, password: p, permissions { subscribe: ["commands.>"] } }';
    const hub = `accounts {
      A { jetstream: enabled, exports: [{ service: "t.>" }]
          users: [{ user: app, password: p }, ${isImported ? "" : edge}] }
      B { imports: [{ service { account: A, subject: "t.>" } }], users: [${isImported ? edge : ""}] } }`;
    const chain = await Chain.start(t, { hub, login: "edge:p" });
    chain.publish(1);
    await chain.expectAllOnce();
    equal(
      chain.log.some((line) => line.includes("has no inbox")),
      isImported,
    );
  });

const OUTAGES: Record<string, (chain: Chain) => Promise<void>> = {
  "the line is cut": async (chain) => chain.cut(),
  "the site has started without a line": (chain) => {
    chain.cut();
    return chain.restart("site", SECOND);
  },
  "the hub has stopped": async (chain) => {
    await stopAll([chain.servers.get("hub") as FrondServer], chain.log);
    chain.cut();
    await chain.start("hub");
  },
};

for (const [name, outage] of Object.entries(OUTAGES))
  test(`a stream that is still unknown gets what the site's subscribers got while ${name}`, async (t) => {
    const chain = await Chain.start(t, { site: "queue" });
    await outage(chain);
    const local = chain.at("site").subscribe("t.>");
    await run(MINUTE);
    for (let round = 1; round <= 10; round++) {
      chain.publish(10);
      await run(200);
      equal(local.count, chain.published);
      await run(10 * SECOND);
    }
    await chain.expectAllOnce();
    equal(local.repeats, 0);
  });

for (const isKnown of [false, true])
  test(`a site's mapping loses and repeats nothing in an outage (stream known: ${isKnown})`, async (t) => {
    const chain = await Chain.start(t, { site: "queue", siteFile: 'mappings { "u.>": "t.>" }' });
    const local = chain.at("site").subscribe("t.>");
    if (isKnown) chain.publish(1, ["u.a"]);
    await chain.drain();
    chain.cut();
    await run(MINUTE);
    for (let round = 1; round <= 10; round++) {
      chain.publish(10, ["u.a"]);
      await run(10 * SECOND);
    }
    equal(local.count, chain.published);
    await chain.expectAllOnce();
    equal(local.repeats, 0);
  });

for (const spool of ["", "batch: true"])
  for (const fault of ["frozen", "down", "frozen midway"])
    test(`the site's subscribers get a backlog while the hub is ${fault} ${spool}`, async (t) => {
      const chain = await Chain.start(t, { site: "queue", spool, up: 256 });
      chain.publish(1);
      await chain.drain();
      const local = chain.at("site").subscribe("t.>");
      chain.cut(chain.lan);
      chain.publish(8000);
      await run(SECOND);
      if (fault === "down") chain.cut();
      chain.lan.isOn = true;
      ok(await runUntil(() => local.count > (fault === "frozen midway" ? 100 : 0), MINUTE));
      chain.wan.pauseHub();
      const uplink = chain.servers.get("site")?.remotes.all[0]?.link;
      ok(await runUntil(() => local.count === 8000, 10 * SECOND), `${local.count} have arrived`);
      chain.publish(10);
      await run(200);
      equal(local.count, 8010);
      // The site has not queued the backlog in front of other devices' messages.
      ok((uplink?.outMsgs ?? 0) < 5000);
      chain.wan.resumeHub();
      await chain.expectAllOnce();
      equal(local.repeats, 0);
    });

slowTest("the site's subscribers get more messages than can be in flight", async (t) => {
  const chain = await Chain.start(t, { site: "queue", up: 100_000 });
  const local = chain.at("site").subscribe("t.>");
  chain.cut();
  await run(SECOND);
  chain.publish(135_000);
  ok(await runUntil(() => local.count === 135_000, MINUTE), `${local.count} have arrived`);
  await chain.drain();
  equal((await chain.at("hub").api("STREAM.INFO.T")).state.messages, 135_000);
  equal(local.repeats, 0);
});

test("a stream that is too busy tells a login without an inbox", async (t) => {
  const hub = `authorization { users: [{ user: app, password: p },
    { user: edge, password: p, permissions { publish: ["t.>"], subscribe: ["commands.>"] } }] }`;
  const jetstream = "max_buffered_msgs: 20";
  const chain = await Chain.start(t, { hub, jetstream, login: "edge:p", up: 100_000 });
  chain.publish(1);
  await chain.drain();
  chain.publish(500);
  await chain.expectAllOnce();
  ok(
    chain.log.some((line) => line.includes("too many requests")),
    chain.log.join("\n"),
  );
});

for (const spool of ["", "batch: true"])
  for (const hubBacklog of [0, 5000])
    test(`a site's own stream confirms its messages while the uplink is down (${hubBacklog} for the hub) ${spool}`, async (t) => {
      const siteFile = "jetstream { domain: site }";
      const chain = await Chain.start(t, { site: "queue", siteFile, spool, up: 9.6 });
      const site = chain.at("site");
      await site.api("STREAM.CREATE.U", { name: "U", subjects: ["u.>"], allow_batched: true });
      chain.publish(2, ["t.a", "u.a"]);
      await chain.drain();
      chain.cut(chain.lan);
      chain.publish(hubBacklog);
      chain.publish(5000, ["u.a"]);
      await run(SECOND);
      if (hubBacklog === 0) chain.cut();
      chain.lan.isOn = true;
      const hubState = async () => (await chain.at("hub").api("STREAM.INFO.T")).state;
      if (hubBacklog > 0)
        for (let i = 0; i < 60 && (await hubState()).messages < 2; i++) await run(SECOND);
      chain.cut();
      await run(MINUTE);
      equal((await site.api("STREAM.INFO.U")).state.messages, 5001);
      ok((chain.spoolOf("device")?.queue.count ?? 0) <= hubBacklog);
      await chain.drain();
      equal((await hubState()).messages, 1 + hubBacklog);
    });

for (const spool of ["", "batch: true"])
  test(`a hub that was frozen gets what a site's own stream has stored meanwhile ${spool}`, async (t) => {
    const siteFile = "jetstream { domain: site }";
    const chain = await Chain.start(t, { site: "queue", siteFile, spool, up: 64 });
    const site = chain.at("site");
    await site.api("STREAM.CREATE.U", { name: "U", subjects: ["u.>"], allow_batched: true });
    const seen = chain.at("hub").subscribe("u.>");
    await run(3 * SECOND);
    chain.publish(2, ["t.a", "u.a"]);
    await chain.drain();
    chain.cut(chain.lan);
    chain.publish(3000);
    chain.publish(500, ["u.a"]);
    await run(SECOND);
    chain.lan.isOn = true;
    const link = () => chain.servers.get("device")?.remotes.all[0]?.link;
    ok(await runUntil(() => link()?.isRegistered === true, MINUTE));
    await run(100);
    chain.wan.pauseHub();
    await run(10 * SECOND);
    const stored = async () => (await site.api("STREAM.INFO.U")).state.messages;
    equal(await stored(), 501);
    chain.wan.resumeHub();
    await chain.drain();
    ok(await runUntil(() => seen.count === 501, MINUTE), `the hub has ${seen.count}`);
    deepEqual([seen.repeats, await stored()], [0, 501]);
  });

test("a mirror whose login may create only its own consumer resumes at once", async (t) => {
  const name = `JS_MIRROR_${accountHash("M $G site")}`;
  const publish = `["$JS.FC.>", "$JS.hub.API.CONSUMER.CREATE.T.${name}.t.a"]`;
  const hub = `authorization { users: [{ user: app, password: p },
    { user: edge, password: p, permissions { publish: ${publish} } }] }`;
  const options = { hub, jetstream: "domain: hub", siteFile: "jetstream { domain: site }" };
  const chain = await Chain.start(t, { ...options, site: "queue", login: "edge:p" });
  const site = chain.at("site");
  const mirror = { name: "T", filter_subject: "t.a", external: { api: "$JS.hub.API" } };
  await site.api("STREAM.CREATE.M", { name: "M", mirror });
  for (let count = 1; count <= 3; count++) {
    chain.cut();
    chain.at("hub").publish("t.a", "");
    await run(MINUTE);
    chain.wan.isOn = true;
    const uplink = () => chain.servers.get("site")?.remotes.all[0]?.link;
    ok(await runUntil(() => uplink()?.isRegistered === true, MINUTE));
    await run(3 * SECOND);
    equal((await site.api("STREAM.INFO.M")).state.messages, count);
  }
});
