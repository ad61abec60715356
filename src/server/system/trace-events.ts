/** Publishes a message trace as JSON to the destination that the message or its account names. */
import {
  gather,
  latin1ToUtf8,
  rfc3339,
  utf8ToLatin1,
  type MessageTrace,
  type TraceStep,
  type Task,
} from "../../core/index.ts";
import type { TracedLink } from "../../core/model/message-trace.ts";
import { omit, sortedObject, type Json, type JsonObject } from "../../monitoring/index.ts";
import type { SystemBus } from "./bus.ts";

const ACCEPT_ENCODING = "Accept-Encoding";

export function publishTrace(bus: SystemBus, trace: MessageTrace): void {
  const { destination, headers } = trace.request;
  const accepted = headers.get(utf8ToLatin1(ACCEPT_ENCODING))?.[0] ?? "";
  const waits = { accepted, bytes: trace.bytes };
  bus.publishEncoded(trace, destination, waits, () => traceJson(bus, trace));
}

function* traceJson(bus: SystemBus, trace: MessageTrace): Task<JsonObject> {
  const { headers, size, at } = trace.request;
  const header = [...headers].map(
    ([name, values]) => [latin1ToUtf8(name), values.map(latin1ToUtf8)] as const,
  );
  const ts = rfc3339(bus.engine.world.date(at));
  return {
    server: bus.info(),
    request: { header: omit(sortedObject<Json>(header)), msgsize: omit(size) },
    hops: omit(trace.hops),
    events: yield* gather(trace.steps, (step) => stepJson(step, ts)),
  };
}

function stepJson(step: TraceStep, ts: string): JsonObject {
  const { type } = step;
  switch (step.type) {
    case "in":
      return {
        type,
        ts,
        ...connectionJson(step.link),
        acc: step.account,
        subj: latin1ToUtf8(step.subject),
        error: omit(step.error),
      };
    case "sm":
      return { type, ts, to: latin1ToUtf8(step.to) };
    case "se":
      return { type, ts, acc: step.account, to: latin1ToUtf8(step.to) };
    case "si": {
      const from = latin1ToUtf8(step.from);
      const to = latin1ToUtf8(step.to);
      return { type, ts, acc: step.account, from, to };
    }
    case "js": {
      const subject = latin1ToUtf8(step.subject);
      const nointerest = omit(step.hasNoInterest);
      return { type, ts, stream: step.stream, subject, nointerest, error: omit(step.error) };
    }
    case "eg":
      return { type, ts, ...connectionJson(step.link), ...receiverJson(step) };
    default:
      return step satisfies never;
  }
}

function receiverJson(step: TraceStep & { readonly type: "eg" }): JsonObject {
  return {
    hop: omit(step.hop),
    acc: omit(step.account),
    // These two fields are set only for clients.
    sub: omit(latin1ToUtf8(step.subject)),
    queue: omit(latin1ToUtf8(step.queue)),
    error: omit(step.error),
  };
}

function connectionJson(link: TracedLink): JsonObject {
  return {
    kind: link.kind.id,
    cid: link.id,
    name: omit(link.name),
  };
}
