/** What the answers of the service are made from. */
import type { AccountBook } from "./account-book.ts";
import type { Challenges } from "./challenges.ts";
import type { PlanDesk } from "./plan-desk.ts";
import type { UsageMeter } from "./usage-meter.ts";

export interface ApiDeps {
  readonly book: AccountBook;
  readonly desk: PlanDesk;
  readonly meter: UsageMeter;
  readonly challenges: Challenges;
  /** Bound of the HTTP server -> how often it took effect. */
  readonly boundsReached: ReadonlyMap<string, number>;
  operatorJwt(): string;
  systemAccount(): { readonly id: string; readonly jwt: string };
  hubIsUp(): boolean;
  now(): number;
}
