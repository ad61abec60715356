import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type LinkzReport,
  type RemoteEntry,
  type RemoteView,
  linkHealth,
  roughDuration,
  shortCause,
} from "../../../src/monitoring/index.ts";
import { Fixture, remote, START } from "./fixtures.ts";

function statusOf(fields: Partial<RemoteView>) {
  const f = new Fixture();
  f.remotes = [remote(fields)];
  const report = f.get("/linkz") as unknown as LinkzReport;
  const { level, text } = linkHealth(report.remotes[0] as RemoteEntry, report.now);
  return { level, text };
}

test("a remote that is down says for how long, why, and when it tries again", () => {
  const down = {
    changed: START - 200_000,
    since: START - 1000,
    lastError:
      "tls: failed to verify certificate: x509: certificate has expired or is not yet valid",
    nextRetry: START + 11_400,
  };
  assert.deepEqual(statusOf(down), {
    level: "down",
    text: "Down for 3 min: the hub's certificate expired. Next attempt in 12 s",
  });
  assert.equal(
    statusOf({ ...down, state: "handshake", nextRetry: null }).text,
    "Down for 3 min: the hub's certificate expired. Connecting now",
  );
  assert.equal(statusOf({ state: "connecting" }).text, "Down for 0 s. Connecting now");
});

test("an old error does not mark a remote that is up or disabled", () => {
  const old = { changed: START - 7_200_000, lastError: "EOF", lastErrorAt: START - 7_201_000 };
  assert.deepEqual(statusOf({ ...old, state: "up" }), { level: "up", text: "Up for 2 h" });
  assert.deepEqual(statusOf({ ...old, state: "disabled" }), {
    level: "off",
    text: "Disabled for 2 h",
  });
});

test("a remote that was replaced within the last minute has a warning while it is up", () => {
  const replaced = { state: "up", lastError: "Duplicate Remote LeafNode Connection" } as const;
  assert.deepEqual(statusOf({ ...replaced, lastErrorAt: START - 1000 }), {
    level: "warning",
    text: "Up for 0 s, but another server uses the same server_name",
  });
  assert.equal(statusOf({ ...replaced, lastErrorAt: START - 61_000 }).level, "up");
});

test("known errors are shortened, and others are kept", () => {
  assert.equal(shortCause("dial tcp h:1: connect: connection refused"), "connection refused");
  assert.equal(shortCause("Authorization Violation"), "the hub rejected the credentials");
  assert.equal(
    shortCause("Stale Connection", "the other server"),
    "the other server stopped answering",
  );
  assert.equal(shortCause("Something new"), "Something new");
  assert.deepEqual([-5, 59_999, 60_000, 172_800_000].map(roughDuration), [
    "0 s",
    "59 s",
    "1 min",
    "2 d",
  ]);
});
