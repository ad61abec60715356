/** Whatever grows with the number of subscriptions or connections is work in small steps, also in endpoints to come. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { each } from "../../../src/core/contract/task.ts";
import { latin1Bytes, Sublist, utf8ToLatin1 } from "../../../src/core/index.ts";
import { ENDPOINT_PATHS, SERVICE_NAMES, serviceData } from "../../../src/monitoring/index.ts";
import { encoded, type SlicedRequest } from "../../../src/server/sliced-tasks.ts";
import { SystemBus, type SystemBusHost } from "../../../src/server/system/bus.ts";
import { SystemServices } from "../../../src/server/system/services.ts";
import { CROWDED_SUBJECT, crowded } from "./crowded.ts";
import { countWork, measureSteps } from "../../../src/testing/index.ts";
import { slowTest } from "../../support/slow.ts";

/** Of one step: 64 things, or 256 as text, each with what belongs to it. */
const MAX = 2000;
const SORTS = ["cid", "subs", "idle", "uptime", "msgs_to", "rtt"].map((sort) => `sort=${sort}`);
/** What some endpoint knows; the others ignore it. */
const QUERIES = [
  "",
  "subs=1",
  "subs=1&limit=100000",
  "subs=1&test=many.7",
  `subs=1&acc=A&test=${CROWDED_SUBJECT}&subject=${CROWDED_SUBJECT}`,
  "subs=detail",
  "subs=detail&limit=100000",
  "subs=1&acc=A&limit=100000&auth=1&unused=1&subject=many.7",
  "state=all&subs=1&limit=100000",
  ...SORTS.map((sort) => `${sort}&limit=1`),
];

slowTest("no endpoint exceeds the work limit of a slice, for any query", () => {
  const f = crowded();
  for (const path of ENDPOINT_PATHS) {
    for (const query of QUERIES) {
      const { made, maxWork } = measureSteps(f.work(`${path}?${query}`));
      const text = measureSteps(encoded(made.body));
      assert.ok(maxWork < MAX, `${path}?${query} looks at ${maxWork} things in one step`);
      assert.ok(text.maxWork < MAX, `${path}?${query} encodes ${text.maxWork} things in one step`);
    }
  }
});

slowTest("no service exceeds the work limit of a slice, for any query", () => {
  const f = crowded();
  const detail = { subscriptions: true, subscriptions_detail: true, limit: 100_000, state: 2 };
  const one = { account: "A", acc: "A", subject: "many.7", test: "many.7" };
  for (const name of SERVICE_NAMES) {
    const options = [{ ...one }, { ...one, ...detail }, { ...one, filter_subject: "nope.x" }];
    for (const members of [...options, { ...one, filter_subject: "nope.*" }]) {
      const { maxWork } = measureSteps(serviceData(f.state, name, members));
      const asked = JSON.stringify(members);
      assert.ok(maxWork < MAX, `${name} ${asked} looks at ${maxWork} things in one step`);
    }
  }
});

slowTest("no system request exceeds the work limit of a slice, for any requester", () => {
  const f = crowded();
  const { engine } = f;
  const questions: SlicedRequest<unknown>[] = [];
  const ask = (question: SlicedRequest<unknown>): boolean => questions.push(question) > 0;
  const host = {
    engine,
    options: { trace: false },
    slices: { ask },
    log: () => {},
    monitorState: () => f.state,
  };
  const bus = new SystemBus(host as unknown as SystemBusHost);
  const services = new SystemServices(bus, {
    roster: {
      otherHubs: [],
      whenCurrent: (done) => done(),
      check: async () => ({}),
      forget: () => Promise.resolve({}),
    },
    requestReload: () => Promise.resolve(),
    log: () => {},
    profile: () => Promise.resolve(new Uint8Array(0)),
    loadAccount: () => {},
    publishStatsz: () => {},
    countElsewhere: (_, done) => done(0),
  });
  services.start();
  const account = engine.account("$SYS");
  const source = [...engine.account("A").clients][0] ?? null;
  const asked = [...account.sublist].map(({ subject }) => subject.replace("*", "A"));
  assert.ok(asked.length > 40);
  for (const subject of asked) {
    const bodies = ["{}", "many.7", '{"subscriptions":true,"limit":100000,"include_unused":true}'];
    for (const body of [...bodies, '{"acc":"A","subject":"many.7"}']) {
      questions.length = 0;
      const names = { subject: utf8ToLatin1(subject), reply: utf8ToLatin1("inbox") };
      const message = { ...names, header: null, payload: latin1Bytes(body), source, queues: null };
      const handled = countWork(() => engine.publish({ account, ...message }, f.now));
      assert.ok(handled < MAX, `${subject} ${body} looks at ${handled} things when it comes`);
      for (const question of questions) {
        const { maxWork } = measureSteps(question.work());
        assert.ok(maxWork < MAX, `${subject} ${body} looks at ${maxWork} things in one step`);
      }
    }
  }
});

for (const [what, subject] of [
  ["deep", `${"a.".repeat(2000)}*`],
  ["long", "a".repeat(60_000)],
] as const)
  test(`a step looks at few subscriptions where they are ${what}`, () => {
    const list = new Sublist<number>();
    for (let i = 0; i < 60; i++) list.insert(utf8ToLatin1(`${i}.${subject}`), i);
    const steps = [...each(list, () => {})].length;
    assert.ok(steps >= 15, `${steps} steps`);
  });
