/** What a leaf link's peer is told of interest here: what lists deny is kept from it, whatever the subject looks like. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Link, RemoteSpec } from "../../../../src/core/index.ts";
import type { TestUser } from "../../../../src/testing/fixtures.ts";
import { PLACE, Rig } from "../rig.ts";

const HUB_INFO = `INFO {"server_id":"H","client_id":1,"leafnode_urls":[],"info_on_connect":true,"headers":true} \r\n`;
const ANSWER = { connect_info: true, remote_account: "$G" };
/** Names that servers use among themselves, which any client may subscribe to. */
const NAMES = [
  "_GR_.>",
  "_GR_.a.b",
  "_GR_.abcdef.ghijkl.x",
  "$GR.>",
  "$GR.a",
  "$LDS.>",
  "$LDS.x",
  "$LDS.0123456789012345678901",
  "_R_.>",
  "_R_.abcdef.ghijkl",
  "_SR_.x",
  "$GNR.x",
  "_INBOX.>",
  "_INBOX.a",
  "*.x",
  ">",
];

interface Lists {
  readonly allow: string[] | null;
  readonly deny: string[];
}

function spoke(rig: Rig, remote: Partial<RemoteSpec> = {}, imports?: Lists): Link {
  const link = rig.remote(remote);
  rig.send(link, `${HUB_INFO}INFO ${JSON.stringify({ ...ANSWER, import: imports })} \r\n`);
  return link;
}

function accepted(rig: Rig, user: string, cluster = user): Link {
  const link = rig.engine.open("leaf", { ...PLACE, connectionType: "LEAFNODE" }, rig.now);
  const names = { user, name: user, cluster, headers: true, version: "2.15.3" };
  rig.send(link, `CONNECT ${JSON.stringify(names)}\r\n`);
  return link;
}

/** What the peer knows now: the account's own loop subject is left out. */
function told(rig: Rig, link: Link): string[] {
  const known = new Set<string>();
  for (const [, sign, key = ""] of rig.textOf(link.id).matchAll(/^LS([+-]) (\S+(?: \D\S*)?)/gm)) {
    if (sign === "+") known.add(key);
    else known.delete(key);
  }
  known.delete(link.account.lds);
  return [...known];
}

const who = (publish: Lists): TestUser => ({
  account: "$G",
  permissions: { publish, subscribe: { allow: null, deny: [] }, responses: null },
});

/** A link to a peer that may send what the lists let pass, by each way to say so. */
const ways: Record<string, (lists: Lists) => { rig: Rig; open: () => Link }> = {
  "a hub, by deny_imports": ({ deny }) => {
    const rig = new Rig();
    return { rig, open: () => spoke(rig, { denyImports: deny }) };
  },
  "a hub, by its INFO": (lists) => {
    const rig = new Rig();
    return { rig, open: () => spoke(rig, {}, lists) };
  },
  "a leaf, by its user": (lists) => {
    const rig = new Rig({}, {}, { "": { account: "$G" }, low: who(lists) });
    return { rig, open: () => accepted(rig, "low") };
  },
};

for (const [way, make] of Object.entries(ways)) {
  for (const when of ["before", "after"]) {
    test(`no subject bypasses permissions: ${way}, subscribed ${when} the link was up`, () => {
      for (const name of NAMES) {
        for (const deny of [[">"], [name]]) {
          const { rig, open } = make({ allow: null, deny });
          const subscribe = (): Link =>
            rig.client(`SUB ${name} 1\r\nSUB ${name} q 2\r\nSUB ok 3\r\n`);
          if (when === "before") subscribe();
          const link = open();
          if (when === "after") subscribe();
          const ok = deny[0] === ">" ? [] : ["ok"];
          assert.deepEqual(told(rig, link), ok, `${name} with ${deny.join()} denied`);
        }
      }
    });
  }
}

test("an allow list applies to every subject", () => {
  for (const name of NAMES.filter((one) => !one.includes("*") && one !== ">")) {
    const rig = new Rig();
    rig.client(`SUB ${name} 1\r\nSUB ${name} q 2\r\nSUB ok 3\r\n`);
    assert.deepEqual(told(rig, spoke(rig, {}, { allow: ["ok"], deny: [] })), ["ok"], name);
  }
});

test("loop detection works despite allow and deny lists", () => {
  const rig = new Rig({}, {}, { "": { account: "$G" }, low: who({ allow: null, deny: [">"] }) });
  const low = accepted(rig, "low");
  const other = accepted(rig, "", "other");
  rig.send(other, "LS+ $LDS.0123456789012345678901\r\nLS+ x\r\nLS+ _GR_.>\r\nLS+ $LDS.> q 1\r\n");
  assert.deepEqual(told(rig, low), ["$LDS.0123456789012345678901"]);
  assert.match(rig.textOf(low.id), new RegExp(`LS\\+ ${low.account.lds.replace("$", "\\$")}\r\n`));
  rig.send(other, "LS- $LDS.0123456789012345678901\r\n");
  assert.deepEqual(told(rig, low), []);
});

test("a hub that changes its permissions is told of the difference", () => {
  const rig = new Rig();
  const link = spoke(rig);
  const listener = rig.client("SUB a 1\r\nSUB b 2\r\nSUB _GR_.a q 3\r\n");
  const change = (lists: Lists): void =>
    rig.send(link, `INFO ${JSON.stringify({ ...ANSWER, import: lists })} \r\nLMSG b 1\r\nx\r\n`);
  change({ allow: null, deny: ["b", "_GR_.>"] });
  assert.deepEqual(told(rig, link), ["a"]);
  assert.doesNotMatch(rig.textOf(listener.id), /MSG b/);
  change({ allow: ["b"], deny: [] });
  assert.deepEqual(told(rig, link), ["b"]);
  assert.match(rig.textOf(listener.id), /MSG b 2 1\r\nx/);
});

test("a leaf node's interest that starts and ends within one read is still announced", () => {
  const rig = new Rig();
  const other = accepted(rig, "", "other");
  const link = accepted(rig, "", "third");
  rig.send(other, "LS+ a\r\nLS+ b q 3\r\nLS- a\r\nLS- b q\r\n");
  const lines = rig.textOf(link.id).match(/LS[+-] [ab].*/g);
  assert.deepEqual(lines, ["LS+ a", "LS+ b q 3", "LS- a", "LS- b q"]);
});

test("LS- removes interest whose subject or queue ends in a non-ASCII byte", () => {
  const rig = new Rig();
  const link = accepted(rig, "", "other");
  for (let byte = 0x80; byte <= 0xff; byte++) {
    const name = `x${String.fromCharCode(byte)}`;
    rig.send(link, `LS+ ${name}\r\nLS+ x ${name} 1\r\nLS- ${name}\r\nLS- x ${name}  \r\n`);
    assert.equal(link.subs?.size ?? 0, 0, byte.toString(16));
  }
});

test("a hub's denied interest is logged once, except for the standard services", () => {
  const rig = new Rig();
  const link = spoke(rig, { denyExports: ["x.>", "$SYS.>"] });
  rig.send(link, "LS+ $SYS.REQ.USER.INFO\r\nLS+ x.1\r\nLS- x.1\r\nLS+ x.1\r\n");
  assert.deepEqual(
    rig.log.filter((line) => line.startsWith("warn")),
    [`warn "x.1" may not be subscribed to by "H": deny_exports of the remote holds "x.>"`],
  );
});
