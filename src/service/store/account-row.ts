/**
 * The stored facts about an account, and the journal records that change them. A record holds the
 * whole resulting row, so replaying a journal twice is harmless.
 */
import { readStruct, string, struct, uint } from "../../core/bytes/json-struct.ts";

/** A plan that was chosen and waits for the address to be verified. */
interface PendingPlan {
  readonly plan: string;
  readonly email: string;
  /** SHA-256 of the secret in the mail. The secret itself is not stored. */
  readonly token: string;
  /** Unix seconds. */
  readonly expires: number;
}

const STATES = ["active", "suspended", "deleted"] as const;

export interface AccountRow {
  readonly account: string;
  readonly name: string;
  readonly plan: string;
  /** The verified address; "" if there is none. */
  readonly email: string;
  /** `iat` of the last self-signed token that was taken: older ones are replays. */
  readonly postedAt: number;
  /** `iat` of our first token with the claims that were posted last. */
  readonly takenAt: number;
  /** `iat` of the token that is served, or the date of the deletion. It never goes back. */
  readonly signedAt: number;
  /** A hash of the signing key and limits of the served token. A mismatch means: sign it again. */
  readonly mark: string;
  readonly state: (typeof STATES)[number];
  /** `2026-12`: closed until that month ends, because its data is used up. */
  readonly blocked: string;
  readonly pending: PendingPlan | null;
  /** SHA-256 of the secret in the mail that confirmed the last choice of a plan, if one did. */
  readonly confirmed?: string | undefined;
  /** Why the operator suspended the account; absent or "" if no reason was given. */
  readonly reason?: string;
  /** The account's own key if that is an ML-DSA key. It is needed even when the token is lost. */
  readonly publicKey?: string | undefined;
}

/** The state to display. `blocked` is an active account whose monthly data is used up. */
export function shownState({ state, blocked }: Pick<AccountRow, "state" | "blocked">): string {
  return state === "active" && blocked !== "" ? "blocked" : state;
}

/** What happened to an account that is not active, with the operator's reason. */
export function stoppedText({ state, reason = "" }: AccountRow): string {
  return `the account was ${state} by the operator of this service${reason && `: ${reason}`}`;
}

/** Why servers refuse the account's connections; null if they do not. */
export function closedReason(row: AccountRow): string | null {
  if (row.state !== "active") return stoppedText(row);
  if (row.blocked === "") return null;
  return `the account has used its data for ${row.blocked}, and is closed until the month ends`;
}

const SAVED = struct("account", {
  account: string,
  name: string,
  plan: string,
  email: string,
  postedAt: uint,
  takenAt: uint,
  signedAt: uint,
  state: string,
  blocked: string,
  reason: string,
  publicKey: string,
});

/** Reads a row of a backup, without a pending plan. Returns an error text if it is invalid. */
export function readSavedRow(json: string): AccountRow | string {
  const read = readStruct(json, SAVED);
  if (!read.ok) return read.error;
  const { account = "", name = "", plan = "", email = "", blocked = "", ...row } = read.value;
  const { postedAt = 0, takenAt = 0, signedAt = 0 } = row;
  const state = STATES.find((each) => each === row.state) ?? "suspended";
  const times = { postedAt, takenAt, signedAt };
  const status = { state, blocked, pending: null, ...(row.reason ? { reason: row.reason } : {}) };
  return {
    account,
    name,
    plan,
    email,
    ...times,
    mark: "",
    ...status,
    ...(row.publicKey && { publicKey: row.publicKey }),
  };
}

/** The reason for a change, as recorded in the journal. */
export type Change =
  | "push"
  | "adopt"
  | "plan asked"
  | "plan"
  | "sign"
  | "block"
  | "unblock"
  | "suspend"
  | "resume"
  | "delete"
  | "restore";

export interface JournalRecord {
  /** Unix milliseconds. */
  readonly at: number;
  /** The key that signed or authorized the change, or `service` or `operator`. */
  readonly by: string;
  readonly what: Change;
  readonly row: AccountRow;
  /** The new token; absent if it is unchanged. */
  readonly jwt?: string;
}
