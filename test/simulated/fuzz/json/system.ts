/** One round of an account's generated `$SYS` requests. No answer may describe another account. */
import { doesNotMatch, match } from "node:assert/strict";
import { writeJson } from "../../../../src/core/bytes/json.ts";
import type { StartOptions } from "../../../../src/server/index.ts";
import { REQUEST } from "../../../../src/server/system/request.ts";
import { ACCOUNT_NAMES } from "../../../../src/server/system/services.ts";
import { type Hints, JsonValues } from "../json-values.ts";
import type { Round } from "../rounds.ts";
import { RawClient, withServer } from "./site.ts";

const CASES = 300;
const SUBSCRIBERS = "$SYS.DEBUG.SUBSCRIBERS";
/** Every account has the first four subjects, and an operator can export the others to it. */
const SUBJECTS = [
  "$SYS.REQ.ACCOUNT.PING.CONNZ",
  "$SYS.REQ.SERVER.PING.CONNZ",
  "$SYS.REQ.ACCOUNT.PING.STATZ",
  "$SYS.REQ.USER.INFO",
  SUBSCRIBERS,
  ...ACCOUNT_NAMES.map((name) => `$SYS.REQ.ACCOUNT.A.${name}`),
];
const ACCOUNTS = ["A", "B", "SYS", "$G"];
const HINTS: Hints = {
  acc: ACCOUNTS,
  account: ACCOUNTS,
  accounts: [true, ACCOUNTS, ["B"], [1, null]],
  stream: [true, "S"],
  consumer: [true, "C"],
  user: ["a", "b"],
  cid: [3, 4, 5, 6, 7, 8, 9],
  state: [0, 1, 2],
  sort: "cid start subs pending msgs_to bytes_from last idle uptime stop reason rtt".split(" "),
  server_name: ["hub", "h"],
};
const DETAILED = { auth: true, subscriptions_detail: true, streams: true, consumer: true };
const ENCODINGS = ["gzip", "snappy", "s2", "other"];

const imported = ["$SYS.REQ.ACCOUNT.A.*", SUBSCRIBERS];
const OPTIONS: StartOptions = {
  serverName: "hub",
  jetstream: true,
  systemAccount: "SYS",
  accounts: {
    SYS: { exports: imported.map((service) => ({ service })) },
    A: {
      jetstream: true,
      users: [{ user: "a", password: "p" }],
      imports: imported.map((subject) => ({ service: { account: "SYS", subject } })),
    },
    B: { jetstream: true, users: [{ user: "b", password: "p" }] },
  },
};

export function fuzzSystem(round: Round): Promise<void> {
  const { random, begin, count } = round;
  const values = new JsonValues(random, HINTS);
  return withServer(round, OPTIONS, async (server) => {
    const other = new RawClient(server, ["private"], { user: "b", pass: "p", name: "private" });
    await other.request("$JS.API.STREAM.CREATE.private", '{"name":"private"}');
    for (const [user, name] of [
      ["a", "closed"],
      ["b", "private"],
    ] as const)
      await (await server.connect({ user, pass: "p", name })).close();
    const client = new RawClient(server, ["out.*", "a.* queue"], { user: "a", pass: "p" });
    await client.request("$JS.API.STREAM.CREATE.S", '{"name":"S"}');
    await client.request(
      "$JS.API.CONSUMER.CREATE.S.C",
      '{"stream_name":"S","config":{"durable_name":"C"}}',
    );
    for (let i = 0; i < CASES; i++) {
      const subject = random.pick(SUBJECTS);
      const body =
        subject === SUBSCRIBERS
          ? `${values.text()} ${values.text()}`
          : writeJson(values.mutate(random.pick([{}, DETAILED]), REQUEST, random.between(1, 8)));
      begin(`${subject} ${body}`);
      const header = `NATS/1.0\r\nAccept-Encoding: ${random.pick(ENCODINGS)}\r\n\r\n`;
      if (random.chance(0.1)) client.publish(subject, body, "out.encoded", header);
      else client.publish(subject, body, "out.plain");
      // A request that selects another server gets no answer, so a second request paces the run.
      match(await client.request("$SYS.REQ.USER.INFO"), /"account":"A"/);
      for (const { subject: to, text } of client.received.splice(0)) {
        if (to !== "out.plain") continue;
        doesNotMatch(text, /private/);
        if ((JSON.parse(text) as { data?: object }).data) count("accepted");
      }
    }
    await other.flush();
  });
}
