/** What the handling of configuration changes needs from its server. */
import type { Link } from "../../core/index.ts";

/** A second connection to one address, with the new configuration. */
export interface Trial {
  /** Set once it has logged in and subscribed to the device's receipts. */
  readonly link: Link | null;
  /** Why the login has failed or the connection has ended, or "". */
  readonly failure: string;
  /** Whether it has received the receipt with this `receiptId`. */
  hasHeard(receipt: string): boolean;
  close(): void;
}

export interface Address {
  /** The URL without credentials. */
  readonly text: string;
  /** The running configuration does not have it. */
  readonly isNew: boolean;
  logIn(): Trial;
}

/** How an attempt ends. `undecided` says nothing about the change, which is tried again. `dropped` are subjects. */
export type Verdict =
  | { readonly kind: "passed"; readonly dropped?: readonly string[] }
  | { readonly kind: "failed" | "undecided"; readonly reason: string };

/** A valid change whose files are written, and which is not in use yet. */
export interface Candidate {
  readonly addresses: readonly Address[];
  /** Whether the proof must wait for programs to connect. `isResumed`: the change arrived before the last start. */
  awaitsPrograms(isResumed: boolean): boolean;
  /** Whether a later request has a valid change that makes this one unnecessary. */
  isReplacedBy(payload: Uint8Array): boolean;
  /** Reloads the server and replaces the file. It calls `done` inside an engine call. */
  commit(done: (verdict: Verdict) => void): void;
}

export interface ConfigHost {
  readonly serial: number;
  /** Identifies a validly signed change. "" for any other payload. */
  digestOf(payload: Uint8Array): string;
  /** Whether the payload is a signed repeat of the running change. */
  isRunning(payload: Uint8Array): boolean;
  /** Throws the reason why the change is refused. */
  prepare(payload: Uint8Array): Candidate;
  /** Removes what a change has written, unless it is committed, and syncs the folder. False if that fails. */
  cleanUp(): boolean;
  /** No further change follows. */
  close(): void;
}
