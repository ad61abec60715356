/**
 * Converts configured accounts into the core's account specs: limits, mappings, exports and
 * imports, plus the imports from the system account that every account gets by default.
 */
import type { AccountOptions, Options } from "../../config/index.ts";
import {
  defineAccounts,
  emptySpec,
  stopSharing,
  type AccountLimits,
  type AccountSpec,
  type Engine,
  type ImportSpec,
  type MappingSpec,
  type ServiceExportSpec,
  type TraceDestination,
  type MappingDefinition,
  type ServiceExportDefinition,
} from "../../core/index.ts";
import { remoteApiImports, withDomains } from "../jetstream/domains.ts";
import { closeExcess } from "./apply-claims.ts";
import { now } from "../../runtime/clock.ts";

const GLOBAL = "$G";
const DEFAULT_SYSTEM = "$SYS";
const SERVICE_THRESHOLD = 120_000;
const UNLIMITED = { maxConnections: -1, maxLeafnodes: -1, maxSubscriptions: -1, maxPayload: -1 };

/** An account definition, taken from the configuration or from JWT claims. */
export interface SharedAccount {
  readonly name: string;
  /** The account's JetStream settings, or a boolean that only says whether it is enabled. */
  readonly jetstream?: object | boolean | null;
  readonly nameTag?: string;
  readonly exports: readonly (ServiceOffer | { readonly kind: "stream" })[];
  readonly imports: AccountOptions["imports"];
  readonly mappings: readonly MappingDefinition[];
  readonly limits: AccountOptions["limits"];
  readonly msgTrace: AccountOptions["msgTrace"];
}

type ServiceOffer = Omit<ServiceExportDefinition, "accounts" | "accountTokenPosition">;

/**
 * Defines all configured accounts in the engine. On a reload, an account that was only in `before`
 * gets an empty definition, and `deleted` is called with its name.
 */
export function applyAccounts(
  engine: Engine,
  options: Options,
  before: Options | null,
  deleted?: (name: string) => void,
): void {
  // In operator mode, a loaded account is defined by its JWT.
  const isOperatorMode = options.operator.length > 0 || options.trustedKeys.length > 0;
  const specs = accountSpecs(options).filter(
    ({ name }) => !isOperatorMode || (engine.accounts.get(name)?.spec ?? null) === null,
  );
  const names = new Set(specs.map((spec) => spec.name));
  const gone = isOperatorMode || before === null ? [] : accountSpecs(before);
  const lost = gone.filter((spec) => !names.has(spec.name)).map((spec) => emptySpec(spec.name));
  const all = [...specs, ...lost];
  engine.at(now(), () => {
    const limits = new Map(all.map(({ name }) => [name, engine.accounts.get(name)?.limits]));
    defineAccounts(engine, all);
    for (const { name } of lost) {
      stopSharing(engine, engine.account(name));
      deleted?.(name);
    }
    for (const spec of all) {
      if (JSON.stringify(spec.limits) !== JSON.stringify(limits.get(spec.name)))
        enforceLimits(engine, spec);
    }
  });
}

function enforceLimits(engine: Engine, { name }: AccountSpec): void {
  const account = engine.account(name);
  // Run the task to completion, because nothing else may run in the middle of a reload.
  for (const _ of closeExcess(engine, account));
  for (const link of [...account.clients, ...account.leaves]) engine.refreshLimits(link);
}

/** Defines one account whose claims were loaded or replaced. */
export function applyAccount(engine: Engine, account: SharedAccount, options: Options): void {
  defineAccounts(engine, [withDomains(accountSpec(account, options), options)]);
}

/** The name of the system account; "" if there is none. */
export function systemAccountOf(options: Options): string {
  return options.noSystemAccount ? "" : (options.systemAccount ?? DEFAULT_SYSTEM);
}

function accountSpecs(options: Options): readonly AccountSpec[] {
  const system = systemAccountOf(options);
  const accounts = new Map<string, SharedAccount>();
  for (const account of options.accounts ?? []) accounts.set(account.name, account);
  for (const name of [GLOBAL, system]) {
    if (name !== "" && !accounts.has(name)) {
      const mappings = name === GLOBAL ? options.mappings : [];
      const nothing = { exports: [], imports: [], msgTrace: null };
      accounts.set(name, { name, ...nothing, mappings, limits: UNLIMITED });
    }
  }
  return [...accounts.values()].map((account) =>
    withDomains(accountSpec(account, options), options),
  );
}

function accountSpec(account: SharedAccount, options: Options): AccountSpec {
  const system = systemAccountOf(options);
  const { name, nameTag = "" } = account;
  const exports = account.exports.flatMap((item) =>
    item.kind === "service" ? exportSpec(item) : [],
  );
  const defaults = systemImports(name, system);
  // An account that also imports one of these itself must not get each answer twice.
  const isDefault = (item: ImportSpec): boolean =>
    defaults.some(
      ({ kind, account: from, subject, to }) =>
        kind === item.kind && from === item.account && subject === item.subject && to === item.to,
    );
  return {
    name,
    label: nameTag === "" ? name : `${name}/${nameTag}`,
    limits: limitsOf(account),
    mappings: account.mappings.map(mappingSpec),
    exports: name === system ? [...exports, ...systemExports()] : exports,
    imports: [
      ...account.imports.map(importSpec).filter((item) => !isDefault(item)),
      ...defaults,
      ...remoteApiImports(account, system, options),
    ],
    msgTrace: traceDestination(account),
  };
}

/** The services that the system account exports to all other accounts. */
export function systemExports(): readonly ServiceExportSpec[] {
  const offer = (
    subject: string,
    responseType: ServiceExportSpec["responseType"],
  ): ServiceExportSpec => ({
    subject,
    responseType,
    threshold: SERVICE_THRESHOLD,
    latency: null,
    allowTrace: false,
  });
  return [
    offer("$SYS.REQ.ACCOUNT.*.CONNZ", "stream"),
    offer("$SYS.REQ.ACCOUNT.*.STATZ", "stream"),
    offer("$SYS.REQ.USER.*.INFO", "singleton"),
    offer("$SYS.DEBUG.SUBSCRIBERS", "singleton"),
  ];
}

/** Whether a built-in export lets an account import this service. It may only ask about itself. */
export function isSystemOffer(subject: string, importer: string): boolean {
  return systemExports().some((offer) => subject === offer.subject.replace("*", importer));
}

/**
 * The default imports from the system account. The system account itself imports only the user info
 * service.
 */
function systemImports(name: string, system: string): readonly ImportSpec[] {
  if (system === "") return [];
  const service = (to: string, subject: string, share: boolean): ImportSpec => ({
    kind: "service",
    account: system,
    subject,
    to,
    share,
  });
  const user = service("$SYS.REQ.USER.INFO", `$SYS.REQ.USER.${name}.INFO`, true);
  if (name === system) return [user];
  return [
    service("$SYS.REQ.ACCOUNT.PING.CONNZ", `$SYS.REQ.ACCOUNT.${name}.CONNZ`, false),
    service("$SYS.REQ.SERVER.PING.CONNZ", `$SYS.REQ.ACCOUNT.${name}.CONNZ`, false),
    service("$SYS.REQ.ACCOUNT.PING.STATZ", `$SYS.REQ.ACCOUNT.${name}.STATZ`, false),
    user,
  ];
}

function limitsOf({ limits }: SharedAccount): AccountLimits {
  return {
    maxConnections: limits.maxConnections,
    maxLeafNodes: limits.maxLeafnodes,
    maxSubscriptions: limits.maxSubscriptions,
    maxPayload: limits.maxPayload,
  };
}

function traceDestination({ msgTrace }: SharedAccount): TraceDestination | null {
  if (msgTrace === null) return null;
  return { destination: msgTrace.dest, sampling: msgTrace.sampling };
}

function mappingSpec(mapping: MappingDefinition): MappingSpec {
  return {
    source: mapping.subject,
    destinations: mapping.destinations.map((one) => ({
      subject: one.subject,
      weight: one.weight,
      cluster: one.cluster,
    })),
  };
}

function exportSpec(item: ServiceOffer): ServiceExportSpec {
  const { latency, responseType, threshold, allowTrace } = item;
  return {
    subject: item.subject,
    responseType,
    threshold: threshold > 0 ? threshold : SERVICE_THRESHOLD,
    latency: latency === null ? null : { subject: latency.subject, sampling: latency.sampling },
    allowTrace,
  };
}

function importSpec(item: AccountOptions["imports"][number]): ImportSpec {
  const account = item.account;
  const subject = item.subject;
  const to = item.to;
  if (item.kind === "service") return { kind: "service", account, subject, to, share: item.share };
  const { allowTrace } = item;
  const prefix = item.prefix;
  if (prefix !== "") {
    const prefixed = `${prefix.replace(/\.?$/, ".")}${subject}`;
    return { kind: "stream", account, subject, to: prefixed, allowTrace };
  }
  return { kind: "stream", account, subject, to: to === "" ? subject : to, allowTrace };
}
