/**
 * Polls the servers for usage, stores it, and warns or closes accounts that near their monthly
 * limit.
 */
import { decimalBytes, messageOf, type Millis } from "../../core/index.ts";
import type { AccountRow } from "../store/account-row.ts";
import type { ServiceAccounts } from "../accounts.ts";
import type { ServiceLog } from "../store/account-store.ts";
import type { ServerStats } from "../hub/hub-link.ts";
import { monthlyData } from "./plan.ts";
import type { Mail } from "./mail.ts";
import { harmlessName } from "./mail-address.ts";
import { monthOf, Usage, type UsageNow, type UsageState } from "./usage.ts";

export interface MeterDeps {
  readonly registry: ServiceAccounts;
  readonly log: ServiceLog;
  now(): Millis;
  write(state: UsageState): Promise<void>;
  stats(): Promise<readonly ServerStats[]>;
  send(mail: Mail): Promise<void>;
  /** Publishes an event in the system account. */
  announce(account: string, body: object): void;
}

const EVERY: Millis = 4000;
const WARN_AT = 80;
/** The pause before a failed mail is tried again doubles up to this many rounds: an hour. */
const MAX_RETRY_ROUNDS = 3_600_000 / EVERY;

export class UsageMeter {
  readonly #deps: MeterDeps;
  readonly #usage: Usage;
  #timer: NodeJS.Timeout | null = null;
  #polling: Promise<void> | null = null;
  /** The month of the last check of the accounts. */
  #checkedMonth = "";
  #round = 0;
  /** By account: the round of the next attempt to mail it, and the pause before that round. */
  readonly #retries = new Map<string, { readonly at: number; readonly pause: number }>();

  constructor(usage: Usage, deps: MeterDeps) {
    this.#deps = deps;
    this.#usage = usage;
  }

  of(account: string): UsageNow {
    return this.#usage.of(account, this.#deps.now());
  }

  start(): void {
    this.#timer = setTimeout(() => {
      void this.poll().then(() => this.#timer !== null && this.start());
    }, EVERY);
  }

  /** Polls once more, because the totals of a hub in this process end with it. */
  async stop(): Promise<void> {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    await this.poll();
  }

  async poll(): Promise<void> {
    this.#polling ??= this.#poll()
      .catch((error: unknown) => {
        const reason = messageOf(error);
        this.#deps.log("warn", `Usage could not be read or written: ${reason}`);
      })
      .finally(() => {
        this.#polling = null;
      });
    await this.#polling;
  }

  async #poll(): Promise<void> {
    const changed = this.#usage.take(await this.#deps.stats(), this.#deps.now());
    const acted = await this.#checkAll();
    if (changed || acted) await this.#deps.write(this.#usage.state());
    if (await this.#sendWarnings()) await this.#deps.write(this.#usage.state());
  }

  async #checkAll(): Promise<boolean> {
    const month = monthOf(this.#deps.now());
    const { registry } = this.#deps;
    // In a new month, accounts that were closed have no usage yet, and must be opened again.
    const rows =
      month === this.#checkedMonth ? [] : [...registry.rows()].filter((row) => row.blocked !== "");
    const accounts = new Set([...rows.map((row) => row.account), ...this.#usage.accounts()]);
    this.#checkedMonth = month;
    let acted = false;
    for (const account of accounts) {
      const row = registry.find(account);
      if (row === null || row.state === "deleted") continue;
      const { blocked } = await this.settle(row);
      acted = this.#warn({ ...row, blocked }) || acted;
    }
    return acted;
  }

  /** Closes or opens an account by what it has used of its plan's data. */
  async settle(row: AccountRow): Promise<AccountRow> {
    const { registry } = this.#deps;
    const plan = registry.planOf(row);
    const limit = monthlyData(plan);
    const isFull = limit >= 0 && this.of(row.account).bytes >= limit;
    const blocked = isFull && plan.overLimit === "block" ? monthOf(this.#deps.now()) : "";
    if (blocked === row.blocked) return row;
    const what = blocked === "" ? "unblock" : "block";
    return registry.change(row.account, "service", what, () => ({ blocked }));
  }

  /** The highest threshold that the account has reached (0 for none), and a sentence about it. */
  #level(row: AccountRow): { percent: number; bytes: number; limit: number; text: string } {
    const limit = monthlyData(this.#deps.registry.planOf(row));
    const { bytes } = this.of(row.account);
    const used = limit > 0 ? (bytes * 100) / limit : 0;
    const percent = used >= 100 ? 100 : used >= WARN_AT ? WARN_AT : 0;
    const closed = row.blocked === "" ? "" : "; it is closed until the month ends";
    const text = `has used ${decimalBytes(bytes)} of its ${decimalBytes(limit)} this month`;
    return { percent, bytes, limit, text: text + closed };
  }

  /** Logs and announces a threshold that is newly reached, and queues its mail. */
  #warn(row: AccountRow): boolean {
    const { account } = row;
    const { text, ...level } = this.#level(row);
    if (!this.#usage.recordThreshold(account, level.percent)) return false;
    this.#deps.log("warn", `Account ${account} ${text}`);
    const blocked = row.blocked !== "";
    this.#deps.announce(account, { type: "io.frond.usage", account, ...level, blocked });
    if (row.email !== "") this.#usage.unsent.add(account);
    this.#retries.delete(account);
    return true;
  }

  /** Sends the queued mails that are due; returns whether the queue changed. */
  async #sendWarnings(): Promise<boolean> {
    const { unsent } = this.#usage;
    const before = unsent.size;
    const round = ++this.#round;
    for (const account of unsent) {
      const { at = 0, pause = 0 } = this.#retries.get(account) ?? {};
      if (at > round) continue;
      try {
        await this.#sendWarning(account);
      } catch {
        const next = Math.min(pause * 2 || 1, MAX_RETRY_ROUNDS);
        this.#retries.set(account, { at: round + next, pause: next });
        // The others wait for the next round: a mail server that is down must not stall metering.
        break;
      }
      unsent.delete(account);
      this.#retries.delete(account);
    }
    return unsent.size !== before;
  }

  /** Sends nothing if a new month, a larger plan or a deletion has made the warning obsolete. */
  async #sendWarning(account: string): Promise<void> {
    const row = this.#deps.registry.find(account);
    if (row === null || row.state === "deleted") return;
    const { percent, text } = this.#level(row);
    if (percent === 0) return;
    await this.#deps.send({
      to: row.email,
      subject: `${percent} % of your data is used`,
      text: `The account "${harmlessName(row.name)}" (${account})\n${text}.\n`,
    });
  }
}
