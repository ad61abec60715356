/** A kernel that is full takes nothing for long while its peer reads on; one that does not read looks the same to it. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { socketPair } from "./wires.ts";
import { slowTest } from "../../support/slow.ts";

const skip = process.platform === "linux" ? false : "only Linux tells";
/** More than kernels take for a peer. */
const MUCH = 64 * 1024 * 1024;
const TIMES = 1;
const LOOKS = 120;

slowTest(
  "a slow reader is distinguished from a stalled one while the kernel's buffer is full",
  { skip },
  async (t) => {
    const slow = await socketPair(t);
    const stuck = await socketPair(t);
    slow.client.handler = {
      data: () => slow.client.pause(),
      drained: () => {},
      closed: () => {},
    };
    for (const { server } of [slow, stuck]) {
      server.resume();
      assert.ok(server.write(new Uint8Array(MUCH)) > 0);
    }
    const readings = ({ server }: typeof slow): number => server.progress - server.taken;
    for (let looks = 0; readings(slow) < TIMES; looks++) {
      assert.ok(looks < LOOKS, "it was not seen to read");
      slow.client.resume();
      await sleep(700);
    }
    assert.ok(slow.server.queued > 0);
    assert.equal(readings(stuck), 0);
  },
);
