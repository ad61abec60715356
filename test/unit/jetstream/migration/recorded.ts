/** What nats-server 2.15.3 wrote and answered. `scripts/generate/migration-fixture.mjs` records it. */
import { deepEqual } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import type { Harness, Loose } from "../harness.ts";
import { repoPath } from "../../../support/root.ts";

const PATH = repoPath("test/unit/jetstream/migration/nats-server.json.gz");

export const RECORDED: { files: Record<string, string>; backup: string; streams: Loose } =
  JSON.parse(gunzipSync(readFileSync(PATH)).toString());

const progress = (consumer: Loose): unknown[] => [
  consumer.name,
  ...["delivered", "ack_floor"].flatMap((key) => [
    consumer[key].consumer_seq,
    consumer[key].stream_seq,
  ]),
  ...["num_ack_pending", "num_redelivered", "num_pending"].map((key) => consumer[key]),
];

/** Checks that a stream has the recorded config, state, messages and consumers. */
export function checkStream(h: Harness, name: string): void {
  const expected = RECORDED.streams[name];
  const { config, state } = h.api(`STREAM.INFO.${name}`);
  deepEqual({ ...config, metadata: null }, { ...expected.config, metadata: null });
  deepEqual({ ...state, consumer_count: 0 }, { ...expected.state, consumer_count: 0 });
  expected.messages.forEach((message: unknown, i: number) => {
    deepEqual(
      h.api(`STREAM.MSG.GET.${name}`, { seq: state.first_seq + i }).message ?? null,
      message,
    );
  });
  deepEqual(
    h.api(`CONSUMER.LIST.${name}`).consumers.map(progress),
    expected.consumers.map(progress),
  );
}
