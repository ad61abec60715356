/** What crosses the routes of a cluster: interest, messages, queue groups; once, and over one hop. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { defineAccounts, emptySpec, type Link } from "../../../../../src/core/index.ts";
import { type Member, Mesh } from "./mesh.ts";
import { slowTest } from "../../../../support/slow.ts";

test("a message reaches subscribers at every member once", () => {
  const members = Mesh.of(4);
  const clients = members.map((member) => member.client("SUB foo 1\r\n"));
  const [first] = members;
  const publisher = first?.client("PUB foo 2\r\nhi\r\nPUB foo re 2\r\nho\r\n");
  equal(publisher?.state, "active");
  for (const [i, member] of members.entries()) {
    const client = clients[i];
    if (client !== undefined)
      equal(member.taken(client), "MSG foo 1 2\r\nhi\r\nMSG foo 1 re 2\r\nho\r\n");
  }
});

test("accounts share routes but stay isolated", () => {
  const [one, two] = Mesh.of(2);
  if (one === undefined || two === undefined) return;
  const [a, b] = [one.client("SUB foo 1\r\n", "a"), one.client("SUB foo 1\r\n", "b")];
  two.client("PUB foo 1\r\na\r\n", "a");
  two.client("PUB foo 1\r\nb\r\nPUB foo 2\r\nbb\r\n", "b");
  deepEqual(
    [one.taken(a), one.taken(b)],
    ["MSG foo 1 1\r\na\r\n", "MSG foo 1 1\r\nb\r\nMSG foo 1 2\r\nbb\r\n"],
  );
});

for (const queue of ["", " q"])
  test(`an import that comes later is each member's own, and no client's frame goes onto a route: SUB s${queue}`, () => {
    const members = Mesh.of(2);
    const [one, two] = members as [Member, Member];
    const receiver = two.client(`SUB s${queue} 1\r\n`, "b");
    const imports = [
      { kind: "stream", account: "A", subject: "s", to: "s", allowTrace: false },
    ] as const;
    for (const member of members) {
      defineAccounts(member.engine, [emptySpec("A"), { ...emptySpec("B"), imports }]);
      member.client();
    }
    one.client("PUB s 1\r\nx\r\n".repeat(10), "a");
    equal(two.taken(receiver), "MSG s 1 1\r\nx\r\n".repeat(10));
    deepEqual(
      two.log.filter((line) => /error/i.test(line)),
      [],
    );
  });

/** What came to clients, and how many of them got more than one message. */
function count(groups: readonly (readonly [Member, readonly Link[]])[]): [number, number] {
  const got = groups.flatMap(([member, links]) =>
    links.map((link) => member.taken(link).split("MSG ").length - 1),
  );
  return [got.reduce((sum, one) => sum + one, 0), got.filter((one) => one > 1).length];
}

test("members of a queue group that leave after one message do not lose those under way to them", () => {
  const members = Mesh.of(2);
  const groups = members.map(
    (member) =>
      [
        member,
        Array.from({ length: 20 }, () => member.client("SUB one w 1\r\nUNSUB 1 1\r\n")),
      ] as const,
  );
  const publishers = members.map((member) => member.client());
  // All of them publish before any hears of the others' messages, or of members that have left.
  for (const [i, member] of members.entries())
    member.feed(publishers[i] as Link, "PUB one 1\r\nx\r\n".repeat(20));
  members[0]?.send(publishers[0] as Link, "PING\r\n");
  deepEqual(count(groups), [40, 0]);
});

test("a message that no queue member may receive does not loop between servers", () => {
  const members = Mesh.of(3);
  const [first] = members;
  for (const member of members) member.client("SUB > q 1\r\n", "denied");
  first?.client("PUB no 1\r\nx\r\n");
  const routes = members.flatMap(({ engine }) => [...engine.links.values()]);
  ok(routes.every(({ inMsgs }) => inMsgs < 2));
});

test("an account that only one of two members gives a connection of its own crosses on the pool", () => {
  const mesh = new Mesh();
  const [one, two] = [["A"], []].map((accounts, i) =>
    mesh.member(`S${i + 1}`, { route: { poolSize: 1, accounts } }),
  );
  if (one === undefined || two === undefined) return;
  const later = (): void => {
    mesh.now += 2500;
    for (const { engine } of mesh.members) engine.advance(mesh.now);
    mesh.settle();
  };
  const subscriber = one.client("SUB foo 1\r\n", "a");
  mesh.dial(one, two);
  const [refused] = mesh.dial(one, two, "A");
  equal(refused.state, "closed");
  later();
  two.client("PUB foo 1\r\na\r\n", "a");
  equal(one.taken(subscriber), "MSG foo 1 1\r\na\r\n");
  // Another attempt changes nothing, until the other side agrees.
  mesh.dial(one, two, "A");
  two.client("PUB foo 1\r\nb\r\n", "a");
  equal(one.taken(subscriber), "MSG foo 1 1\r\nb\r\n");
  Object.assign(two.engine.options.route ?? {}, { accounts: ["A"] });
  const [own] = mesh.dial(one, two, "A");
  two.client("PUB foo 1\r\nc\r\n", "a");
  deepEqual([one.taken(subscriber), own.inMsgs], ["MSG foo 1 1\r\nc\r\n", 1]);
});

test("a leaf node learns the members' interest, whether it connects before or after it", () => {
  const [one, two] = Mesh.of(2) as [Member, Member];
  const told = (leaf: Link): string[] => one.taken(leaf).match(/LS. foo\S*/g) ?? [];
  const client = two.client("SUB foo.1 1\r\nSUB foo.2 2\r\nUNSUB 2\r\n");
  const early = one.leaf("L");
  deepEqual(told(early), ["LS+ foo.1"]);
  two.send(client, "SUB foo.3 3\r\n");
  deepEqual(told(early), ["LS+ foo.3"]);
  one.engine.closed(early.id, "Client Closed", 1_000_000);
  two.send(client, "UNSUB 1\r\nSUB foo.4 4\r\n");
  const late = one.leaf("L");
  deepEqual(told(late), ["LS+ foo.3", "LS+ foo.4"]);
  two.send(client, "UNSUB 3\r\n");
  deepEqual(told(late), ["LS- foo.3"]);
});

test("interest is taken back whatever blanks stand in the line", () => {
  const [one, two] = Mesh.of(2) as [Member, Member];
  const [link] = [...one.engine.links.values()].filter(({ route }) => route !== null) as [Link];
  for (const [come, go] of [
    ["RS+ $G  foo q 3", "RS- $G\tfoo q"],
    ["LS+ L $G foo", "LS-  L \t$G foo"],
  ]) {
    one.feed(link, `${come}\r\n`);
    equal(link.subs?.size, 1, come);
    one.feed(link, `${go}\r\n`);
    equal(link.subs?.size, 0, go);
  }
  equal(two.engine.links.size, 1);
});

test("a message that goes on to another member of its group reaches no plain subscriber again", () => {
  const members = Mesh.of(4) as [Member, Member, Member, Member];
  const [first, second, third, fourth] = members;
  const plain = third.client("SUB foo 1\r\n");
  const leaving = second.client("SUB foo q 1\r\n");
  const groups = [third, fourth].map(
    (member) => [member, member.client("SUB foo q 1\r\n")] as const,
  );
  const publisher = first.client();
  // Members hear of it behind the messages.
  first.feed(publisher, "PUB foo 1\r\nx\r\n".repeat(20));
  second.feed(leaving, "UNSUB 1\r\n");
  first.send(publisher, "PING\r\n");
  const got = (member: Member, link: Link): number => member.taken(link).split("MSG ").length - 1;
  equal(second.taken(leaving), "");
  equal(got(third, plain), 20);
  equal(
    groups.reduce((sum, [member, link]) => sum + got(member, link), 0),
    20,
  );
});

test("the trace log shows lines of routes as they are, at both ends", () => {
  const [one, two] = Mesh.of(2, { trace: true }) as [Member, Member];
  two.client("SUB foo 1\r\nSUB foo q 2\r\n");
  const leaf = one.leaf("L");
  const client = one.client();
  const crossed = (log: readonly string[], arrow: string): string[] =>
    log
      .filter((text) => text.startsWith(arrow) && / (\$G|q) /.test(text))
      .map((text) => text.slice(4));
  for (const member of [one, two]) member.log.length = 0;
  one.send(client, "PUB foo re 1\r\nx\r\nHPUB foo 12 13\r\nNATS/1.0\r\n\r\nx\r\n");
  one.send(leaf, "LMSG foo 1\r\nx\r\n");
  const lines = ["[RMSG $G foo + re q 1]", "[HMSG $G foo | q 12 13]", "[LMSG L $G foo 0 1]"];
  deepEqual(crossed(one.log, "->>"), lines);
  deepEqual(crossed(two.log, "<<-"), lines);
});

slowTest(
  "a member's large interest is added and removed in slices, and it can rejoin before its old route is gone",
  () => {
    const mesh = new Mesh();
    const input = { route: { poolSize: 1 } };
    const [one, two] = [mesh.member("one", input), mesh.member("two", input)];
    mesh.dial(two, one);
    const pass = (): void => {
      for (let i = 0; i < 50; i++) {
        mesh.wait(1);
        mesh.settle();
      }
    };
    const subjects = Array.from(
      { length: 3000 },
      (_, i) => `SUB a.${i} ${i}\r\nSUB q.${i} q q${i}\r\n`,
    );
    const client = two.client(subjects.join(""));
    const publisher = one.client();
    const { sublist } = one.engine.global;
    const known = sublist.count;
    const publish = (): string => {
      one.send(publisher, "PUB a.2999 1\r\nx\r\nPUB q.2999 1\r\ny\r\nPUB a.0 1\r\nz\r\n");
      return two.taken(client);
    };
    const all = "MSG a.2999 2999 1\r\nx\r\nMSG q.2999 q2999 1\r\ny\r\nMSG a.0 0 1\r\nz\r\n";
    equal(publish(), all);
    mesh.cut(one, two);
    ok(sublist.count > 5000, "it takes more than one turn");
    equal(publish(), "");
    mesh.dial(two, one);
    ok(sublist.count > 5000, "what it wanted before is still there");
    equal(publish(), "", "it takes nothing before it has said all that it wants");
    pass();
    equal(two.taken(client), "MSG a.0 0 1\r\nz\r\n", "the others were not wanted yet");
    equal(sublist.count, known);
    equal(publish(), all);
  },
);

test("a member's interest applies to an account that is created later", () => {
  for (const accountsComeLater of [true, false]) {
    const mesh = new Mesh();
    const [one, two] = ["S1", "S2"].map((name) =>
      mesh.member(name, { route: { accountsComeLater } }),
    );
    if (one === undefined || two === undefined) return;
    two.engine.accounts.delete("A");
    const subscriber = one.client("SUB foo 1\r\n", "a");
    mesh.dial(one, two);
    two.client("PUB foo 2\r\nhi\r\n", "a");
    equal(one.taken(subscriber), "MSG foo 1 2\r\nhi\r\n");
  }
});
