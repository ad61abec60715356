/** Builds the exports, imports and mappings that `/accountz` shows for a configured account. */
import { configuredAccount, type Options } from "../../config/index.ts";
import {
  hasWildcard,
  type AccountSpec,
  type MappingSpec,
  type ExportDefinition,
} from "../../core/index.ts";
import type {
  AccountFacts,
  ExportFacts,
  ImportFacts,
  MappingFacts,
} from "../../monitoring/index.ts";
import { systemAccountOf, systemExports } from "./accounts.ts";

const RESPONSES = { singleton: "Singleton", stream: "Streamed", chunked: "Chunked" } as const;
const WHOLE = 100;

/** Returns null if the account is not defined. */
export function configuredFacts(options: Options, spec: AccountSpec | null): AccountFacts | null {
  if (spec === null) return null;
  const configured = configuredAccount(options, spec.name);
  const isSystem = spec.name === systemAccountOf(options);
  return {
    nameTag: "",
    updateTime: null,
    expired: false,
    complete: true,
    jwt: "",
    issuerKey: "",
    tags: [],
    decodedJwt: null,
    revokedUsers: new Map(),
    exports: [
      ...(configured?.exports.map(exportFacts) ?? []),
      ...(isSystem
        ? systemExports().map(({ subject, responseType }) => offered(subject, responseType))
        : []),
    ],
    ...importAndMappingFacts(spec),
  };
}

/** The imports and mappings that are in effect for an account. */
export function importAndMappingFacts(
  spec: AccountSpec,
): Pick<AccountFacts, "mappings" | "imports"> {
  return {
    mappings: new Map(spec.mappings.map((mapping) => [mapping.source, mappingFacts(mapping)])),
    imports: spec.imports.map(importFacts),
  };
}

function offered(subject: string, responseType: keyof typeof RESPONSES): ExportFacts {
  return {
    name: "",
    subject,
    type: "service",
    tokenRequired: false,
    responseType: RESPONSES[responseType],
    accountTokenPosition: 0,
    latency: null,
    approvedAccounts: [],
  };
}

function exportFacts(item: ExportDefinition): ExportFacts {
  return {
    name: "",
    subject: item.subject,
    type: item.kind,
    tokenRequired: false,
    responseType: item.kind === "service" ? RESPONSES[item.responseType] : "",
    accountTokenPosition: 0,
    latency: item.kind === "service" ? item.latency : null,
    approvedAccounts: item.accounts ?? [],
  };
}

function importFacts(item: AccountSpec["imports"][number]): ImportFacts {
  const service = item.kind === "service";
  return {
    subject: item.subject,
    account: item.account,
    to: service ? item.to : "",
    localSubject: item.to,
    type: item.kind,
    share: service && item.share,
    invalid: false,
  };
}

/**
 * Lists the destinations with cumulative weights. Any remaining weight keeps the source subject.
 */
function mappingFacts({ source, destinations }: MappingSpec): readonly MappingFacts[] {
  const clusters = new Set(destinations.map((one) => one.cluster));
  return [...clusters].flatMap((cluster) => {
    const listed = destinations.filter((one) => one.cluster === cluster);
    const sorted = listed.toSorted((a, b) => a.weight - b.weight);
    let sum = 0;
    const facts = sorted.map((one) => ({
      subject: one.subject,
      weight: (sum += one.weight),
      cluster,
    }));
    const lossy = listed.some((one) => one.subject === source);
    if (sum >= WHOLE || lossy) return facts;
    return [...facts, { subject: identityMapping(source), weight: WHOLE, cluster }];
  });
}

function identityMapping(source: string): string {
  if (!hasWildcard(source)) return source;
  let next = 1;
  return source
    .split(".")
    .map((token) => (token === "*" ? `$${next++}` : token))
    .join(".");
}
