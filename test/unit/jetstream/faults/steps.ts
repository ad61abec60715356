/** Steps that the tests of bad disks and clocks share. */
import { equal } from "node:assert/strict";
import { Harness, type Headers, type Loose, type Received, SECOND } from "../harness.ts";

/** The stream `S` with messages on `s.0` to `s.9` in turn. */
export function filled(config: Loose, count: number, size = 0, headers: Headers = {}): Harness {
  const h = new Harness();
  h.addStream(config);
  for (let i = 1; i <= count; i++) {
    h.send(`s.${i % 10}`, `<${i}>`.padEnd(size), headers);
    if (i % 100 === 0) h.advance();
  }
  h.advance();
  return h;
}

export function addConsumer(h: Harness, config: Loose = {}): void {
  const full = { durable_name: "C", ack_policy: "explicit", ack_wait: 10 * SECOND, ...config };
  equal(h.api("CONSUMER.CREATE.S.C", { stream_name: "S", config: full }).error, undefined);
}

/** The messages that the consumer `C` has now. */
export function fetch(h: Harness, batch = 1000): Received[] {
  const received = h.subscribe("fetched");
  h.advance();
  h.send("$JS.API.CONSUMER.MSG.NEXT.S.C", JSON.stringify({ batch, no_wait: true }), "", "fetched");
  h.advance(200);
  received.close();
  return received.filter(({ status }) => status === "");
}

/** Leaves `free` bytes on the disk, right after a stream has found room for its next messages. */
export function fillAfterCheck({ disk }: Harness, free: number): void {
  const write = disk.write.bind(disk);
  disk.write = (...args) => {
    if (args[0].endsWith(".log")) {
      disk.write = write;
      disk.capacity = disk.usedBytes + free;
    }
    write(...args);
  };
}

export const seqOf = ({ reply }: Received): number => Number(reply.split(".")[5]);
