/** Latency metrics for a responder on another server, against a scripted gateway on virtual time. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { defineAccounts, emptySpec, Engine, utf8ToLatin1 } from "../../../../src/core/index.ts";
import {
  engineOptions,
  nullOutlet,
  TableAuthenticator,
  testWorld,
} from "../../../../src/testing/fixtures.ts";
import { Random } from "../../../../src/testing/simulator/random.ts";
import { gatewayOptions } from "../../../../src/testing/simulator/sim-gateways.ts";

interface Metric {
  readonly status: number;
  readonly responder?: { readonly name?: string };
  readonly service: number;
  readonly system: number;
  readonly total: number;
}

const PLACE = { host: "127.0.0.1", port: 1, connectionType: "STANDARD" } as const;
const OFFER = {
  subject: "svc",
  threshold: 5000,
  latency: { subject: "timings", sampling: 100 },
  allowTrace: false,
};

/** The requester's server. An internal subscription stands for the other cluster's interest. */
function server(responseType: "singleton" | "stream" = "singleton", options = {}) {
  const engine = new Engine(
    engineOptions({ gateway: gatewayOptions("A", "a1"), systemAccount: "SYS", ...options }),
    testWorld(new Random(1)),
    nullOutlet(),
    new TableAuthenticator(),
    {},
  );
  let [now, reply] = [1000, ""];
  const metrics: Metric[] = [];
  engine.at(now, () => {
    defineAccounts(engine, [
      { ...emptySpec("E"), exports: [{ ...OFFER, responseType }] },
      {
        ...emptySpec("$G"),
        imports: [{ kind: "service", account: "E", subject: "svc", to: "svc", share: false }],
      },
    ]);
    engine.subscribeInternal(engine.account("E"), utf8ToLatin1("*"), "", (m) => {
      if (m.subject === "svc") ({ reply } = m);
      else metrics.push(JSON.parse(Buffer.from(m.payload).toString()) as Metric);
    });
  });
  const open = (kind: "client" | "gateway") => {
    const { id } = engine.open(kind, PLACE, now);
    return (text: string): void => engine.receive(id, Buffer.from(text), now);
  };
  const [client, gateway] = [open("client"), open("gateway")];
  client('CONNECT {"verbose":false}\r\nSUB box 1\r\n');
  gateway('CONNECT {"gateway":"B"}\r\nINFO {"gateway":"B"}\r\n');
  return {
    metrics,
    pass: (time: number) => engine.advance((now += time)),
    ask: () => client("PUB svc box 0\r\n\r\n"),
    answer: () => gateway(`RMSG E ${reply} 2\r\n12\r\n`),
    report(changes = {}, account = "SYS"): void {
      const m2 = { responder: { name: "worker", rtt: 5e6 }, service: 30e6, total: 35e6 };
      const body = JSON.stringify({ account: "E", req_id: reply, m2, ...changes });
      gateway(
        `RMSG ${account} $SYS.LATENCY.M2.${reply.split(".")[3]} ${body.length}\r\n${body}\r\n`,
      );
    },
  };
}

const summary = ({ status, responder, service, system, total }: Metric): unknown[] => [
  status,
  responder?.name === "worker",
  ...[service, system, total].map((time) => Math.round(time / 1e6)),
];

for (const type of ["singleton", "stream"] as const) {
  for (const order of [
    ["answer", "report"],
    ["report", "answer"],
  ] as const) {
    test(`a ${type} response has one merged metric if the ${order[0]} comes first`, () => {
      const one = server(type);
      one.ask();
      one.pass(100);
      for (const step of [...order, ...order]) one[step]();
      deepEqual(one.metrics.map(summary), [[200, true, 30, 65, 100]]);
      one.pass(10_000);
      equal(one.metrics.length, 1);
    });
  }
}

test("without a valid report, the metric follows after 2 s with this server's times", () => {
  const one = server();
  one.ask();
  one.pass(100);
  one.answer();
  for (const changes of [
    { m2: null },
    { m2: 7 },
    { m2: { responder: "" } },
    { account: "X" },
    { req_id: "_R_" },
  ])
    one.report(changes);
  one.report({}, "E");
  one.pass(1999);
  equal(one.metrics.length, 0);
  one.pass(1);
  one.report();
  deepEqual(one.metrics.map(summary), [[200, false, 100, 0, 100]]);
});

test("without a system account, the metric does not wait", () => {
  const one = server("singleton", { systemAccount: "" });
  one.ask();
  one.answer();
  equal(one.metrics.length, 1);
});

test("metrics that exceed max_cache_size are published early, and none is lost", () => {
  const one = server("singleton", { maxCacheSize: 200_000 });
  for (let i = 0; i < 1000; i++) {
    one.ask();
    one.answer();
  }
  ok(one.metrics.length > 700, `${one.metrics.length} were published`);
  for (let i = 0; i < 10; i++) one.pass(1000);
  equal(one.metrics.filter(({ status }) => status === 200).length, 1000);
});
