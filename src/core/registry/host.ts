/** The part of the engine that the registry of links, subscriptions and accounts depends on. */
import type { OutputHost } from "../runtime/host.ts";
import type { Accounts } from "./accounts.ts";

export interface RegistryHost extends OutputHost {
  readonly accounts: Accounts;
}
