/**
 * Decides what follows if an origin is no longer the stream that was copied, because it was restored or
 * recreated. Its identity only raises a doubt: `history.ts` decides by the times of its messages.
 *
 * - A source goes back, and copies every message unless it can prove that it has copied it before.
 * - A mirror cannot store two messages with one sequence. It keeps its own, and stops until the origin has
 *   the newest of them again. If the origin is only behind, it may still be catching up with another stream.
 */
import { type ApiError, apiError } from "../base/errors.ts";
import type { MessageView } from "../store/index.ts";
import { type Check, checkOrigin } from "./check.ts";
import type { Stamp, Verdict } from "./history.ts";
import type { Origin } from "./origin.ts";
import { OwnCopies } from "./own-copies.ts";
import { judge, type Position, returnTo } from "./position.ts";
import { labelOf, type SourcingTarget } from "./target.ts";

/** Permissions may allow only the follower's own consumer. After this many failures it goes on unchecked. */
const MAX_FAILED_CHECKS = 3;
const CAUSES = {
  forked: "has other messages at the mirror's sequences",
  behind: "ends before the mirror's last message",
};

/** `unproven`: it may be a repeat, but its copy is gone. `unsearched`: ask again after `OwnCopies.search`. */
export type DeliveryVerdict = "copied" | "new" | "unproven" | "unsearched";

export class Continuity {
  readonly copies: OwnCopies;
  readonly #target: SourcingTarget;
  readonly #origin: Origin;
  readonly #position: Position;
  #failedChecks = 0;
  #hasWarnedOfRepeats = false;

  constructor(target: SourcingTarget, origin: Origin, position: Position) {
    this.#target = target;
    this.#origin = origin;
    this.#position = position;
    this.copies = new OwnCopies(target.store, origin);
    if (position.divergence !== "") target.setDiverged(true);
  }

  /** Null unless this is a mirror that has diverged. */
  get error(): ApiError | null {
    const { divergence } = this.#position;
    if (divergence === "") return null;
    const cause = `the origin ${CAUSES[divergence]}, so it was recreated or restored`;
    const remedy = "save the messages that you need, then delete the mirror and create it again";
    return apiError("sourceConsumerSetupFailed", `the mirror has diverged: ${cause}; ${remedy}`);
  }

  get needsCheck(): boolean {
    const { seq, history, consumerKind } = this.#position;
    if (consumerKind !== "ephemeral" || this.#failedChecks >= MAX_FAILED_CHECKS) return false;
    const { newest, isDoubted } = history;
    // A source that has gone back judges the deliveries themselves.
    if (newest !== null) return isDoubted || seq >= newest.seq;
    return isDoubted && this.#isMirror && seq >= (this.#origin.config.opt_start_seq || 1);
  }

  /** Returns whether the follower may go on. */
  *check(): Check<boolean> {
    const position = this.#position;
    const { history, seq } = position;
    const needsProof = this.#isMirror ? position.divergence === "forked" : history.isDoubted;
    const goal = needsProof ? "proof" : this.#isMirror ? "kind" : "sharedSeq";
    const finding = yield* checkOrigin({
      history,
      seq,
      goal,
      times: position.times,
      judge: (message) => this.#judge(message),
    });
    this.#failedChecks = 0;
    if (this.#isMirror) {
      if ("sharedSeq" in finding) this.#setDivergence(finding.kind);
      else if (finding.kind === "same" || position.divergence === "behind") this.#setDivergence("");
      history.isDoubted &&= position.divergence !== "";
    } else if (history.isDoubted && finding.kind === "same") {
      history.isDoubted = false;
      returnTo(this.#target.store, position, history.newest?.seq ?? 0);
    } else if ("sharedSeq" in finding) {
      returnTo(this.#target.store, position, finding.sharedSeq);
    }
    return position.divergence === "";
  }

  checkFailed(): void {
    if (++this.#failedChecks >= MAX_FAILED_CHECKS) this.skipCheck();
  }

  /** The follower goes on unchecked until its next request for a consumer has succeeded. */
  skipCheck(): void {
    this.#failedChecks = MAX_FAILED_CHECKS;
    this.#warn(
      "cannot check whether the origin was restored, because it refuses or ignores a further consumer",
    );
  }

  /** The origin has set up a consumer. Returns whether the follower may use it. */
  resume(): boolean {
    const position = this.#position;
    this.#failedChecks = 0;
    if (position.divergence === "behind") this.#setDivergence("");
    if (this.#isMirror && position.divergence === "") position.history.isDoubted = false;
    return position.divergence === "";
  }

  /** The origin has a new identity. */
  doubt(): void {
    const position = this.#position;
    position.history.isDoubted = true;
    position.identity = position.consumerKind = "";
    if (this.#isMirror) return;
    const origin = `JetStream source stream ${JSON.stringify(this.#origin.config.name)}`;
    const line = `${origin} for stream ${labelOf(this.#target)} was recreated, resetting source state`;
    this.#target.host.log("warn", line);
    position.since = "";
    returnTo(this.#target.store, position, 0);
  }

  /** Judges a delivery whose sequence the follower has passed. `read` gives its message. */
  judgeDelivery(stamp: Stamp, read: () => MessageView): DeliveryVerdict {
    const { history, times } = this.#position;
    if (this.#judge(stamp) !== "copied") return "new";
    let isSame = this.#isMirror || history.isEnd(stamp) || times.matches(stamp);
    if (isSame === null && !this.copies.covers(stamp.seq)) return "unsearched";
    isSame ??= this.copies.compare(read());
    if (isSame === true) history.isDoubted = false;
    if (isSame !== null) return isSame ? "copied" : "new";
    if (!this.#hasWarnedOfRepeats)
      this.#warn(
        `the origin has gone back to sequence ${stamp.seq}, whose copy is gone; messages may repeat`,
      );
    this.#hasWarnedOfRepeats = true;
    return "unproven";
  }

  /** The origin delivers a new message at an old sequence. Returns whether the follower may store it. */
  forked(seq: number): boolean {
    const { history } = this.#position;
    if (this.#isMirror) this.#setDivergence("forked");
    else {
      if (!history.isDoubted)
        this.#warn(
          `the origin was restored or recreated; copying its new messages from sequence ${seq}`,
        );
      history.cutAfter(seq - 1);
      returnTo(this.#target.store, this.#position, seq - 1);
    }
    return !this.#isMirror;
  }

  get #isMirror(): boolean {
    return this.#origin.kind === "mirror";
  }

  #judge(message: Stamp): Verdict {
    return judge(this.#target.store, this.#origin, this.#position, message);
  }

  #setDivergence(divergence: Position["divergence"]): void {
    if (divergence === this.#position.divergence) return;
    this.#position.divergence = divergence;
    this.#target.setDiverged(divergence !== "");
    this.#warn(this.error?.message ?? "the origin matches the mirror again");
  }

  #warn(text: string): void {
    const { kind, config } = this.#origin;
    this.#target.host.log(
      "warn",
      `JetStream ${kind} "${config.name}" of ${labelOf(this.#target)}: ${text}`,
    );
  }
}
