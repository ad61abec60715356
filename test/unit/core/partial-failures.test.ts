/** An error in the middle of a step leaves no ghost: each call of a collection throws once, one after the other. */
import assert from "node:assert/strict";
import { defineAccounts, emptySpec, type Link } from "../../../src/core/index.ts";
import { routeOptions } from "../../../src/testing/fixtures.ts";
import { PLACE, Rig } from "./rig.ts";
import { slowTest } from "../../support/slow.ts";

const CALLS = [
  [Map.prototype, ["get", "set", "delete"]],
  [Set.prototype, ["add", "delete"]],
  [Array.prototype, ["push"]],
] as const;

/** False: `work` made fewer calls. */
function throwsAt(call: number, work: () => void): boolean {
  let left = call;
  const undo = CALLS.flatMap(([owner, names]) =>
    names.map((name) => {
      const usual = Reflect.get(owner, name) as (...args: unknown[]) => unknown;
      const throwing = function (this: unknown, ...args: unknown[]): unknown {
        if (left-- === 0) throw new Error("a defect on purpose");
        return usual.apply(this, args);
      };
      return (isOn: boolean): boolean => Reflect.set(owner, name, isOn ? throwing : usual);
    }),
  );
  for (const set of undo) set(true);
  try {
    work();
  } finally {
    for (const set of undo) set(false);
  }
  return left < 0;
}

function open(rig: Rig, kind: "client" | "leaf", user: string): Link {
  const link = rig.engine.open(kind, PLACE, rig.now);
  rig.send(link, `CONNECT {"user":"${user}","name":"${link.id}","verbose":false}\r\n`);
  return link;
}

/** Two accounts with imports; each has a leaf node, and enough subscriptions that its tables have an index. */
function world(): Rig {
  const rig = new Rig({ route: routeOptions() }, {}, { a: { account: "A" }, b: { account: "B" } });
  const imports = [
    { kind: "stream", account: "B", subject: "t.>", to: "p.>", allowTrace: false },
    { kind: "stream", account: "B", subject: "u.>", to: "p.>", allowTrace: false },
    { kind: "service", account: "B", subject: "s.>", to: "s.>", share: false },
  ] as const;
  defineAccounts(rig.engine, [emptySpec("B"), { ...emptySpec("A"), imports }]);
  const subs = Array.from({ length: 20 }, (_, i) => `SUB p.${i} ${i}\r\nSUB p.${i}.* w${i}\r\n`);
  for (const user of ["a", "b"]) {
    open(rig, "leaf", user);
    rig.send(open(rig, "client", user), `${subs.join("")}SUB s.> s\r\nPUB s.x r 0\r\n\r\n`);
  }
  return rig;
}

/** What stays once all have left. An error in a write ends that link, whoever it is. */
function tables(rig: Rig): unknown {
  for (const { id } of Array.from(rig.engine.links.values()))
    rig.engine.closed(id, "Client Closed", rig.now);
  rig.takeTurns();
  rig.engine.advance((rig.now += 100));
  return ["A", "B"].map((name) => {
    const { sublist, interest } = rig.engine.account(name);
    const counted = [...interest.entries()].filter(
      (one) => one.local !== 0 || one.down !== 0 || one.imported !== 0,
    );
    const entries = counted.map((one) => `${one.key} ${one.local} ${one.down}`);
    const told = [...(interest.members?.announced() ?? [])].map((one) => one.subject);
    const subjects = [...sublist].map((sub) => sub.subject);
    return [
      sublist.count,
      subjects.sort(),
      entries.sort(),
      told.sort(),
      rig.engine.limits.subscriptions.used,
    ];
  });
}

const SUBJECTS = ["p.new", "p.1", "p.*.x", "p.1.*", "p.new q"];
const SCRIPTS = {
  client: [
    ...SUBJECTS.map((subject, i) => `SUB ${subject} ${i}\r\n`),
    "PUB p.1 0\r\n\r\n",
    ...SUBJECTS.map((_, i) => `UNSUB ${i}\r\n`),
  ],
  leaf: [
    ...SUBJECTS.map((subject) => `LS+ ${subject.replace(" q", " q 2")}\r\n`),
    "LS+ p.new q 3\r\nLMSG p.1 0\r\n\r\n",
    ...SUBJECTS.map((subject) => `LS- ${subject}\r\n`),
  ],
};

for (const kind of ["client", "leaf"] as const) {
  slowTest(
    `an exception at any point of a ${kind}'s interest update leaves none of that interest in any account`,
    () => {
      const clean = tables(world());
      let call = 0;
      for (; ; call++) {
        const rig = world();
        const link = open(rig, kind, "a");
        const live = (): void => {
          rig.send(link, SCRIPTS[kind].join(""));
          // With half of the script it leaves its subscriptions behind.
          rig.send(link, SCRIPTS[kind].slice(0, SUBJECTS.length).join(""));
          rig.engine.closed(link.id, "Client Closed", rig.now);
          rig.takeTurns();
        };
        if (!throwsAt(call, live)) break;
        assert.deepEqual(tables(rig), clean, rig.log.join("\n"));
      }
      assert.ok(call > 50, `only ${call} calls`);
    },
  );
}
