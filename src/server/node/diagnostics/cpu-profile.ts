/** Records a CPU profile of this thread with V8's profiler, for `nats server request profile cpu`. */
import { Session } from "node:inspector/promises";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import type { Millis } from "../../../core/index.ts";
import { Timer } from "../../timer.ts";
import { encodePprof } from "./pprof.ts";

/** 100 samples per second, as in Go. */
const SAMPLE_MICROS = 10_000;

/** The servers of one thread share its profiler. */
let isRecording = false;

/** Resolves with a gzipped pprof file. The session is in-process, and opens no port. */
export async function profileCpu(duration: Millis): Promise<Uint8Array> {
  if (isRecording) throw new Error("cpu profiling already in use");
  const session = new Session();
  session.connect();
  isRecording = true;
  try {
    await session.post("Profiler.enable");
    await session.post("Profiler.setSamplingInterval", { interval: SAMPLE_MICROS });
    await session.post("Profiler.start");
    await new Promise<void>((resolve) => new Timer(resolve, { unref: true }).after(duration));
    const { profile } = await session.post("Profiler.stop");
    return await promisify(gzip)(encodePprof(profile, SAMPLE_MICROS));
  } finally {
    isRecording = false;
    session.disconnect();
  }
}
