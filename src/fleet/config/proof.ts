/**
 * Proves that a new configuration reaches the same hub, account and device as the running one: a second
 * connection must hear the receipt of a status that the old link has sent.
 */
import { type LeafState, type Link, type Millis, utf8ToLatin1 } from "../../core/index.ts";
import { failuresText } from "../contract/failures.ts";
import { inboxPrefix, resultSubject } from "../contract/names.ts";
import type { Device } from "../device/device.ts";
import type { HubLink } from "../device/hub-link.ts";
import { hasConsumer, missingPermissions } from "../device/link-checks.ts";
import type { Address, Trial, Verdict } from "./host.ts";

const TRIES = 2;
const RETRY_PAUSE: Millis = 1000;
/** The remote's own timeouts usually end a login first, but the new ones may be of any length. */
const LOGIN_TIMEOUT: Millis = 120_000;
/** Added to the time in which the old link's hub usually answers. */
const RECEIPT_TIMEOUT: Millis = 30_000;
/** A cluster needs time to spread the subscription, so a status is repeated after these parts of that time. */
const LISTENING_TIMES = [0.1, 0.3, 0.6];

/**
 * - `pausing`: the next login has not begun.
 * - `loggingIn`, `findingConsumer`: the second connection waits for its hub.
 * - `reporting`: the old link waits for a receipt. `listening`: the second connection waits for the same.
 * - `confirming`: a try has failed, which counts only if the old link still gets a receipt.
 */
type Step =
  | { readonly name: "pausing" }
  | { readonly name: "confirming"; readonly reason: string }
  | { readonly name: TrialStep; readonly trial: Trial };
type TrialStep = "loggingIn" | "findingConsumer" | "reporting" | "listening";

const NO_RECEIPT: Verdict = { kind: "undecided", reason: "the hub sent no receipt for a status" };
const NO_INBOX: Verdict = { kind: "undecided", reason: "the login may not receive receipts" };

export class Proof {
  readonly #device: Device;
  readonly #hub: HubLink;
  /** One login of each list must pass. The first of the first list is the current one. */
  readonly #lists: Address[][];
  #step: Step = { name: "pausing" };
  #deadline: Millis = 0;
  /** The old link's last receipt before the last status. */
  #earlierReceipt = "";
  /** The old link's receipts during the current login. */
  #receipts: string[] = [];
  /** The last failure at each address of the current list. */
  readonly #failures = new Map<string, string>();

  constructor(device: Device, hub: HubLink, addresses: readonly Address[]) {
    this.#device = device;
    this.#hub = hub;
    const added = addresses.filter(({ isNew }) => isNew).map((address) => [address]);
    this.#lists = (added.length > 0 ? added : [addresses]).map((list) =>
      Array.from({ length: TRIES }, () => list).flat(),
    );
  }

  /** Call it often until it returns a verdict, and then call `close`. */
  advance(): Verdict | null {
    const [step, [list = []]] = [this.#step, this.#lists];
    const [address] = list;
    if (address === undefined) return { kind: "passed" };
    if (this.#device.hub !== this.#hub) return { kind: "undecided", reason: "the link ended" };
    if (!this.#hub.hasInbox) return NO_INBOX;
    const isLate = this.#device.host.now() >= this.#deadline;
    const needsReceipt = step.name === "reporting" || step.name === "confirming";
    if (needsReceipt && this.#hub.lastReceipt === this.#earlierReceipt)
      return isLate ? NO_RECEIPT : null;
    if (step.name === "confirming") {
      this.#failures.set(address.text, step.reason);
      if (list.length === 1) return { kind: "failed", reason: failuresText(this.#failures) };
      list.shift();
      this.#enter({ name: "pausing" }, RETRY_PAUSE);
    } else if (step.name !== "pausing") this.#advanceTrial(step.name, step.trial, isLate);
    else if (isLate) this.#enter({ name: "loggingIn", trial: address.logIn() }, LOGIN_TIMEOUT);
    return null;
  }

  close(): void {
    if ("trial" in this.#step) this.#step.trial.close();
    this.#receipts = [];
  }

  #advanceTrial(step: TrialStep, trial: Trial, isLate: boolean): void {
    const [{ link, failure }, hub, receipts] = [trial, this.#hub, this.#receipts];
    if (failure !== "") return this.#fail(failure);
    if (link === null) return isLate ? this.#fail("the login timed out") : undefined;
    const answerTime = hub.answerTime + 4 * (link.paced?.line.answerTime ?? 0);
    const missing = deniedActions(link.leaf as LeafState, this.#device.host.name);
    if (missing.length > 0) return this.#fail(`the device may not ${missing.join(", or ")}`);
    switch (step) {
      case "loggingIn":
        return this.#enter({ name: "findingConsumer", trial }, answerTime);
      case "findingConsumer":
        // An outage of the consumer's cluster member hides it from both connections.
        if (this.#showsConsumer(link) || !this.#showsConsumer(hub.link))
          this.#report({ name: "reporting", trial });
        else if (isLate) this.#fail("the hub shows no consumer for this device");
        return;
      case "reporting": {
        const part = LISTENING_TIMES[receipts.length] ?? 1;
        receipts.push(hub.lastReceipt);
        return this.#enter({ name: "listening", trial }, part * answerTime);
      }
      case "listening":
        if (receipts.some((receipt) => trial.hasHeard(receipt))) return this.#pass();
        if (!isLate) return;
        if (receipts.length < LISTENING_TIMES.length) this.#report({ name: "reporting", trial });
        else
          this.#fail("the device's status is not visible there, so it is another hub or account");
    }
  }

  #showsConsumer(link: Link): boolean {
    const { host, queue } = this.#device;
    return hasConsumer(link, host.name, queue.state.stream || undefined);
  }

  #pass(): void {
    this.close();
    this.#lists.shift();
    this.#failures.clear();
    this.#enter({ name: "pausing" }, 0);
  }

  #fail(reason: string): void {
    this.close();
    this.#report({ name: "confirming", reason });
  }

  #report(step: Step): void {
    this.#earlierReceipt = this.#hub.lastReceipt;
    this.#device.report();
    this.#enter(step, RECEIPT_TIMEOUT + this.#hub.answerTime);
  }

  #enter(step: Step, time: Millis): void {
    this.#step = step;
    this.#deadline = this.#device.host.now() + time;
  }
}

/** The next change needs results and receipts too, which a fleet with only plain commands can do without. */
function deniedActions(leaf: LeafState, name: string): string[] {
  const denied = missingPermissions(leaf, name);
  if (leaf.sendFilter?.allows(utf8ToLatin1(resultSubject(name, "id"))) === false)
    denied.push(`publish to ${resultSubject(name, ">")}`);
  if (leaf.receiveFilter?.allows(utf8ToLatin1(`${inboxPrefix(name)}0`)) === false)
    denied.push(`subscribe to ${inboxPrefix(name)}*`);
  return denied;
}
