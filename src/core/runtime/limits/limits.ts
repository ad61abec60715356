/** The engine's memory budgets, and the record of which limits took effect. */
import type { OutputHost } from "../host.ts";
import { FeatureMemory } from "./feature-memory.ts";
import { LimitReports } from "./limit-reports.ts";
import { LoginMemory } from "./login-memory.ts";
import { LoginPatience } from "./login-patience.ts";
import { PreAuthMemory } from "./pre-auth-input.ts";
import { SubscriptionMemory } from "./subscription-memory.ts";

export class Limits extends LimitReports {
  readonly preAuth: PreAuthMemory;
  readonly subscriptions: SubscriptionMemory;
  readonly logins: LoginMemory;
  readonly features: FeatureMemory;
  readonly loginPatience = new LoginPatience();

  constructor(host: OutputHost) {
    super(host);
    this.preAuth = new PreAuthMemory(host);
    this.subscriptions = new SubscriptionMemory(host);
    this.logins = new LoginMemory(host, this.subscriptions);
    this.features = new FeatureMemory(
      () => host.options.maxFeatureMemory || this.subscriptions.defaultLimit(),
      (account) => this.report("max_feature_memory", account),
    );
  }
}
