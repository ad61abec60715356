/**
 * One round of generated statuses and results from the device `odd`. Every reader of the office must
 * succeed, and must still show the device `good` correctly.
 */
import { deepEqual, doesNotMatch, equal } from "node:assert/strict";
import { mock } from "node:test";
import { fleetMetrics } from "../../../../src/cli/frond/commands/fleet/streams/metrics.ts";
import { Readings } from "../../../../src/cli/frond/commands/fleet/streams/readings.ts";
import { print } from "../../../../src/cli/frond/commands/fleet/streams/requests.ts";
import {
  remedyLines,
  renderDevices,
} from "../../../../src/cli/frond/commands/fleet/streams/table.ts";
import { VIEWS } from "../../../../src/cli/frond/commands/fleet/streams/views.ts";
import { writeJson } from "../../../../src/core/bytes/json.ts";
import {
  deliverSubject,
  resultSubject,
  statusSubject,
} from "../../../../src/fleet/contract/names.ts";
import * as contract from "../../../../src/fleet/contract/request.ts";
import type { RequestRow } from "../../../../src/fleet/contract/rows.ts";
import { STATUS } from "../../../../src/fleet/contract/status.ts";
import { FleetManager } from "../../../../src/office/manager/index.ts";
import type { Random } from "../../../../src/testing/simulator/random.ts";
import { samplesOf } from "../../../support/prometheus.ts";
import { PATIENT } from "../../../support/until.ts";
import { type Hints, JsonValues } from "../json-values.ts";
import type { Round } from "../rounds.ts";
import { RawClient, withServer } from "./site.ts";

const [REQUESTS, CASES_PER_REQUEST] = [5, 6];
const ESCAPE = "\u001B]0;title\u0007";
const VALID = { version: 1, frond: "0.8.0", uptime: 7, store: { id: "s" } };
const BUSY = {
  ...VALID,
  backlog: { msgs: 1, bytes: 1, oldest_age: 1, discards_in: 1 },
  discards: { max_age: 1 },
  problems: [{ code: "queue_full", text: ESCAPE }],
  store: { id: "s", seq: 4, consumer_seq: 2, open: [2, 4] },
  last_error: ESCAPE,
};
const HINTS: Hints = {
  frond: ["0.3.0", "0.6.0", ESCAPE],
  code: ["not_added", "store_failed", "oversized_command", "results_denied", "constructor"],
  "discards.key": ["command_expired", "__proto__", "constructor"],
};
/** The headers of a result, and those that the hub adds when it returns a stored message. */
const HEADERS = [
  ...Object.values(contract).filter((value) => typeof value === "string"),
  ..."Stream Subject Sequence Time-Stamp Num-Pending Last-Sequence Msg-Size Marker-Reason"
    .split(" ")
    .map((name) => `Nats-${name}`),
  "Frond-Record",
];
const FIRST_LINES = [
  "NATS/1.0 404",
  "NATS/1.0 503",
  "NATS/1.0 100 Idle Heartbeat",
  "NATS/1.0 x",
  "",
  "x",
];
const STATES = ["done", "failed", "timeout", "expired"];

function headerBlock(random: Random, values: JsonValues, lines: string[]): string {
  const value = (): string =>
    random.chance(0.5) ? values.text() : random.pick(["true", "1", "2", "1e999", "-5", ESCAPE]);
  for (let left = random.below(4); left > 0; left--)
    lines.push(`${random.chance(0.85) ? random.pick(HEADERS) : values.text()}: ${value()}`);
  const first = random.chance(0.15) ? random.pick(FIRST_LINES) : "NATS/1.0";
  return [first, ...random.shuffle(lines)].join("\r\n") + (random.chance(0.9) ? "\r\n\r\n" : "");
}

function printed(rows: readonly RequestRow[], json: boolean): string {
  const write = mock.method(process.stdout, "write", () => true);
  try {
    print(rows, { json });
    return write.mock.calls.map((call) => String(call.arguments[0])).join("");
  } finally {
    mock.reset();
  }
}

async function readAll({ count }: Round, manager: FleetManager, id: string): Promise<void> {
  const readings = new Readings(manager.api);
  const fleet = await readings.fleet.get();
  deepEqual(fleet.gaps, []);
  const [good, odd] = ["good", "odd"].map((name) => fleet.devices.find((one) => one.name === name));
  equal(good?.uptime, VALID.uptime);
  if (odd?.uptime !== undefined) count("accepted");
  const rows = await manager.results(id);
  deepEqual(
    rows.map(({ name }) => name),
    ["good", "odd"],
  );
  deepEqual([rows[0]?.state, rows[0]?.answer], ["done", "ok"]);
  if (rows[1]?.finished !== undefined) count("results");
  JSON.parse(printed(rows, true));
  const texts = [
    renderDevices(fleet, fleet.devices),
    printed(rows, false),
    ...remedyLines(fleet.devices, true),
  ];
  doesNotMatch(texts.join("\n"), /\p{Cc}\]0;|\r|\0/u);
  samplesOf(fleetMetrics(fleet, await readings.requests.get()));
  for (const view of VIEWS.values())
    for (const query of ["name=odd", `name=odd&id=${id}&q=o`])
      await view(readings, new URLSearchParams(query));
}

export function fuzzOffice(round: Round): Promise<void> {
  const { random, begin } = round;
  const values = new JsonValues(random, HINTS);
  return withServer(round, { jetstream: true }, async (server) => {
    const manager = new FleetManager(await server.connect({ reconnect: false }), PATIENT);
    await manager.init();
    await manager.add(["good", "odd"]);
    const devices = new RawClient(server, ["good", "odd"].map(deliverSubject));
    await devices.request(statusSubject("good"), writeJson(VALID));
    for (let request = 0; request < REQUESTS; request++) {
      // The office refuses a request to a device whose status shows that it cannot answer.
      await devices.request(statusSubject("odd"), writeJson(VALID));
      const { id } = await manager.request("*", "run", "", { id: `r${request}` });
      devices.publish(
        resultSubject("good", id),
        "ok",
        "",
        `NATS/1.0\r\n${contract.STATE_HEADER}: done\r\n\r\n`,
      );
      for (let i = 0; i < CASES_PER_REQUEST; i++) {
        const isStatus = random.chance(0.6);
        const own = random.chance(0.7)
          ? id
          : random.pick(["__proto__", "é", `good.${id}`, `request.${id}`]);
        const subject = isStatus ? statusSubject("odd") : resultSubject("odd", own);
        const body = random.chance(isStatus ? 0.2 : 0.7)
          ? random.pick(["", ESCAPE, values.text()])
          : writeJson(values.mutate(random.pick([VALID, BUSY]), STATUS, random.between(1, 6)));
        const lines = isStatus ? [] : [`${contract.STATE_HEADER}: ${random.pick(STATES)}`];
        const header = isStatus && random.chance(0.6) ? "" : headerBlock(random, values, lines);
        begin(JSON.stringify({ subject, header, body }));
        devices.publish(subject, body, "", header);
        if (random.chance(0.5))
          for (const { reply } of devices.received.splice(0)) if (reply) devices.publish(reply, "");
        await devices.flush();
        await readAll(round, manager, id);
      }
      if (random.chance(0.3)) await manager.cancel(id);
    }
    await manager.prune({ results: 1, includeOpen: random.chance(0.5) });
    await manager.forget("odd");
  });
}
