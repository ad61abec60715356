/** Builds the monitoring data of JWT accounts and their operators. */
import {
  exporterSubject,
  type LoadedAccount,
  type OperatorAccounts,
  unverifiedClaims,
} from "../../auth/index.ts";
import { type AccountSpec, wallTime } from "../../core/index.ts";
import type { AccountFacts, ImportFacts, Json } from "../../monitoring/index.ts";
import { importAndMappingFacts } from "./account-details.ts";

type Exports = LoadedAccount["view"]["exports"];
type Imports = LoadedAccount["view"]["imports"];

/** `imports` are the valid imports of the account's JWT. `spec` is the definition in effect. */
export function accountFacts(
  loaded: LoadedAccount,
  accounts: OperatorAccounts,
  imports: Imports,
  spec: AccountSpec,
): AccountFacts {
  const { view, jwt, since } = loaded;
  const taken = importAndMappingFacts(spec);
  const valid = new Set(imports);
  const revoked = [...view.revocations].map(([key, at]) => [key, wallTime(at * 1000)] as const);
  return {
    nameTag: view.nameTag,
    updateTime: jwt === "" ? null : since,
    expired: accounts.isExpired(loaded),
    complete: view.imports.every(({ account }) => accounts.loaded(account) !== null),
    jwt,
    issuerKey: view.issuer,
    tags: view.tags,
    decodedJwt: unverifiedClaims(jwt) as Json,
    revokedUsers: new Map(revoked),
    mappings: taken.mappings,
    exports: view.exports.map(exportFacts),
    imports: [...taken.imports, ...view.imports.filter((entry) => !valid.has(entry)).map(refused)],
  };
}

function refused(entry: Imports[number]): ImportFacts {
  const isService = entry.kind === "service";
  return {
    subject: exporterSubject(entry.claim),
    account: entry.account,
    to: isService ? entry.to : entry.prefix,
    localSubject: entry.claim.localSubject,
    type: entry.kind,
    share: isService && entry.share,
    invalid: true,
  };
}

function exportFacts(entry: Exports[number]): AccountFacts["exports"][number] {
  const type = entry.kind === "service" ? entry.responseType : "singleton";
  return {
    name: entry.claim.name,
    subject: entry.subject,
    type: entry.kind,
    tokenRequired: entry.claim.tokenRequired,
    responseType: type === "stream" ? "Streamed" : type === "chunked" ? "Chunked" : "",
    accountTokenPosition: entry.accountTokenPosition,
    latency: entry.kind === "service" ? entry.latency : null,
    approvedAccounts: [],
  };
}
