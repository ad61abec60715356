/** What the code in this folder needs of a link, and of the `Hub` that owns it. */
import type { Assurance, Latin1, Millis } from "../../core/index.ts";
import type { SpoolRecord } from "../record.ts";
import type { Budget } from "./budget.ts";
import type { MessageForms } from "./message-forms.ts";
import type { Requests } from "./requests.ts";
import type { StoredSubjects } from "./stored-subjects.ts";
import type { StreamApi } from "./stream-api.ts";

/** The other end of a link. It is called the hub, although a hub may also spool towards a leaf. */
export interface Connection {
  /** A nats-server, which does not slow down a leaf link for its subscribers or streams. */
  readonly isNatsServer: boolean;
  readonly hasJetStream: boolean;
  /** It or a server behind it has JetStream. */
  readonly reachesJetStream: boolean;
  /** The link's permissions would hide that a Frond hub has got a leaf node with JetStream. */
  readonly mayHideJetStream: boolean;
  readonly isClustered: boolean;
  /** A Frond site, whose spool takes the messages over. No answer confirms one before it says `safe`. */
  readonly isSite: boolean;
  /** The members of a system request that select the hub's own servers, and none of its leaf nodes. */
  readonly serverFilter: object;
  /** Whether replies can reach the spool's inbox. */
  readonly hasInbox: boolean;
  /** The link's permissions let no answer return except to that inbox, and only from the hub's own streams. */
  readonly isInboxDirect: boolean;
  /** Why they cannot or may not, or "". */
  readonly inboxProblem: string;
  readonly maxPayload: number;
  /** False if the hub takes no headers, or if the remote's filter may change them. */
  readonly keepsHeaders: boolean;
  /** The prefix of the hub's JetStream API with its dot, or "" if the API cannot be used. */
  readonly apiPrefix: string;
  /** The line's round trip, and how long the answer to a small packet may take. */
  readonly roundTrip: Millis;
  readonly answerTime: Millis;
  /** Until this time, the other end counts as having paused the link. */
  readonly heldUpUntil: Millis;
  /** The bytes that the link has written, after compression. */
  readonly bytesWritten: number;
  /** The bytes received so far that may have delayed answers, although a PONG has passed them. */
  readonly bytesAheadOfAnswers: number;
  /** Whether a test may close the link: it has just started, or has carried only the spool's messages. */
  readonly mayClose: boolean;
  /** The subjects that the hub subscribes to. */
  interest(): Iterable<Latin1>;
  mayRequest(subject: string): boolean;
  /** The answers are passed to `Requests.answer` with this ID. */
  request(subject: string, body: string, id: number): void;
  /** Returns a function that tells whether the output so far has this assurance, and asks for the PING. */
  mark(assurance: Assurance): () => boolean;
  /** A message is kept because the link has no inbox. */
  needsInbox(record: SpoolRecord): void;
  /** Returns true only the first time that a problem occurs on the link. */
  isNews(problem: string): boolean;
  log(level: "notice" | "warn" | "error", text: string): void;
}

/** `decided`: more is known about streams. `forgotten`: one is gone. `rules`: the permissions. */
export type Change = "decided" | "forgotten" | "rules";

export interface HubContext {
  readonly link: Connection;
  readonly requests: Requests;
  readonly budget: Budget;
  readonly stored: StoredSubjects;
  /** The spool's subjects. */
  readonly subjects: readonly Latin1[];
  readonly now: Millis;
  readonly api: StreamApi;
  readonly forms: MessageForms;
  /** A subject may have been decided, or the next lookup can start. */
  decided(): void;
}
