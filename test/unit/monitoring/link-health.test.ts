import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { linkHealth, type RemoteEntry, type SpoolEntry } from "../../../src/monitoring/index.ts";

const NOW = "2027-01-02T06:00:00Z";

function healthOf(state: "up" | "connecting", spool: Partial<SpoolEntry>, dropped = 0, more = {}) {
  const entry = {
    state,
    ...more,
    changed: "2027-01-02T03:00:00Z",
    out: { dropped },
    spool: { msgs: 100, bytes: 5000, full: false, oldest_age: "3h0m0s", ...spool },
  };
  return linkHealth(entry as RemoteEntry, NOW);
}

test("a link that is down says how old its backlog is, and when discarding begins", () => {
  const { text, spool } = healthOf("connecting", {
    next_discard: { reason: "max_age", in: "21h" },
  });
  equal(
    text,
    "Down for 3 h. Connecting now. The oldest waiting message is 3 h old. Discarding begins in 21 h (max_age)",
  );
  deepEqual([spool?.discardsIn, spool?.oldestAge, spool?.alarm], [75_600_000, 10_800_000, ""]);
});

test("discards during the present outage come first, with their cause", () => {
  const { text } = healthOf("connecting", { discarded: { max_age: 5069 }, last_loss_age: "1h" });
  equal(text.split(". ")[0], "The spool has discarded 5,069 messages (older than max_age)");
});

test("a link that is up has a warning while it loses messages, and reports the loss afterwards", () => {
  const spool = { msgs: 0, discarded: { max_bytes: 7, max_age: 0 }, damaged: 2 };
  const loss = "The spool has lost 9 messages (7 over max_bytes, 2 damaged on disk)";
  const during = healthOf("up", { ...spool, last_loss_age: "5s" });
  deepEqual([during.level, during.text], ["warning", `${loss}. Up for 3 h`]);
  const after = healthOf("up", { ...spool, last_loss_age: "2h" });
  deepEqual([after.level, after.text, after.spool?.lost], ["up", `Up for 3 h. ${loss}`, 9]);
});

test("a link that is up has a warning if its spool is full or will discard within an hour", () => {
  const levelAt = (time: string) =>
    healthOf("up", { next_discard: { reason: "max_bytes", in: time } }).level;
  deepEqual([levelAt("59m"), levelAt("61m")], ["warning", "up"]);
  const full = healthOf("up", { full: true });
  deepEqual([full.level, full.spool?.alarm], ["warning", "The spool is full"]);
});

test("messages that the link dropped outside a spool are reported too", () => {
  equal(healthOf("up", { msgs: 0 }, 1).text, "Up for 3 h. The link has dropped 1 message");
});

test("a suspect link and a spool without acknowledgements have a warning", () => {
  const suspect = healthOf("up", { msgs: 0 }, 0, { suspect_since: "2027-01-02T05:59:48Z" });
  deepEqual(
    [suspect.level, suspect.text],
    ["warning", "Up for 3 h, but suspect for 12 s: the hub does not answer"],
  );
  equal(healthOf("up", { warning: "The spool gets no acknowledgements" }).level, "warning");
});
