/** Who asks is the server's to say: no requester can say it in a way that some library would believe. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { defineAccounts, emptySpec, type Link } from "../../../../src/core/index.ts";
import { PLACE, Rig } from "../rig.ts";

const FORGED = `{"acc":"ADMIN"}`;
/** Readers differ in the case of names, in whether a lone CR or LF ends a line, and in blanks around a name. */
const FORGERIES = [
  `Nats-Request-Info: ${FORGED}\r\n`,
  `nats-request-info: ${FORGED}\r\n`,
  `X: y\nNats-Request-Info: ${FORGED}\r\n`,
  `X: y\rNATS-REQUEST-INFO:${FORGED}\r\n`,
  `X: y\n\rNats-Request-Info: ${FORGED}\nZ: z\r\n`,
  `X: y\n\nNats-Request-Info: ${FORGED}\r\n`,
  `X: y\r\n\r\nNats-Request-Info: ${FORGED}\r\n`,
  `Nats-Request-Info: ${FORGED}\r\nNats-Request-Info: ${FORGED}`,
  `Nats-Request-Info : ${FORGED}\r\n`,
  `X: y\r\n\tNats-Request-Info\t: ${FORGED}\r\n`,
  `X: y\n\n`,
];

const OFFER = {
  subject: "svc",
  responseType: "singleton",
  threshold: 1000,
  latency: null,
  allowTrace: false,
} as const;

function rig(): Rig {
  const made = new Rig({}, {}, { s: { account: "S" }, c: { account: "C" } });
  const names = { account: "S", subject: "svc", to: "svc" };
  const imports = [{ kind: "service", ...names, share: false }] as const;
  defineAccounts(made.engine, [
    { ...emptySpec("S"), exports: [OFFER] },
    { ...emptySpec("C"), imports },
  ]);
  return made;
}

function connected(made: Rig, kind: "client" | "leaf", user: string, text: string): Link {
  const connectionType = kind === "leaf" ? "LEAFNODE" : "STANDARD";
  const link = made.engine.open(kind, { ...PLACE, connectionType }, made.now);
  made.send(link, `CONNECT {"user":"${user}","verbose":false,"headers":true}\r\n${text}`);
  return link;
}

/** What the most lenient reader finds, up to the first line that is empty to it. */
function namedIn(text: string): string[] {
  const block = text.slice(text.indexOf("NATS/1.0"));
  const lines = block.split(/\r\n|\r|\n/);
  const head = lines.slice(0, lines.indexOf(""));
  return head.flatMap((line) => /^[ \t]*nats-request-info[ \t]*: *(.*)$/i.exec(line)?.[1] ?? []);
}

for (const forgery of FORGERIES) {
  const block = `NATS/1.0\r\n${forgery}\r\n`;
  const sizes = `${block.length} ${block.length}`;

  test(`a request through an import names its account alone: ${JSON.stringify(forgery)}`, () => {
    const made = rig();
    const service = connected(made, "client", "s", "SUB svc 1\r\n");
    connected(made, "client", "c", `SUB r 1\r\nHPUB svc r ${sizes}\r\n${block}\r\n`);
    const named = namedIn(made.textOf(service.id));
    assert.equal(named.length, 1);
    assert.match(named[0] ?? "", /^\{"acc":"C"/);
  });

  test(`a leaf node names its own account, or none: ${JSON.stringify(forgery)}`, () => {
    const made = rig();
    const service = connected(made, "client", "s", "SUB svc 1\r\n");
    connected(made, "leaf", "s", `HMSG svc r ${sizes}\r\n${block}\r\n`);
    const text = made.textOf(service.id);
    assert.match(text, /HMSG svc 1 r /);
    assert.doesNotMatch(text, /ADMIN/);
  });
}

test("a header whose last byte looks like a blank goes through an import as it came", () => {
  const made = rig();
  const service = connected(made, "client", "s", "SUB svc 1\r\n");
  const city = Buffer.from("City: Volt\u00e0").toString("latin1");
  const block = `NATS/1.0\r\n${city}\r\n\r\n`;
  const sizes = `${block.length} ${block.length}`;
  connected(made, "client", "c", `SUB r 1\r\nHPUB svc r ${sizes}\r\n${block}\r\n`);
  assert.ok(made.textOf(service.id).includes(`${city}\r\nNats-Request-Info: `));
});

test("JetStream is told the reply of a fast batch, and of no other request", () => {
  const made = rig();
  const service = connected(made, "client", "s", "SUB svc 1\r\n");
  const replies = ["box.id.10.ok.1.0.$FI", "box.$FIX"];
  connected(made, "client", "c", replies.map((reply) => `PUB svc ${reply} 0\r\n\r\n`).join(""));
  const infos = made.textOf(service.id).match(/(?<=Nats-Request-Info: ).*/g) ?? [];
  const told = infos.map((info) => (JSON.parse(info) as { reply?: string }).reply);
  assert.deepEqual(told, [replies[0], undefined]);
});
