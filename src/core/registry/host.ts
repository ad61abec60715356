/** What those ask who add and remove links, subscriptions and accounts. */
import type { OutputHost } from "../runtime/host.ts";
import type { Accounts } from "./accounts.ts";

export interface RegistryHost extends OutputHost {
  readonly accounts: Accounts;
}
