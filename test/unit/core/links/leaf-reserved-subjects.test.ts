/** Subjects that look as if servers use them have no rights of their own on a leaf link: only awaited answers do. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { defineAccounts, emptySpec, type Link } from "../../../../src/core/index.ts";
import { routeOptions, type TestUser } from "../../../../src/testing/fixtures.ts";
import { PLACE, Rig } from "../rig.ts";

const HUB_INFO = `INFO {"server_id":"H","client_id":1,"leafnode_urls":[],"info_on_connect":true,"headers":true} \r\n`;
const ANSWER = `INFO {"connect_info":true,"remote_account":"$G"} \r\n`;
const LOOKS_RESERVED = [
  "_R_.x",
  "_R_.abcdef.ghijkl",
  "_GR_.x",
  "_GR_.abcdef.ghijkl.secret",
  "_GR_.abcdef.ghijkl._R_.abcdef.ghijkl",
  "$JS.ACK.S.C.1.1.1.1.0",
  "$GR.x",
];

/** A link to a hub that is up. */
function spoke(rig: Rig, deny: { denyExports?: string[]; denyImports?: string[] }): Link {
  const link = rig.remote(deny);
  rig.send(link, HUB_INFO + ANSWER);
  return link;
}

function acceptedLeaf(rig: Rig, user: string): Link {
  const link = rig.engine.open("leaf", { ...PLACE, connectionType: "LEAFNODE" }, rig.now);
  rig.send(
    link,
    `CONNECT {"user":"${user}","headers":true,"version":"2.15.3","name":"${user}"}\r\n`,
  );
  return link;
}

const restricted = (allow: string[]): TestUser => ({
  account: "$G",
  permissions: {
    publish: { allow, deny: [] },
    subscribe: { allow: null, deny: [] },
    responses: null,
  },
});

test("what deny_exports names does not leave, whatever the subject looks like", () => {
  const rig = new Rig();
  const link = spoke(rig, { denyExports: [">"] });
  rig.send(link, "LS+ >\r\nLS+ _R_.>\r\nLS+ > g 1\r\n");
  for (const subject of LOOKS_RESERVED.filter((one) => one.startsWith("_R_"))) {
    rig.client(`PUB ${subject} 1\r\nx\r\n`);
  }
  assert.doesNotMatch(rig.textOf(link.id), /LMSG/);
});

for (const subject of LOOKS_RESERVED) {
  test(`a leaf's user without rights to ${subject} may not send it`, () => {
    const rig = new Rig({}, {}, { "": { account: "$G" }, low: restricted(["ok.>"]) });
    const listener = rig.client("SUB > 1\r\n");
    const link = acceptedLeaf(rig, "low");
    rig.send(link, `LMSG ok.1 1\r\nx\r\nLMSG ${subject} 1\r\nx\r\n`);
    assert.match(rig.textOf(listener.id), /MSG ok\.1 1 1\r\nx\r\n$/);
    // An answer may come when nobody awaits it any more: that is no reason to end the link.
    const isAnswer = subject.includes("_R_.");
    const error = "-ERR 'Permissions Violation for Publish to";
    assert.equal(rig.textOf(link.id).includes(error), !isAnswer);
    assert.equal(link.state, isAnswer ? "active" : "closed");
  });

  test(`a hub does not get ${subject} past deny_imports`, () => {
    const rig = new Rig();
    const listener = rig.client("SUB > 1\r\n");
    const link = spoke(rig, { denyImports: [">"] });
    rig.send(link, `LMSG ${subject} 1\r\nx\r\n`);
    assert.doesNotMatch(rig.textOf(listener.id), /MSG/);
    assert.equal(link.state, "active");
  });
}

test("an answer that an import waits for passes deny_imports, once", () => {
  const rig = new Rig({}, {}, { b: { account: "B" } });
  const names = { account: "$G", subject: "svc", to: "svc" };
  const imports = [{ kind: "service", ...names, share: false }] as const;
  defineAccounts(rig.engine, [emptySpec("$G"), { ...emptySpec("B"), imports }]);
  const link = spoke(rig, { denyImports: [">"] });
  rig.send(link, "LS+ svc\r\n");
  const requester = rig.engine.open("client", PLACE, rig.now);
  rig.send(
    requester,
    `CONNECT {"user":"b","verbose":false}\r\nSUB box 1\r\nPUB svc box 1\r\nq\r\n`,
  );
  const reply = /[LH]MSG svc (_R_\S+) /.exec(rig.textOf(link.id))?.[1] ?? "none";
  rig.send(link, `LMSG ${reply} 1\r\nr\r\nLMSG ${reply} 1\r\nr\r\n`);
  assert.equal(rig.textOf(requester.id).split("MSG box 1 1\r\nr\r\n").length, 2);
});

test("a forwarded response is dropped unless this server sent the request", () => {
  const rig = new Rig({}, {}, { g: { account: "$G" }, b: { account: "B" } });
  const imports = [
    { kind: "service", account: "$G", subject: "svc", to: "svc", share: false },
  ] as const;
  const latency = { sampling: 100, subject: "metric" };
  const exports = [
    { subject: "svc", responseType: "singleton", threshold: 9000, latency, allowTrace: false },
  ] as const;
  const mappings = [
    { source: "*.*.*.shutdown.T", destinations: [{ subject: "cmd", weight: 100, cluster: "" }] },
  ];
  defineAccounts(rig.engine, [
    { ...emptySpec("$G"), mappings, exports },
    { ...emptySpec("B"), imports },
  ]);
  const listener = rig.engine.open("client", PLACE, rig.now);
  rig.send(listener, 'CONNECT {"user":"g"}\r\nSUB > 1\r\n');
  const link = spoke(rig, {});
  rig.send(
    rig.engine.open("client", PLACE, rig.now),
    `CONNECT {"user":"b"}\r\nSUB box 1\r\nPUB svc box 0\r\n\r\n`,
  );
  const [reply = "", block = ""] = /(_R_\.\w+\.)\S+/.exec(rig.textOf(listener.id)) ?? [];
  const sent = [
    `${block}AAAAAA`,
    `${reply}.forged`,
    reply.replace(/\w+\.T$/, "shutdown.T"),
    `_GR_.aaaaaa.bbbbbb.${reply}`,
    reply,
    reply,
  ];
  rig.send(link, sent.map((subject) => `LMSG ${subject} 0\r\n\r\n`).join(""));
  assert.deepEqual(rig.textOf(listener.id).match(/(?<=MSG )\S+/g), ["svc", reply, reply, "metric"]);
});

test("a finished request admits few late responses, only in its account and on its subject", () => {
  const rig = new Rig({}, {}, { g: { account: "$G" }, b: { account: "B" }, c: { account: "C" } });
  const imports = ["$G", "C"].map(
    (account) => ({ kind: "service", account, subject: "svc", to: account, share: false }) as const,
  );
  defineAccounts(rig.engine, [emptySpec("$G"), emptySpec("C"), { ...emptySpec("B"), imports }]);
  const client = (user: string, text: string): Link => {
    const one = rig.engine.open("client", PLACE, rig.now);
    rig.send(one, `CONNECT {"user":"${user}"}\r\n${text}`);
    return one;
  };
  const listeners = [client("g", "SUB > 1\r\n"), client("c", "SUB > 1\r\n")] as const;
  const link = spoke(rig, {});
  client("b", "SUB box 1\r\nPUB $G box 0\r\n\r\nPUB C box 0\r\n\r\n");
  const [own = "", foreign = ""] = listeners.map((listener) => {
    const [reply] = /_R_\S+/.exec(rig.textOf(listener.id)) ?? [];
    rig.send(listener, `PUB ${reply} 0\r\n\r\n`);
    return reply;
  });
  const heard = (line: string, times = 1): number => {
    rig.written.clear();
    rig.send(link, `LMSG ${line} 0\r\n\r\n`.repeat(times));
    return rig.textOf(listeners[0].id).split("MSG ").length - 1;
  };
  assert.equal(heard(own.slice(0, -6) + foreign.slice(-6)), 0);
  assert.equal(heard(`${own} $JS.ACK.a.b.1.1.1.1.1@door.open`), 0);
  assert.equal(heard(`${own} $JS.ACK.x@door.open`), 0);
  assert.equal(heard(own, 100), 16);
});

test("announcing the reply prefix of a nats-server 2.9 does not divert its responses", () => {
  const rig = new Rig({}, {}, { "": { account: "$G" }, low: restricted(["ok.>"]) });
  const [old, other] = ["2.9.10", "2.15.3"].map((version) => {
    const up = rig.remote({});
    const info = HUB_INFO.replace('"H"', `"H${version}","version":"${version}"`);
    rig.send(up, info + ANSWER);
    return up;
  }) as [Link, Link];
  rig.send(old, "LS+ _R_.abcdef.ghijkl\r\n");
  rig.send(other, "LS+ _R_.abcdef.>\r\n");
  rig.send(acceptedLeaf(rig, "low"), "LMSG _R_.abcdef.ghijkl 0\r\n\r\n");
  assert.match(rig.textOf(old.id), /LMSG _R_/);
});

test("announced interest in responses does not let unauthorised messages reach other subscribers", () => {
  const rig = new Rig({}, {}, { "": { account: "$G" }, low: restricted(["ok.>"]) });
  const listener = rig.client("SUB > 1\r\nSUB *.*.* q 2\r\n");
  const other = acceptedLeaf(rig, "low");
  rig.send(other, "LS+ _R_.abcdef.>\r\n");
  const link = acceptedLeaf(rig, "low");
  rig.send(link, "LMSG _R_.abcdef.ghijkl.more 1\r\nx\r\n");
  assert.doesNotMatch(rig.textOf(other.id), /more/);
  rig.send(link, "LMSG _R_.abcdef.ghijkl 1\r\nx\r\nLMSG ok.1 1\r\ny\r\n");
  assert.match(rig.textOf(other.id), /LMSG _R_\.abcdef\.ghijkl 1\r\nx/);
  assert.match(rig.textOf(listener.id), /MSG ok\.1 1 1\r\ny/);
  assert.doesNotMatch(rig.textOf(listener.id), /_R_/);
});

test("responses to a hub's requests bypass the permissions of the responder's link", () => {
  const rig = new Rig({}, {}, { "": { account: "$G" }, low: restricted(["ok.>"]) });
  const up = spoke(rig, {});
  rig.send(up, "LS+ _R_.abcdef.>\r\n");
  const low = acceptedLeaf(rig, "low");
  rig.send(low, "LS+ svc\r\n");
  rig.send(up, "LMSG svc _R_.abcdef.ghijkl 1\r\nq\r\n");
  assert.match(rig.textOf(low.id), /LMSG svc _R_\.abcdef\.ghijkl 1\r\nq/);
  rig.send(low, "LMSG _R_.abcdef.ghijkl 1\r\nr\r\n");
  assert.match(rig.textOf(up.id), /LMSG _R_\.abcdef\.ghijkl 1\r\nr/);
});

for (const [version, passed] of [
  ["2.9.10", ["LMSG _R_.abcdef.ghijkl"]],
  ["2.10.0", null],
] as const)
  test(`only nats-server 2.9 awaits responses by literal interest, and queue groups never do: ${version}`, () => {
    const rig = new Rig({}, {}, { "": { account: "$G" }, low: restricted(["ok.>"]) });
    const up = rig.remote({});
    rig.send(up, HUB_INFO.replace("{", `{"version":"${version}",`) + ANSWER);
    rig.send(up, "LS+ _R_.abcdef.ghijkl\r\nLS+ >\r\nLS+ _R_.abcdef.> q 1\r\n");
    rig.send(
      acceptedLeaf(rig, "low"),
      "LMSG _R_.abcdef.others 0\r\n\r\nLMSG _R_.abcdef.ghijkl 0\r\n\r\n",
    );
    assert.deepEqual(rig.textOf(up.id).match(/LMSG \S+/g), passed);
  });

for (const [subject, ...announced] of [
  ["_R_.abcdef.>", "_R_.abcdef.*", "_R_.abcdef.*.>"],
  ["_GR_.>", "_GR_.*", "_GR_.*.>"],
  ["_R_.abcdef.> q", "_R_.abcdef.>"],
])
  test(`a client's subscription does not count as an awaited response: ${subject}`, () => {
    const rig = new Rig({ clusterName: "C", route: routeOptions() });
    const others = [spoke(rig, {}), memberOf(rig)];
    rig.send(rig.client(`SUB ${subject} 1\r\n`), "UNSUB 1\r\n");
    for (const { id } of others)
      assert.deepEqual(rig.textOf(id).match(/(?<=S[+-] .*)_G?R_\S+/g), [
        ...announced,
        ...announced,
      ]);
  });

test("a response passes after any number of later requests, also to a new link", () => {
  const users = { "": { account: "$G" }, low: restricted(["ok.>"]) };
  const rig = new Rig({ maxCacheSize: 100_000 }, {}, users);
  const [first, low] = [spoke(rig, {}), acceptedLeaf(rig, "low")];
  rig.send(low, "LS+ svc\r\n");
  for (let key = 100_000; key < 101_000; key++)
    rig.send(first, `LMSG svc _R_.abcdef.${key} 0\r\n\r\n`);
  rig.engine.closed(first.id, "Read Error", rig.now);
  const second = spoke(rig, {});
  rig.send(second, "LS+ _R_.abcdef.>\r\n");
  rig.send(low, "LMSG _R_.abcdef.100000 0\r\n\r\n");
  assert.match(rig.textOf(second.id), /LMSG _R_\.abcdef\.100000/);
});

function memberOf(rig: Rig): Link {
  const member = rig.engine.open("route", PLACE, rig.now);
  const names = { server_id: "NPEER", server_name: "peer", cluster: "C", headers: true };
  const info = JSON.stringify({ ...names, port: 1, lnoc: true, lnocu: true, ln: true });
  const connect = `CONNECT {"name":"NPEER","cluster":"C","headers":true,"lnoc":true}\r\n`;
  rig.send(member, `${connect}INFO ${info}\r\n`);
  return member;
}

test("answers to requests at another member of the cluster pass the rights of the responder's link", () => {
  const options = { clusterName: "C", route: routeOptions() };
  const rig = new Rig(options, {}, { "": { account: "$G" }, low: restricted(["ok.>"]) });
  const member = memberOf(rig);
  rig.send(member, "RS+ $G _R_.abcdef.>\r\n");
  const low = acceptedLeaf(rig, "low");
  rig.send(low, "LS+ svc\r\n");
  rig.send(member, "RMSG $G svc _R_.abcdef.ghijkl 1\r\nq\r\n");
  assert.match(rig.textOf(low.id), /LMSG svc _R_\.abcdef\.ghijkl 1\r\nq/);
  rig.send(low, "LMSG _R_.abcdef.ghijkl 1\r\nr\r\nLMSG _R_.others.ghijkl 1\r\nr\r\n");
  assert.match(rig.textOf(member.id), /LMSG _ \$G _R_\.abcdef\.ghijkl 0 1\r\nr/);
  assert.doesNotMatch(rig.textOf(member.id), /others/);
});

test("permissions apply to a response's subject behind a gateway prefix", () => {
  const rig = new Rig({}, {}, { "": { account: "$G" }, low: restricted(["ok.>"]) });
  const up = spoke(rig, {});
  rig.send(up, "LS+ _GR_.>\r\n");
  const low = acceptedLeaf(rig, "low");
  rig.send(low, "LMSG _GR_.abcdef.ghijkl.ok.1 1\r\nr\r\n");
  assert.match(rig.textOf(up.id), /LMSG _GR_\.abcdef\.ghijkl\.ok\.1 1\r\nr/);
});

test("a gateway's prefix before an allowed subject reaches nobody but gateways", () => {
  const rig = new Rig({}, {}, { "": { account: "$G" }, low: restricted(["ok.>"]) });
  const listener = rig.client("SUB *.secret.> 1\r\nSUB > q 2\r\n");
  const low = acceptedLeaf(rig, "low");
  rig.send(low, "LMSG _GR_.secret.ghijkl.ok.1 0\r\n\r\nLMSG _GR_.secret.a.b.c.xok.1 | q 0\r\n\r\n");
  assert.doesNotMatch(rig.textOf(listener.id), /MSG/);
  assert.equal(low.state, "active");
});

test("a mapping cannot deliver server-only messages to clients", () => {
  const rig = new Rig({}, {}, { "": { account: "$G" }, low: restricted(["ok.>"]) });
  const destinations = [{ subject: "admin.>", weight: 100, cluster: "" }];
  const mappings = [{ source: "*.device.>", destinations }];
  defineAccounts(rig.engine, [{ ...emptySpec("$G"), mappings }]);
  const listener = rig.client("SUB admin.> 1\r\n");
  rig.send(acceptedLeaf(rig, "low"), "LS+ _R_.device.>\r\n");
  const lines = "LMSG _R_.device.reboot.now 0\r\n\r\nLMSG _GR_.device.abcdef.ok.1 0\r\n\r\n";
  rig.send(acceptedLeaf(rig, "low"), lines);
  assert.doesNotMatch(rig.textOf(listener.id), /MSG/);
});

test("a subject that only starts with an awaited reply is not a response", () => {
  const rig = new Rig({}, {}, { b: { account: "B" }, low: restricted(["ok.>"]) });
  const names = { account: "$G", subject: "svc", to: "svc" };
  const imports = [{ kind: "service", ...names, share: false }] as const;
  defineAccounts(rig.engine, [emptySpec("$G"), { ...emptySpec("B"), imports }]);
  const link = acceptedLeaf(rig, "low");
  rig.send(link, "LS+ svc\r\n");
  const requester = rig.engine.open("client", PLACE, rig.now);
  const connect = `CONNECT {"user":"b","verbose":false}\r\n`;
  rig.send(requester, `${connect}SUB box 1\r\nPUB svc box 1\r\nq\r\n`);
  const reply = /[LH]MSG svc (_R_\S+) /.exec(rig.textOf(link.id))?.[1] ?? "none";
  rig.send(link, `LMSG ${reply}.x 1\r\nx\r\nLMSG ${reply}x 1\r\nx\r\n`);
  assert.doesNotMatch(rig.textOf(requester.id), /MSG box/);
  rig.send(link, `LMSG _GR_.abcdef.ghijkl.${reply} 0\r\n\r\n`);
  assert.equal(link.leaf?.refusedIn, 3);
  rig.send(link, `LMSG ${reply} 1\r\nr\r\n`);
  assert.match(rig.textOf(requester.id), /MSG box 1 1\r\nr/);
});

for (const prefix of ["_GR_.abcdef.ghijkl.", "_GR_.abcdefghijklm.", "_GR_.abcdef-ghijkl-"]) {
  test(`a gateway prefix (${prefix}) does not bypass a deny entry`, () => {
    const rules = { allow: null, deny: ["secret.>"] };
    const permissions = { publish: rules, subscribe: rules, responses: null };
    const low: TestUser = { account: "$G", permissions };
    const rig = new Rig({}, {}, { "": { account: "$G" }, low });
    const listener = rig.client("SUB > 1\r\n");
    const link = acceptedLeaf(rig, "low");
    rig.send(link, "LS+ >\r\n");
    rig.client(`PUB ${prefix}secret.1 1\r\nx\r\n`);
    assert.doesNotMatch(rig.textOf(link.id), /LMSG/);
    rig.written.delete(listener.id);
    rig.send(link, `LMSG ${prefix}secret.1 1\r\nx\r\n`);
    assert.doesNotMatch(rig.textOf(listener.id), /MSG/);
  });
}

for (const [interest, isTold] of [
  ["*.x", true],
  ["*.*.>", true],
  [">", true],
  ["ok.*", true],
  ["*", false],
  ["no.*", false],
  ["no.x", false],
] as const) {
  test(`a leaf that may send ok.> is ${isTold ? "" : "not "}told of interest in ${interest}`, () => {
    const rig = new Rig({}, {}, { "": { account: "$G" }, low: restricted(["ok.>"]) });
    const link = acceptedLeaf(rig, "low");
    rig.client(`SUB ${interest} 1\r\nSUB ${interest} q 2\r\n`);
    assert.equal(rig.textOf(link.id).includes(`LS+ ${interest}\r\n`), isTold);
    assert.equal(rig.textOf(link.id).includes(`LS+ ${interest} q 1\r\n`), isTold);
  });
}

test("interest is not announced to a hub that allows only a queue subscription to it", () => {
  const rig = new Rig();
  const link = rig.remote({});
  const rights = { import: { allow: ["ok", "foo q"], deny: ["no q"] } };
  rig.send(link, HUB_INFO + ANSWER.replace("}", `,${JSON.stringify(rights).slice(1)}`));
  rig.client("SUB foo 1\r\nSUB foo q 2\r\nSUB foo z 3\r\nSUB ok 4\r\nSUB ok q 5\r\n");
  assert.doesNotMatch(rig.textOf(link.id), /LS\+ foo/);
  assert.match(rig.textOf(link.id), /LS\+ ok\r\nLS\+ ok q 1\r\n/);
});

test("a queue group permission does not allow plain messages", () => {
  const low: TestUser = {
    account: "$G",
    permissions: {
      publish: { allow: null, deny: [] },
      subscribe: { allow: ["foo q", "ok"], deny: [] },
      responses: null,
    },
  };
  const rig = new Rig({}, {}, { "": { account: "$G" }, low });
  const link = acceptedLeaf(rig, "low");
  rig.send(link, "LS+ >\r\nLS+ > q 1\r\n");
  rig.client("PUB foo 1\r\nx\r\nPUB ok 1\r\ny\r\n");
  assert.match(rig.textOf(link.id), /LMSG ok /);
  assert.doesNotMatch(rig.textOf(link.id), /LMSG foo/);
});

test("nothing crosses JetStream's border, at any stage of the handshake", () => {
  for (const before of ["", HUB_INFO, HUB_INFO + ANSWER]) {
    const rig = new Rig();
    const inside = rig.client("SUB *.in 1\r\n");
    const link = rig.remote({ denyImports: ["secret.>"] });
    rig.send(link, `${before}LS+ >\r\nLMSG $KV.in 0\r\n\r\nLMSG secret.in 0\r\n\r\n`);
    rig.send(inside, "PUB $KV.out 0\r\n\r\n");
    assert.doesNotMatch(rig.textOf(inside.id) + rig.textOf(link.id), /MSG /, `after ${before}`);
  }
});

test("passwords in URLs that a hub announces are ignored", () => {
  const rig = new Rig();
  const told: string[] = [];
  rig.engine.observer.gossip = (_, urls, more): void => void told.push(...urls, ...more);
  const info = { leafnode_urls: ["a:se@cret@one:1"], ws_connect_urls: ["token@two:2"] };
  rig.send(spoke(rig, {}), `INFO ${JSON.stringify(info)}\r\n`);
  assert.deepEqual(told, ["one:1", "two:2"]);
});

test("a line that is too long for a route is not sent, and closes no link", () => {
  for (const line of ["LS+ #", "LMSG # 0\r\n", "LMSG a # 0\r\n"])
    for (const length of [60_000, 65_400]) {
      const rig = new Rig({ clusterName: "C", route: routeOptions() });
      const member = memberOf(rig);
      rig.send(member, "RS+ $G >\r\n");
      const link = rig.engine.open("leaf", PLACE, rig.now);
      const long = "x".repeat(length);
      rig.send(link, `CONNECT {"cluster":"${"c".repeat(200)}"}\r\n${line.replace("#", long)}\r\n`);
      assert.equal(link.shutdown.reason, null, line);
      assert.equal(rig.textOf(member.id).includes(long), length < 65_000, line);
    }
});

test("a member's interest beyond the limits is ignored without an error", () => {
  const rig = new Rig({ clusterName: "C", route: routeOptions() });
  const member = memberOf(rig);
  rig.send(member, `RS+ $G ${"a.".repeat(3000)}a\r\nRS+ $G a ${"q".repeat(20_000)} 1\r\n`);
  assert.doesNotMatch(rig.textOf(member.id), /-ERR/);
  const bounds = [...rig.engine.limits.reached].map(({ bound }) => bound);
  assert.deepEqual(bounds, ["max_sub_tokens", "queue_name_length"]);
});

test("the cost of checking a response does not grow with wildcard subscribers", () => {
  const rig = new Rig({}, {}, { "": { account: "$G" }, low: restricted(["ok.>"]) });
  const subs = Array.from({ length: 1000 }, (_, i) => `SUB > q ${i}\r\nSUB _R_.abcdef.> r${i}\r\n`);
  const many = rig.client(subs.join(""));
  const low = acceptedLeaf(rig, "low");
  const lines = "LMSG _R_.abcdef.ghijkl 0\r\n\r\nLMSG _GR_.abcdef.ghijkl.ok.1 0\r\n\r\n";
  rig.send(low, lines);
  let looks = 0;
  for (const sid of ["500", "r500"])
    Object.defineProperty(many.subs?.get(sid), "link", { get: () => (looks++, many) });
  rig.send(low, lines.repeat(100));
  assert.ok(looks < 20, `${looks} looks`);
});

test("a leaf whose cluster's name fills a route's line announces nothing", () => {
  const rig = new Rig({ clusterName: "C", route: routeOptions() });
  const link = rig.engine.open("leaf", PLACE, rig.now);
  rig.send(link, `CONNECT {"cluster":"${"\xff".repeat(30_000)}"}\r\nLS+ a\r\n`);
  assert.equal(link.shutdown.reason, "Maximum Control Line Exceeded");
});
