/**
 * Random conversations of two clients and a leaf node with one server, each from a seed. After every line all of them
 * ask for a PONG, so what a line has caused is known without waiting for a time.
 */
import { connect, type Socket } from "node:net";
import { Random } from "../../../src/testing/simulator/random.ts";

const ALL = [
  "server_name: talk",
  "max_payload: 200",
  "accounts {",
  "  A {",
  "    users: [",
  "      { user: any, password: p }",
  '      { user: some, password: p, permissions: { publish: { allow: ["a.>", "x", "_INBOX.>", "svc.*"], deny: "a.no" },',
  '          subscribe: { allow: ["a.>", "b.* q*", "x", "_INBOX.>"], deny: ["a.no", "a.d.>"] }, allow_responses: true } }',
  '      { user: most, password: p, permissions: { publish: { deny: ["a.no", "b.>"] }, subscribe: { deny: ["x", "a.d.>"] } } }',
  "    ]",
  '    exports: [ { service: "svc.*" }, { stream: "ev.>" } ]',
  '    mappings: { "m.*": "a.$1" }',
  "  }",
  "  B {",
  "    users: [ { user: other, password: p } ]",
  '    imports: [ { service: { account: A, subject: "svc.*" }, to: "ask.$1" }, { stream: { account: A, subject: "ev.>" }, prefix: in } ]',
  "  }",
  "}",
  "no_auth_user: any",
  // A party logs in only when it is its turn, which can take long on a busy machine.
  "authorization { timeout: 300 }",
  'leafnodes { listen: "127.0.0.1:-1", compression: off, authorization { timeout: 300 } }',
];
export const CONFIG = `${ALL.join("\n")}\n`;

const USERS = ["any", "some", "most", "other"];
const LITERALS =
  "a b x a.b a.no a.d.e b.q m.1 svc.1 ask.1 ev.t ev.t.u in.ev.t _INBOX.1 _INBOX.2 a.é".split(" ");
const WILDCARDS =
  "* > a.* a.> *.b *.*.> ev.> in.> b.* _INBOX.> svc.* ask.* m.* a..b a.>.b .a a. a*".split(" ");
const REPLIES = ["", "", "_INBOX.1 ", "_INBOX.2 ", "a.reply "];
const HEADERS = ["NATS/1.0\r\n\r\n", "NATS/1.0\r\nA: b\r\n\r\n", "NATS/1.0 503\r\n\r\n", ""];
const ODD = [
  "+OK",
  "INFO {}",
  "MSG a 1 0\r\n",
  "",
  "CONNECT {}",
  "-ERR 'x'",
  "RS+ A b",
  "UNSUB",
  "SUB a",
];
const MUTANTS = ' \t.*>$_a019-+{}"';

/** Who speaks: 0 and 1 are clients, 2 is a leaf node. */
export type Step = readonly [party: 0 | 1 | 2, text: string];

export function conversation(seed: number): Step[] {
  const random = new Random(seed);
  const login = (more: object): string =>
    `CONNECT ${JSON.stringify({ user: random.pick(USERS), pass: "p", headers: true, ...more })}\r\n`;
  const client = (): object => ({
    verbose: random.chance(0.2),
    pedantic: false,
    echo: random.chance(0.8),
    no_responders: random.chance(0.6),
    protocol: 1,
  });
  const steps: Step[] = [
    [0, login(client())],
    [1, login(client())],
    [2, login({ version: "2.15.3", name: "leaf", server_id: "LEAF" })],
  ];
  const count = random.between(5, 20);
  for (let i = 0; i < count; i++) {
    const party = random.pick([0, 0, 1, 1, 2] as const);
    const text = party === 2 ? leafLine(random, i) : clientLine(random, i);
    steps.push([party, random.chance(0.04) ? mutated(random, text) : text]);
  }
  return steps;
}

function subject(random: Random): string {
  return random.pick(random.chance(0.6) ? LITERALS : WILDCARDS);
}

function message(random: Random, verb: string, headersVerb: string): string {
  const body = "x".repeat(random.below(6));
  const names = `${subject(random)} ${random.pick(REPLIES)}`;
  if (random.chance(0.7)) return `${verb} ${names}${body.length}\r\n${body}\r\n`;
  const headers = random.pick(HEADERS);
  const sizes = `${headers.length} ${headers.length + body.length}`;
  return `${headersVerb} ${names}${sizes}\r\n${headers}${body}\r\n`;
}

function clientLine(random: Random, i: number): string {
  const kind = random.next();
  // A group of its own for each: which member gets a message would be left to chance.
  if (kind < 0.4) return `SUB ${subject(random)} ${random.chance(0.2) ? `q${i} ` : ""}${i}\r\n`;
  if (kind < 0.5) return `UNSUB ${random.below(i + 1)}${random.pick(["", " 1", " 2", " 0"])}\r\n`;
  return kind < 0.95 ? message(random, "PUB", "HPUB") : `${random.pick(ODD)}\r\n`;
}

/** Not of a mapping, which nats-server names by its destination when it refuses a message; no empty token, which its rules let pass. */
function leafLine(random: Random, i: number): string {
  return leafOperation(random, i).replace(" m.", " a.").replace("..", ".");
}

function leafOperation(random: Random, i: number): string {
  const kind = random.next();
  if (kind < 0.4) return `LS+ ${subject(random)}${random.chance(0.3) ? ` q${i} 1` : ""}\r\n`;
  return kind < 0.5 ? `LS- ${subject(random)}\r\n` : message(random, "LMSG", "HMSG");
}

function mutated(random: Random, text: string): string {
  // The control line alone: where a wrong payload is noticed depends on how its bytes come.
  const at = random.below(text.indexOf("\r"));
  const [insert, keep] = random.pick([
    [1, 0],
    [1, 1],
    [0, 1],
  ] as const);
  return (
    text.slice(0, at) +
    (insert === 1 ? MUTANTS.charAt(random.below(MUTANTS.length)) : "") +
    text.slice(at + keep)
  );
}

/**
 * What each party was sent after each step, without what differs from one run to the next. Ends once somebody was
 * closed: nats-server takes back a leaf's interest a little later than it closes a client, so nobody can ask whether
 * it has.
 */
export async function play(
  steps: readonly Step[],
  ports: { client: number; leaf: number },
): Promise<string[][]> {
  const parties = [ports.client, ports.client, ports.leaf].map((port) => new Party(port));
  const heard: string[][] = [];
  try {
    for (const party of parties) await party.until(() => party.text.includes("\r\n"));
    for (const party of parties) party.take();
    const said = new Set<number>();
    for (const [who, text] of steps) {
      said.add(who);
      parties[who]?.send(text);
      // Twice: what one party causes may come to another, and from there back.
      const others = [0, 1, 2].filter((one) => one !== who && said.has(one));
      for (const one of [who, ...others, who, ...others]) await parties[one]?.fence();
      const isLast = parties.some((party) => party.isOver);
      heard.push(
        parties.map((party) => (isLast ? party.take().replaceAll(TAKEN_BACK, "") : party.take())),
      );
      if (isLast) break;
    }
    return heard;
  } finally {
    for (const party of parties) party.end();
  }
}

/** Besides, `nats-server` tells leaf nodes of the sources of mappings whatever they may send. */
const VARIES = /^(INFO .*|P[IO]NG|LS[+-] (\$SYS|\$LDS|\$JS|_R_|_?\$?GR_?|\$GNR|m\.\*).*)$/;

const TAKEN_BACK = /^LS- .*\n?/gm;

class Party {
  text = "";
  isOver = false;
  #wake: (() => void) | null = null;
  readonly #socket: Socket;

  constructor(port: number) {
    this.#socket = connect({ host: "127.0.0.1", port, noDelay: true });
    this.#socket.on("data", (chunk: Buffer) => {
      const pings = this.#count("PING");
      this.text += chunk.toString("latin1");
      // Frond holds the output of a leaf link whose PING stays unanswered.
      this.send("PONG\r\n".repeat(this.#count("PING") - pings));
      this.#wake?.();
    });
    this.#socket.on("error", () => {});
    this.#socket.on("close", () => {
      this.isOver = true;
      this.#wake?.();
    });
  }

  send(text: string): void {
    if (!this.isOver) this.#socket.write(text, "utf8");
  }

  async fence(): Promise<void> {
    const before = this.#count("PONG");
    this.send("PING\r\n");
    await this.until(() => this.#count("PONG") > before);
  }

  #count(verb: "PING" | "PONG"): number {
    return this.text.split(`${verb}\r\n`).length;
  }

  async until(isTrue: () => boolean): Promise<void> {
    while (!this.isOver && !isTrue()) await new Promise<void>((resolve) => (this.#wake = resolve));
  }

  take(): string {
    // "No responders" comes on any one of the subscriptions that match.
    const anySid = /(HMSG \S+ )\S+( \d+ \d+\r\nNATS\/1\.0 503\r\nNats-Subject)/g;
    const lines = this.text
      .replaceAll(anySid, "$1$2")
      .split("\r\n")
      .filter((line) => line !== "" && !VARIES.test(line));
    this.text = "";
    const text = lines
      .sort()
      .join("\n")
      .replaceAll(/_R_\.[\w.]+/g, "_R_");
    return this.isOver ? `${text}<closed>` : text;
  }

  end(): void {
    this.#socket.destroy();
  }
}
