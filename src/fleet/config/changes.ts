/** Takes a device's `frond.config` requests from its queue in order, and proves, commits and answers each. */
import { messageOf, type Millis, printable, type Timer, utf8Bytes } from "../../core/index.ts";
import { CONFIG_SUBJECT, someSubjects, withoutSeeds } from "../contract/change.ts";
import type { Device, ServerRequests } from "../device/device.ts";
import { resultOf } from "../device/headers.ts";
import type { Command } from "../device/queue.ts";
import type { Candidate, ConfigHost, Verdict } from "./host.ts";
import { Proof } from "./proof.ts";

const POLL_INTERVAL: Millis = 50;
/** Each proof costs a login, so the pause doubles while proofs stay undecided. */
const [MIN_PAUSE, MAX_PAUSE]: readonly [Millis, Millis] = [250, 3_600_000];
/** The status reports a change from its third undecided proof on, because one outage is no problem. */
const REPORTED_PAUSE: Millis = 4 * MIN_PAUSE;
const MAX_REASON = 1000;

/** In `counting`, the attempt is being synced, so that a change that crashes the server is not repeated forever. */
type State =
  | { readonly name: "idle" | "closed" }
  | { readonly name: "counting" | "committing"; readonly command: Command }
  | {
      readonly name: "proving";
      readonly command: Command;
      readonly candidate: Candidate;
      readonly proof: Proof;
      /** The later requests that have been compared with it. */
      readonly compared: Set<Command>;
    };

export class ConfigChanges implements ServerRequests {
  delay = "";
  readonly #device: Device;
  readonly #config: ConfigHost;
  readonly #timer: Timer;
  /** The open requests, each with the digest of its change. */
  readonly #waiting = new Map<Command, string>();
  /** The requests that were in the queue at the start. */
  readonly #resumed: WeakSet<Command>;
  #state: State = { name: "idle" };
  #retry = { at: 0, pause: MIN_PAUSE };

  constructor(device: Device, config: ConfigHost) {
    this.#device = device;
    this.#config = config;
    this.#timer = device.host.port.timer(() => this.check());
    const { queue } = device;
    const isSynced = config.cleanUp();
    for (const command of queue.commands.values()) {
      if (!this.takes(command)) continue;
      // A crash may have come between the commit and the answer, even in the last attempt.
      const begun = queue.attempts.has(command) ? queue.read(command) : null;
      if (begun && isSynced && config.isRunning(begun.payload)) this.#answer(command, null);
      else this.add(command);
    }
    this.#resumed = new WeakSet(this.#waiting.keys());
  }

  /** It does not depend on `fleet.subjects`, which a change can get wrong. */
  takes({ request, subject }: Command): boolean {
    return request !== null && subject.endsWith(`.${CONFIG_SUBJECT}`);
  }

  add(command: Command): void {
    const content = this.#device.queue.read(command);
    this.#waiting.set(command, content === null ? "" : this.#config.digestOf(content.payload));
    this.#checkSoon();
  }

  check(): void {
    const state = this.#state;
    if (state.name === "idle") return this.#beginNext();
    if (state.name !== "proving") return;
    const { command, candidate, proof } = state;
    const verdict = candidate.awaitsPrograms(this.#resumed.has(command))
      ? this.#replacement(state)
      : proof.advance();
    if (verdict === null) return this.#checkSoon();
    proof.close();
    if (verdict.kind !== "passed") return this.#end(command, verdict);
    this.#state = { name: "committing", command };
    candidate.commit((result) => this.#end(command, result));
  }

  /** An orderly stop costs no attempt. A commit continues, and the next start answers it. */
  close(): void {
    const state = this.#state;
    this.#state = { name: "closed" };
    this.#timer.cancel();
    this.#config.close();
    if (state.name !== "counting" && state.name !== "proving") return;
    if (state.name === "proving") state.proof.close();
    this.#config.cleanUp();
    this.#device.queue.countAttempt(state.command, -1, false);
  }

  /** A change that waits for programs must not block its correction on a device that is awake only briefly. */
  #replacement({ command, candidate, compared }: State & { name: "proving" }): Verdict | null {
    const own = this.#waiting.get(command);
    for (const [later, digest] of this.#waiting) {
      if (digest === "" || digest === own || compared.has(later)) continue;
      compared.add(later);
      const { queue } = this.#device;
      const content = queue.commands.has(later.seq) ? queue.read(later) : null;
      if (content !== null && candidate.isReplacedBy(content.payload))
        return { kind: "failed", reason: `the later change ${later.request?.id} replaces it` };
    }
    return null;
  }

  #beginNext(): void {
    const { queue, hub, host } = this.#device;
    for (const command of this.#waiting.keys()) {
      const validity = queue.commands.has(command.seq) ? queue.screen(command) : "removed";
      if (validity === "removed") {
        this.#forget(command);
        continue;
      }
      const isDue = host.now() >= this.#retry.at || this.#blocksAnother(command);
      if (validity !== "valid" || hub === null || queue.error !== "" || !isDue) return;
      this.#state = { name: "counting", command };
      queue.countAttempt(command, 1, false);
      return queue.sync((error) => host.defer(() => this.#prepare(command, error === null)));
    }
  }

  #prepare(command: Command, isCounted: boolean): void {
    if (this.#state.name !== "counting") return;
    const { queue, hub } = this.#device;
    const payload = isCounted ? queue.read(command)?.payload : undefined;
    if (payload === undefined || hub === null) {
      const reason = hub === null ? "the link ended" : "the command queue's disk failed";
      return this.#end(command, { kind: "undecided", reason });
    }
    if (this.#config.isRunning(payload)) return this.#end(command, { kind: "passed" });
    try {
      const candidate = this.#config.prepare(Uint8Array.from(payload));
      const proof = new Proof(this.#device, hub, candidate.addresses);
      this.#state = { name: "proving", command, candidate, proof, compared: new Set() };
      this.#checkSoon();
    } catch (error) {
      this.#end(command, { kind: "failed", reason: messageOf(error) });
    }
  }

  #end(command: Command, verdict: Verdict): void {
    const isSynced = this.#config.cleanUp();
    if (this.#state.name === "closed") return;
    this.#state = { name: "idle" };
    this.#checkSoon();
    if (!this.#device.queue.commands.has(command.seq)) return;
    if (verdict.kind === "undecided") this.#postpone(command, verdict.reason);
    else if (verdict.kind === "failed") this.#answer(command, verdict.reason);
    else if (isSynced) this.#answer(command, null, "dropped" in verdict ? verdict.dropped : []);
    else this.#postpone(command, "the new file is in use but could not be synced");
  }

  /** A copy or an unsigned request is no later change. */
  #blocksAnother(command: Command): boolean {
    const own = this.#waiting.get(command);
    return [...this.#waiting.values()].some((digest) => digest !== "" && digest !== own);
  }

  /** A change whose proof always ends the link must not block its correction. */
  #postpone(command: Command, reason: string): void {
    const [{ queue, host }, { pause }] = [this.#device, this.#retry];
    if (!this.#blocksAnother(command)) queue.countAttempt(command, -1, false);
    else if (queue.attempts.get(command) === command.request?.attempts)
      return this.#answer(command, `${reason} in its last attempt, and a later change is waiting`);
    this.#retry = { at: host.now() + pause, pause: Math.min(2 * pause, MAX_PAUSE) };
    if (pause >= REPORTED_PAUSE) this.delay = reason;
    this.#log("notice", command, `will be tried again, because ${reason}`);
  }

  /** `failure` is null for a change that is in use. */
  #answer(command: Command, failure: string | null, dropped: readonly string[] = []): void {
    const note =
      dropped.length > 0 ? printable(`, and no longer sends ${someSubjects(dropped)}`) : "";
    const isDone = failure === null;
    // A syntax error can quote any local file that the new text includes.
    const text = isDone
      ? `serial ${this.#config.serial} is in use${note}`
      : printable(withoutSeeds(failure).trim().replaceAll("\n", "; ")).slice(0, MAX_REASON);
    const { header } = isDone ? resultOf("done") : resultOf("failed", "change refused");
    const hasNewStatus = isDone || this.delay !== "";
    this.#forget(command);
    // The status comes first, so that the fleet's list is up to date when the office has the answer.
    if (hasNewStatus) this.#device.report();
    this.#device.queue.answer(command.seq, { header, payload: utf8Bytes(text) });
    this.#log(isDone ? "notice" : "warn", command, `${isDone ? "is done" : "has failed"}: ${text}`);
  }

  #forget(command: Command): void {
    this.#waiting.delete(command);
    this.delay = "";
    this.#retry = { at: 0, pause: MIN_PAUSE };
  }

  #log(level: "notice" | "warn", { request }: Command, text: string): void {
    this.#device.host.log(level, `The configuration change ${request?.id} ${text}`);
  }

  #checkSoon(): void {
    this.#timer.set(this.#device.host.now() + POLL_INTERVAL);
  }
}
