/**
 * Serves the monitoring endpoints to system account requests, whose options are JSON members. The
 * caller handles subjects, envelopes and server filters.
 */
import { atOnce, type Task } from "../core/index.ts";
import { accountz } from "./endpoints/accountz.ts";
import { gatewayz } from "./endpoints/gatewayz.ts";
import { accountJsz, jsz, type JszOptions } from "./endpoints/jsz.ts";
import { routez } from "./endpoints/routez.ts";
import { connz } from "./endpoints/connz.ts";
import { explainz } from "./endpoints/explainz.ts";
import { healthJson, healthz } from "./endpoints/healthz.ts";
import type { Json } from "./json.ts";
import { leafz } from "./endpoints/leafz.ts";
import { linkz } from "./endpoints/linkz.ts";
import { debugVars, ipqueuesz } from "./endpoints/runtime.ts";
import type { MonitorState } from "./state.ts";
import { subsz } from "./endpoints/subsz.ts";
import { varz } from "./endpoints/varz.ts";

/** Typed access to a request's JSON body. A member of the wrong type counts as absent. */
class ServiceOptions {
  readonly #members: Readonly<Record<string, unknown>>;

  constructor(members: Readonly<Record<string, unknown>>) {
    this.#members = members;
  }

  text(name: string): string {
    const value = this.#members[name];
    return typeof value === "string" ? value : "";
  }

  flag(name: string): boolean {
    return this.#members[name] === true;
  }

  number(name: string): number {
    const value = this.#members[name];
    return typeof value === "number" ? value : 0;
  }
}

type Service = (state: MonitorState, options: ServiceOptions) => Task<Json | undefined>;

const CONNZ_STATES = ["open", "closed", "all"] as const;

const SERVICES = {
  VARZ: (state) => varz(state),
  CONNZ: (state, options) =>
    connz(state, {
      sort: options.text("sort"),
      auth: options.flag("auth"),
      subscriptions: options.flag("subscriptions"),
      subscriptionsDetail: options.flag("subscriptions_detail"),
      offset: options.number("offset"),
      limit: options.number("limit"),
      cid: options.number("cid"),
      mqttClient: options.text("mqtt_client"),
      state: CONNZ_STATES[options.number("state")] ?? "open",
      user: options.text("user"),
      account: options.text("acc"),
      filterSubject: options.text("filter_subject"),
    }),
  ROUTEZ: (state) => routez(state),
  GATEWAYZ: (state, options) =>
    gatewayz(state, {
      name: options.text("name"),
      accounts: options.flag("accounts"),
      account: options.text("account_name"),
      subscriptions: options.flag("subscriptions"),
      detail: options.flag("subscriptions_detail"),
    }),
  LEAFZ: (state, options) =>
    leafz(state, {
      subscriptions: options.flag("subscriptions"),
      account: options.text("account"),
    }),
  LINKZ: (state, options) => linkz(state, { account: options.text("account") }),
  EXPLAINZ: (state, options) =>
    explainz(state, { account: options.text("account"), subject: options.text("subject") }),
  SUBSZ: (state, options) =>
    subsz(state, {
      offset: options.number("offset"),
      limit: options.number("limit"),
      subscriptions: options.flag("subscriptions"),
      account: options.text("account"),
      test: options.text("test"),
    }),
  ACCOUNTZ: (state, options) => accountz(state, { account: options.text("account") }),
  // Only the leader answers such a request, and a server without JetStream is none.
  JSZ: (state, options) =>
    options.flag("leader_only") && state.jetstream === null
      ? atOnce(() => undefined)
      : jsz(state, jszRequest(options)),
  HEALTHZ: (state, options) =>
    atOnce(() =>
      healthJson(
        healthz(state, {
          account: options.text("account"),
          stream: options.text("stream"),
          consumer: options.text("consumer"),
          jsEnabledOnly: options.flag("js-enabled-only") || options.flag("js-enabled"),
          jsServerOnly: options.flag("js-server-only"),
          details: options.flag("details"),
          operatorsValid: options.flag("operators-valid"),
          leafRemotesConnected: options.flag("leaf-remotes-connected"),
          links: options.flag("links"),
          members: options.number("members"),
        }),
        true,
      ),
    ),
  IPQUEUESZ: (state, options) =>
    atOnce(() => ipqueuesz(state, options.flag("all"), options.text("filter"))),
  RAFTZ: () => atOnce(() => ({})),
  EXPVARZ: (state) => atOnce(() => debugVars(state)),
} satisfies Record<string, Service>;

export type ServiceName = keyof typeof SERVICES;

/** The names in `$SYS.REQ.SERVER.<id>.<name>` and `$SYS.REQ.SERVER.PING.<name>`. */
export const SERVICE_NAMES = Object.keys(SERVICES) as readonly ServiceName[];

/** The `data` of an answer; undefined for none. Throws `MonitorError` for bad options. */
export function serviceData(
  state: MonitorState,
  name: ServiceName,
  members: Readonly<Record<string, unknown>>,
): Task<Json | undefined> {
  return SERVICES[name](state, new ServiceOptions(members));
}

/** The `data` of `$SYS.REQ.ACCOUNT.<account>.JSZ`. */
export function accountJetStream(
  state: MonitorState,
  members: Readonly<Record<string, unknown>>,
): Task<Json> {
  return accountJsz(state, jszRequest(new ServiceOptions(members)));
}

function jszRequest(options: ServiceOptions): JszOptions {
  return {
    account: options.text("account"),
    accounts: options.flag("accounts"),
    streams: options.flag("streams"),
    consumers: options.flag("consumer"),
    directConsumers: options.flag("direct_consumer"),
    config: options.flag("config"),
    leaderOnly: options.flag("leader_only"),
    raft: options.flag("raft"),
    offset: options.number("offset"),
    limit: options.number("limit"),
  };
}
