/** SECURITY.md: its numbers are those of the code, and each of its promises has a test. */
import { deepEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import { textOf } from "./tree.ts";

type Shown = readonly [file: string, code: string, shown: string];

interface Promised {
  /** The row's first cell, or the words in bold. */
  readonly what: string;
  /** Where the code has the number, and how it is shown there; without for what has none. */
  readonly number?: Shown;
  readonly test: readonly [file: string, name: string];
}

const schema = (option: string, value: string, shown: string): Shown => [
  "src/config/tables/schema.ts",
  `${option}: row\\(\\s*[\\w("_)]+,\\s*${value},`,
  shown,
];

const fine = (member: string, value: string, shown: string): Shown => [
  "src/core/contract/limits.ts",
  ` ${member}: ${value},`,
  shown,
];

const BOUNDS: readonly Promised[] = [
  {
    what: "connections",
    number: schema("max_connections", "65_536", "65,536"),
    test: ["wire/max-connections.txt", "# "],
  },
  {
    what: "connections that have not authenticated",
    number: schema("max_unauthenticated", "8192", "8,192"),
    test: [
      "server/listen/before-authentication.test.ts",
      "beyond max_unauthenticated the oldest goes",
    ],
  },
  {
    what: "time to authenticate",
    number: ["src/server/engine-options.ts", "AUTH_TIMEOUT = 2000;", "2 s"],
    test: ["core/links/before-verdict.test.ts", "who does not authenticate in time"],
  },
  {
    what: "time for a TLS handshake",
    number: ["src/server/engine-options.ts", "TLS_TIMEOUT = 2000;", "2 s"],
    test: ["transports/tls.test.ts", "a silent peer times out"],
  },
  {
    what: "time for a WebSocket handshake",
    number: ["src/transports/node/websocket/websocket-accept.ts", "HANDSHAKE_MS = 10_000;", "10 s"],
    test: [
      "server/listen/before-authentication.test.ts",
      "a WebSocket handshake that takes too long",
    ],
  },
  {
    what: "time for a TLS handshake or a request's headers at the monitor",
    number: fine("httpHeaderTimeout", "5000", "5 s"),
    test: ["server/listen/before-authentication.test.ts", "whose headers take too long"],
  },
  {
    what: "time for a PROXY header",
    number: fine("proxyHeaderTimeout", "5000", "5 s"),
    test: [
      "server/listen/before-authentication.test.ts",
      "without a PROXY header a client is itself",
    ],
  },
  {
    what: "what clients send before they know whether they may",
    number: schema("max_unauthenticated_pending", "67_108_864", "64 MiB"),
    test: ["core/links/before-verdict.test.ts", "all links together keep 64 megabytes"],
  },
  {
    what: "requests to the server itself that wait, of one account",
    number: schema("max_waiting_requests", "1_048_576", "1 MiB"),
    test: ["server/slices.test.ts", "questions of one asker wait up to a bound"],
  },
  {
    what: "the options of a request to the server itself",
    number: schema("max_request_options", "8192", "8 KiB"),
    test: ["server/accounts/accounts.test.ts", "every user may ask about himself"],
  },
  {
    what: "an answer of the server itself, or a trace",
    number: schema("max_answer", "67_108_864", "64 MiB"),
    test: ["server/system/trace-events.test.ts", "an error is sent in place of"],
  },
  {
    what: "the headers of a monitoring request or a WebSocket upgrade",
    number: fine("httpHeaders", "65_536", "64 KiB"),
    test: ["monitoring/monitor-http.test.ts", "headers that are too long are refused"],
  },
  {
    what: "large HTTP requests that are open, of all connections to one port",
    number: fine("httpOpenRequests", "33_554_432", "32 MiB"),
    test: ["server/listen/pipelined.test.ts", "have a bound for all together"],
  },
  {
    what: "HTTP requests sent ahead on one connection",
    number: fine("httpRequestsAhead", "64", "64"),
    test: ["server/listen/pipelined.test.ts", "few of the requests with"],
  },
  {
    what: "time between two requests to the monitor",
    number: fine("httpIdleTimeout", "20_000", "20 s"),
    test: ["server/fine-bounds.test.ts", "httpIdleTimeout: {"],
  },
  {
    what: "time in which a peer takes nothing of the monitor's answer",
    number: fine("monitorWriteDeadline", "10_000", "10 s"),
    test: ["server/fine-bounds.test.ts", "monitorWriteDeadline: {"],
  },
  {
    what: "new TLS keys and session tickets in a second",
    number: fine("tlsRecords", "64", "64"),
    test: ["transports/tls-guard.test.ts", "key updates"],
  },
  {
    what: "headers of a message that is to be traced",
    number: fine("tracedHeaders", "1024", "1,024"),
    test: ["core/routing/large-headers.test.ts", "behind too many headers"],
  },
  {
    what: "service imports that one message passes, on all its ways",
    number: schema("max_import_crossings", "1024", "1,024"),
    test: ["core/sharing/branching.test.ts", "imports that branch and meet again"],
  },
  {
    what: "service imports in a row, mappings among them",
    number: fine("importDepth", "32", "32"),
    test: ["core/sharing/branching.test.ts", "a chain of imports ends"],
  },
  {
    what: "a subject that a mapping or import makes",
    number: fine("renamedSubject", "16_384", "16 KiB"),
    test: ["core/sharing/growth.test.ts", "makes no subject without a bound"],
  },
  {
    what: "requests through imports that are remembered when they are over",
    number: fine("endedRequests", "16_384", "16,384"),
    test: ["core/routing/ended-keys.test.ts", "all of the last 16,384 keys are known"],
  },
  {
    what: "late answers to one of them",
    number: fine("lateAnswers", "16", "16"),
    test: ["core/routing/ended-keys.test.ts", "a key serves late_answers times"],
  },
  {
    what: "subjects that one leaf link's rules stop, logged in an hour",
    number: fine("loggedRefusals", "64", "64"),
    test: ["core/routing/explain.test.ts", "subjects of refusals are bounded"],
  },
  {
    what: "the name of a queue group",
    number: fine("queueNameLength", "16_383", "16,383 bytes"),
    test: ["core/subject/long-text-map.test.ts", "no long name of a peer"],
  },
  {
    what: "queue groups that a message names to another server",
    number: ["src/core/model/link/kinds.ts", "controlLines: 16,", "16 lines"],
    test: ["core/routing/long-deliveries.test.ts", "bytes do not end a link"],
  },
  {
    what: "input that waits, of all connections that were reset",
    number: schema("max_closing_pending", "67_108_864", "64 MiB"),
    test: ["core/output/turns.test.ts", "what waits of connections that are gone has a bound"],
  },
  {
    what: "a protocol line",
    number: schema("max_control_line", "4096", "4,096 bytes"),
    test: [
      "core/protocol/unfinished-lines.test.ts",
      "a line without an end is refused at its limit",
    ],
  },
  {
    what: "levels of JSON",
    number: fine("jsonLevels", "1000", "1,000"),
    test: ["core/bytes/json-struct.test.ts", "/nested too deeply/"],
  },
  {
    what: "a message",
    number: schema("max_payload", "1_048_576", "1 MiB"),
    test: ["wire/max-payload-exceeded.txt", "# "],
  },
  {
    what: "tokens of a subscription's subject",
    number: ["src/core/subject/subject.ts", "MAX_TOKENS = 2048;", "2,048"],
    test: ["core/guard.test.ts", "subjects with thousands of tokens end nothing"],
  },
  {
    what: "bytes that wait for a client",
    number: schema("max_pending", "67_108_864", "64 MiB"),
    test: ["core/routing/fan-out.test.ts", "a slow pair of receivers"],
  },
  {
    what: "time that a write may take",
    number: schema("write_deadline", "10_000", "10 s"),
    test: ["server/listen/write-deadline.test.ts", "a client that reads nothing is closed"],
  },
  {
    what: "all caches together, and answers that are awaited",
    number: schema("max_cache_size", "67_108_864", "64 MiB"),
    test: ["core/subject/caches.test.ts", "the longest subjects do not pass the bound"],
  },
  {
    what: "memory of all clients and leaf nodes that are logged in",
    number: ["src/core/runtime/limits/subscription-memory.ts", "HEAP_PART = 1 / 3;", "1/3 of heap"],
    test: ["core/model/held-memory.test.ts", "the bounds of logins hold for"],
  },
  {
    what: "memory of all subscriptions",
    number: ["src/core/runtime/limits/subscription-memory.ts", "HEAP_PART = 1 / 3;", "1/3 of heap"],
    test: ["core/model/held-memory.test.ts", "the bound of subscriptions holds for"],
  },
  {
    what: "messages that wait for thousands of receivers, and their lists",
    number: ["src/core/routing/deliver/deliver-many.ts", "WAITING_PART = 1 / 4;", "1/4 each of that"],
    test: ["core/model/held-memory.test.ts", "messages that wait for thousands of receivers"],
  },
  {
    what: "what a scoped signing key's template makes for one user",
    number: schema("max_template_size", "4_194_304", "4 MiB"),
    test: ["auth/operator-authenticator.test.ts", "expansion is bounded"],
  },
  {
    what: "closed connections that monitoring remembers",
    number: schema("max_closed_clients", "10_000", "10,000"),
    test: ["monitoring/connz.test.ts", "the ring keeps the latest closed connections"],
  },
  {
    what: "subscriptions remembered of connections that are still ending",
    number: fine("endingSubscriptions", "8_388_608", "8 MiB"),
    test: ["monitoring/connz.test.ts", "connections that take long to end"],
  },
  {
    what: "logins that wait for bcrypt",
    number: schema("max_waiting_logins", "4096", "4,096"),
    test: ["server/login/bcrypt.test.ts", "an honest login does not wait behind the wrong ones"],
  },
  {
    what: "log lines about one connection",
    number: schema("max_log_lines", "128", "128 a minute"),
    test: ["core/output/log-lines.test.ts", "whatever a peer repeats, the log hears"],
  },
  {
    what: "what one connection unpacks before others have a turn",
    number: ["src/transports/node/decompression-guard.ts", "TURN_BYTES = 1024 \\* 1024;", "1 MiB"],
    test: ["transports/unpacker.test.ts", "leave the thread to others in between"],
  },
  {
    what: "a packed WebSocket message that the main thread inflates",
    number: ["src/transports/node/websocket/inflate.ts", "INFLATE_HERE_MOST = 32 \\* 1024;", "32 KiB"],
    test: ["transports/unpacker.test.ts", "is inflated in another thread"],
  },
  {
    what: "output that is compressed before others have a turn",
    number: ["src/transports/node/compression-budget.ts", "ROUND_BYTES = 8 \\* 1024 \\* 1024;", "8 MiB"],
    test: ["transports/packing.test.ts", "beyond the budget of a round"],
  },
  {
    what: "time that one connection's input takes before others have a turn",
    number: ["src/server/node/world.ts", "TURN_MS = 5;", "5 ms"],
    test: ["core/output/turns.test.ts", "others have their turn while a"],
  },
  {
    what: "time that long answers take before others have a turn",
    number: ["src/server/slices.ts", "TURN_MS = 1;", "1 ms"],
    test: ["server/slices.test.ts", "who asks for much holds up nobody else's answers"],
  },
];

const PROMISES: readonly Promised[] = [
  {
    what: "Before authentication nothing is unpacked that is larger than a protocol line",
    test: [
      "server/listen/strangers.test.ts",
      "a leaf that has not authenticated has no large block",
    ],
  },
  {
    what: "An error inside the server ends one link.",
    test: ["core/guard.test.ts", "a link whose closing meets what is broken leaves nothing behind"],
  },
  {
    what: "Nothing recurses over what a peer sends.",
    test: ["core/guard.test.ts", "subjects with thousands of tokens end nothing"],
  },
  {
    what: "Hash tables cannot be flooded.",
    test: ["core/subject/caches.test.ts", "subjects that collide for one key do not"],
  },
  {
    what: "Rules hold for subjects in any script.",
    test: ["server/non-ascii.test.ts", "every option that takes a subject has a case here"],
  },
  {
    what: "Rules in tokens hold in any letter case",
    test: ["interop/json-names.test.ts", "both servers read the same rules out of the same JSON"],
  },
  {
    what: "No import joins two hubs",
    test: ["sim/import-echo.test.ts", "between accounts with links to one hub ends"],
  },
  {
    what: "Credentials end when the machine's clock says so",
    test: ["sim/clock.test.ts", "credentials of live links end when the machine's clock says so"],
  },
  {
    what: "A user is who its login proved",
    test: ["auth/identity.test.ts", "whatever else CONNECT claims"],
  },
  {
    what: "Wrong passwords of one address do not hold up another's logins.",
    test: ["server/login/bcrypt.test.ts", "an honest login does not wait behind the wrong ones"],
  },
  {
    what: "Monitoring holds up no messages",
    test: ["monitoring/slices.test.ts", "no request on the system account looks at much at once"],
  },
  {
    what: "Logs show no secrets, and peers cannot forge a line.",
    test: ["server/log-safety.test.ts", "clients: every member of CONNECT and every verb"],
  },
  {
    what: "No URL shows its password",
    test: ["core/bytes/secrets.test.ts", "no URL shows its password"],
  },
  {
    what: "Whatever bytes come, no parser throws.",
    test: ["fuzz/fuzz.test.ts", "conversations of strangers get nothing but"],
  },
];

const DOCUMENT = textOf("SECURITY.md");

test("SECURITY.md lists each bound with the number that the code has", () => {
  const rows = [...DOCUMENT.matchAll(/^\| (?!what peers |what is done |-)(.+?) +\| (.+?) +\|/gm)];
  deepEqual(
    rows.map(([, what, shown]) => [what, shown]),
    BOUNDS.map(({ what, number }) => [what, number?.[2]]),
  );
  for (const { what, number } of BOUNDS) {
    if (number === undefined) continue;
    const [file, code] = number;
    ok(new RegExp(code).test(textOf(file)), `${what}: ${file} has another number`);
  }
});

test("every bound of SECURITY.md has an option", () => {
  const rows = DOCUMENT.split("\n").map((line) => line.split("|").slice(1, -1));
  deepEqual(
    rows.filter((cells) => cells.length === 4 && !/`|option|---/.test(cells[3] ?? "")),
    [],
  );
});

test("SECURITY.md explains every bound that the log and /linkz can name", () => {
  const table = textOf("src/core/contract/limits.ts").split("export const CONSEQUENCES")[1] ?? "";
  const names = [...table.matchAll(/^ {2}"?([a-z][\w. ]+)"?:/gm)].map(([, name]) => name);
  ok(names.length > 30);
  deepEqual(
    names.filter((name) => !DOCUMENT.includes(`\`${name}\``)),
    [],
  );
});

test("SECURITY.md promises nothing without a test", () => {
  const section = DOCUMENT.slice(DOCUMENT.indexOf("## What else holds"));
  const promises = [...section.matchAll(/^- \*\*(.+?)\*\*/gm)].map(([, what]) => what);
  deepEqual(
    promises,
    PROMISES.map(({ what }) => what),
  );
  for (const { what, test: held } of [...BOUNDS, ...PROMISES]) {
    const [file, name] = held;
    ok(textOf(`test/${file}`).includes(name), `${what}: no such test in ${file}`);
  }
});
