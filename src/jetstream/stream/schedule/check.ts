/** Checks the headers of a message that sets a schedule. */
import {
  appendHeader,
  collide,
  getHeader,
  isValidLiteral,
  type Latin1,
  utf8ToLatin1,
} from "../../../core/index.ts";
import { ApiError, apiError } from "../../base/errors.ts";
import type { StreamContext } from "../context.ts";
import { headerText, parseTtl, type Publication, TTL_INVALID } from "../publish/publication.ts";
import { readSchedule } from "./pattern.ts";

/** A valid schedule also gets `Nats-Rollup: sub`, so that it replaces the one before. */
export function checkScheduleHeaders(
  { config, host, bus, options }: StreamContext,
  pub: Publication,
): ApiError | null {
  if (!config.allow_msg_schedules) return apiError("messageSchedulesDisabled");
  const limit = options.bounds.schedulePattern;
  if (pub.headers.schedule.length > limit) {
    bus.reportLimit("schedule_pattern");
    return apiError("messageSchedulesPatternInvalid").because(
      `longer than ${limit} bytes (bounds.schedule_pattern)`,
    );
  }
  const header = headerText(pub.view);
  const schedule = readSchedule(header);
  if (schedule instanceof ApiError) return schedule;
  if (schedule.after(host.date()) === null) return apiError("messageSchedulesPatternInvalid");

  const value = (name: string): Latin1 => getHeader(header, `Nats-Schedule-${name}`) ?? "";
  const [ttl, rollup, target, source] = [
    value("TTL"),
    value("Rollup"),
    value("Target"),
    value("Source"),
  ];
  const subject = pub.view.subject();
  const isInStream = (other: Latin1): boolean =>
    config.subjects.some((own) => collide(utf8ToLatin1(own), other));
  if (parseTtl(ttl) === TTL_INVALID) return apiError("messageSchedulesTTLInvalid");
  if (rollup !== "" && rollup !== "sub") return apiError("messageSchedulesRollupInvalid");
  if (ttl !== "" && !config.allow_msg_ttl) return apiError("messageTTLDisabled");
  if (!isValidLiteral(target) || target === subject)
    return apiError("messageSchedulesTargetInvalid");
  if (source !== "" && (!isValidLiteral(source) || source === target || source === subject)) {
    return apiError("messageSchedulesSourceInvalid");
  }
  if (!isInStream(target)) return apiError("messageSchedulesTargetInvalid");
  if (source !== "" && !isInStream(source)) return apiError("messageSchedulesSourceInvalid");

  if (pub.headers.rollup === "")
    pub.editHeader((block) => appendHeader(block, "Nats-Rollup", "sub"));
  return pub.headers.rollup.toLowerCase() === "sub"
    ? null
    : apiError("messageSchedulesRollupInvalid");
}

/**
 * A schedule writes to its target and reads its source for the publisher, and a cancellation purges
 * the schedule's subject. Call this on arrival, because another client may commit a batch.
 */
export function checkSchedulePermissions(stream: StreamContext, pub: Publication): ApiError | null {
  const { schedule, scheduler } = pub.headers;
  if ((schedule === "" && scheduler === "") || !stream.config.allow_msg_schedules) return null;
  const header = headerText(pub.view);
  const isDenied = (action: "publish" | "subscribe", name: string): boolean => {
    const subject = getHeader(header, name) ?? "";
    return isValidLiteral(subject) && !stream.bus.senderMay(action, subject);
  };
  if (isDenied("publish", "Nats-Schedule-Target")) return apiError("messageSchedulesTargetInvalid");
  if (isDenied("subscribe", "Nats-Schedule-Source"))
    return apiError("messageSchedulesSourceInvalid");
  return isDenied("publish", "Nats-Scheduler")
    ? apiError("messageSchedulesSchedulerInvalid")
    : null;
}
