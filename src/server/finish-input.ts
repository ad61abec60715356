/** The first step of a shutdown: processes the input that has been read, and reports what remains. */
import { type BaseEngine, latin1 } from "../core/index.ts";

/**
 * Limits how long waiting input delays a shutdown, to about 20 s of work. It counts slices instead
 * of time, so that an overloaded machine processes as much as an idle one.
 */
const MAX_TURNS = 4000;
const LINE_FEED = 10;
const MESSAGE_LINE = /^(?:H?PUB|[HLR]MSG)\s.*\s(\d+)\s*$/i;
/** No control line of a message is longer under the default limits. */
const MAX_LINE = 4096;

/** Processes the input that waits for its turn. */
export function processWaitingInput(engine: BaseEngine, now: () => number): void {
  const { deferredInput } = engine.scheduler;
  for (let turn = 0; turn < MAX_TURNS && !engine.isGuarded && !deferredInput.isEmpty; turn++)
    engine.advance(now());
}

/** Makes the engine ignore all later input. */
export function finishInput(engine: BaseEngine): void {
  engine.stopInput();
  for (const [link, input] of engine.scheduler.deferredInput.waiting) {
    if (input.length === 0) continue;
    const messages = link.codec === null ? `, with ${countMessages(input)} messages` : "";
    engine.log(
      "warn",
      link,
      `Shutdown drops ${input.length} bytes of unprocessed input${messages}`,
    );
  }
}

function countMessages(input: Uint8Array): number {
  let count = 0;
  for (let start = 0, end; (end = input.indexOf(LINE_FEED, start)) >= 0;) {
    const size = MESSAGE_LINE.exec(latin1(input, start, Math.min(end, start + MAX_LINE)))?.[1];
    if (size !== undefined) count++;
    start = end + 1 + Number(size ?? 0);
  }
  return count;
}
