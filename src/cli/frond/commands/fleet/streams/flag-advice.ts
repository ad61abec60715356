/** Adds advice about a command's own flags to a hub's refusal. The manager's advice names none, because it serves all commands. */
import { ApiError, CODES } from "../../../../../office/manager/api.ts";

type Advice = ReadonlyMap<number, string>;

const FEWER_REPLICAS = "give a lower --replicas";

export const OF_INIT: Advice = new Map([
  [CODES.noStorage, "give a lower --max-bytes or --replicas"],
  [CODES.maxBytesTooLarge, "give a lower --max-bytes"],
  [CODES.subjectsOverlap, "choose others with --subjects"],
  [CODES.noPeers, FEWER_REPLICAS],
]);

export const OF_ADD: Advice = new Map([[CODES.noPeers, FEWER_REPLICAS]]);

/** For `catch`. The error's message ends with the manager's advice, which this continues. */
export const advising =
  (advice: Advice) =>
  (error: unknown): never => {
    let cause = error;
    while (cause instanceof Error && !(cause instanceof ApiError)) cause = cause.cause;
    const text = cause instanceof ApiError ? advice.get(cause.apiCode) : undefined;
    if (error instanceof Error && text !== undefined) error.message += `, or ${text}`;
    throw error;
  };
