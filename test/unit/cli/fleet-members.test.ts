/** Which states of a stream's replicas count as a member's fault. A real cluster shows most of them only for a moment. */
import { deepEqual, rejects } from "node:assert/strict";
import { test } from "node:test";
import {
  ApiError,
  CODES,
  type JetStreamApi,
  type Replica,
  type StreamInfo,
} from "../../../src/office/manager/api.ts";
import { checkQuorum, membersOf } from "../../../src/office/manager/health/member-problems.ts";

const SECOND = 1e9;

/** Without `led`, the seconds since its election, the stream has no leader. */
function problems(replicas: readonly Replica[], led?: number): string[] {
  const since = new Date(1e6 - 1000 * (led ?? 0)).toISOString();
  const cluster = { replicas, ...(led !== undefined && { leader: "a", leader_since: since }) };
  const stream = { config: { name: "READINGS" }, ts: new Date(1e6).toISOString(), cluster };
  return membersOf([stream as StreamInfo]).problems.map(
    ({ code, servers = [] }) => `${code} ${servers.join()}`,
  );
}

test("a silent replica is missing, but not one that lags, is new, or has a new leader", () => {
  deepEqual(problems([{ name: "b", active: 11 * SECOND }], 60), ["member_missing b"]);
  deepEqual(problems([{ name: "b", active: 0 }], 11), ["member_missing b"]);
  deepEqual(problems([{ name: "b", active: SECOND, offline: true }], 1), ["member_missing b"]);
  deepEqual(problems([{ name: "b", active: SECOND, lag: 1e6 }], 60), []);
  deepEqual(problems([{ name: "b", active: 0, pending: true }], 60), []);
  deepEqual(problems([{ name: "b", active: 0 }], 1), []);
  deepEqual(problems([{ name: "b", active: 60 * SECOND }], 1), []);
});

test("a candidate without votes has no quorum, but an election is no problem", () => {
  const [a, b, c] = [{ name: "a", current: true }, { name: "b" }, { name: "c" }];
  deepEqual(problems([{ ...a, active: 5 * SECOND }, b, c]), ["no_quorum b,c"]);
  deepEqual(problems([{ ...a, active: SECOND }, { ...b, active: SECOND }, c]), []);
  deepEqual(problems([a, { ...b, active: 5 * SECOND }, c]), []);
  deepEqual(problems([a, b, c]), []);
});

test("the office's own server is not blamed for the error of another domain", async () => {
  const server = { name: "own", cluster: "own", jetstream: true };
  const nc = {
    info: { cluster: "own", server_name: "own" },
    rtt: async () => 0,
    requestMany: async () => [{ json: () => ({ server }) }],
  };
  const error = new ApiError(CODES.unavailable, "JetStream system temporarily unavailable");
  const check = (prefix: string) =>
    checkQuorum({ nc, prefix, timeout: 1000 } as unknown as JetStreamApi, error, error);
  await rejects(check("$JS.API"), /The member own cannot reach any other member/);
  await check("$JS.hub.API");
});
