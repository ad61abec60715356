/**
 * Asks the servers every few seconds what moved, writes it down a file a day, and acts where an account has used
 * most or all of its month's data.
 */
import { messageOf, type Millis } from "../../core/index.ts";
import type { AccountRow } from "../store/account-row.ts";
import type { ServiceAccounts } from "../accounts.ts";
import type { ServiceLog } from "../store/account-store.ts";
import type { ServerStats } from "../hub/hub-link.ts";
import { describeBytes, monthlyData } from "./plan.ts";
import type { Mail } from "./plan-changes.ts";
import { monthOf, Usage, type UsageNow, type UsageState } from "./usage.ts";

export interface MeterDeps {
  readonly book: ServiceAccounts;
  readonly log: ServiceLog;
  now(): Millis;
  write(state: UsageState): Promise<void>;
  stats(): Promise<readonly ServerStats[]>;
  send(mail: Mail): Promise<void>;
  /** Tells programs that listen on the system account. */
  announce(account: string, body: object): void;
}

const EVERY: Millis = 4000;
const WARN_AT = 80;

export class UsageMeter {
  readonly #deps: MeterDeps;
  readonly #usage: Usage;
  #timer: NodeJS.Timeout | null = null;
  #asking: Promise<void> | null = null;
  /** The month in which accounts were judged last. */
  #judged = "";

  constructor(usage: Usage, deps: MeterDeps) {
    this.#deps = deps;
    this.#usage = usage;
  }

  of(account: string): UsageNow {
    return this.#usage.of(account, this.#deps.now());
  }

  start(): void {
    this.#timer = setTimeout(() => {
      void this.ask().then(() => this.#timer !== null && this.start());
    }, EVERY);
  }

  /** Asks once more, so that nothing of this process's own hub is lost. */
  async stop(): Promise<void> {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    await this.ask();
  }

  async ask(): Promise<void> {
    this.#asking ??= this.#ask()
      .catch((error: unknown) => {
        const reason = messageOf(error);
        this.#deps.log("warn", `Usage could not be read or written: ${reason}`);
      })
      .finally(() => {
        this.#asking = null;
      });
    await this.#asking;
  }

  async #ask(): Promise<void> {
    const changed = this.#usage.take(await this.#deps.stats(), this.#deps.now());
    const acted = await this.#judgeAll();
    if (changed || acted) await this.#deps.write(this.#usage.state());
  }

  async #judgeAll(): Promise<boolean> {
    const month = monthOf(this.#deps.now());
    const { book } = this.#deps;
    // With a new month, those that the last one closed have used nothing yet.
    const rows = month === this.#judged ? [] : [...book.rows()].filter((row) => row.blocked !== "");
    const accounts = new Set([...rows.map((row) => row.account), ...this.#usage.accounts()]);
    this.#judged = month;
    let acted = false;
    for (const account of accounts) {
      const row = book.find(account);
      if (row === null || row.state === "deleted") continue;
      const { blocked } = await this.settle(row);
      const limit = monthlyData(book.planOf(row));
      const used = limit > 0 ? (this.of(account).bytes * 100) / limit : 0;
      const percent = used >= 100 ? 100 : used >= WARN_AT ? WARN_AT : 0;
      acted = (await this.#tell(account, percent, blocked !== "")) || acted;
    }
    return acted;
  }

  /** Closes or opens an account by what it has used of its plan's data. */
  async settle(row: AccountRow): Promise<AccountRow> {
    const { book } = this.#deps;
    const plan = book.planOf(row);
    const limit = monthlyData(plan);
    const isFull = limit >= 0 && this.of(row.account).bytes >= limit;
    const blocked = isFull && plan.overLimit === "block" ? monthOf(this.#deps.now()) : "";
    if (blocked === row.blocked) return row;
    const what = blocked === "" ? "unblock" : "block";
    return book.change(row.account, "service", what, () => ({ blocked }));
  }

  async #tell(account: string, percent: number, blocked: boolean): Promise<boolean> {
    if (!this.#usage.tell(account, percent)) return false;
    const { book, log } = this.#deps;
    const row = book.known(account);
    const limit = monthlyData(book.planOf(row));
    const { bytes } = this.of(account);
    const used = `has used ${describeBytes(bytes)} of its ${describeBytes(limit)} this month`;
    const then = blocked ? "; it is closed until the month ends" : "";
    log("warn", `Account ${account} ${used}${then}`);
    this.#deps.announce(account, {
      type: "io.frond.usage",
      account,
      percent,
      bytes,
      limit,
      blocked,
    });
    if (row.email === "") return true;
    const subject = `${percent} % of your data is used`;
    const text = `The account "${row.name}" (${account})\n${used}${then}.\n`;
    // Whoever runs the service has the line in the log.
    await this.#deps.send({ to: row.email, subject, text }).catch(() => undefined);
    return true;
  }
}
