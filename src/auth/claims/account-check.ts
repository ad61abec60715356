/**
 * Validates account claims. One error makes the whole account unusable, so the rules are exactly
 * those of nats-server's JWT library.
 */
import type { Millis } from "../../core/index.ts";
import { utf8Bytes } from "../../core/bytes/ascii.ts";
import { hasWildcard, isTextSubset } from "../../core/subject/subject.ts";
import type { Crypto } from "../crypto.ts";
import { isKeyId, isPublicKey } from "../keys/nkeys.ts";
import type { AccountClaims, ExportClaim, ImportClaim, InfoClaims } from "./account.ts";
import { activationIssues, exporterSubject, readActivation } from "./activation.ts";
import { error, subjectIssues, timeIssues, warning, type Issue } from "./validation-issues.ts";
import { overlapsOf } from "./subject-overlaps.ts";
import type { SharingKind } from "./sharing-kind.ts";
import { decodeAs, VERIFIED_LATER } from "./jwt.ts";
import { permissionIssues } from "./user.ts";

export function accountIssues(
  crypto: Crypto,
  account: AccountClaims,
  now: Millis,
): readonly Issue[] {
  return [
    ...timeIssues(account, now),
    ...importsIssues(crypto, account),
    ...exportsIssues(account.exports),
    ...permissionIssues(account.defaultPermissions),
    ...mappingIssues(account),
    ...authorizationIssues(account),
    ...limitIssues(account),
    ...traceIssues(account),
    ...signingKeyIssues(account),
    ...infoIssues(account),
  ];
}

function importsIssues(crypto: Crypto, { imports, subject }: AccountClaims): readonly Issue[] {
  const services = new Map<string, ImportClaim[]>();
  for (const claim of imports) {
    if (claim.kind !== "service") continue;
    const others = services.get(claim.account) ?? [];
    others.push(claim);
    services.set(claim.account, others);
  }
  const overlaps = new Map([...services.values()].flatMap(overlapIssues));
  return imports.flatMap((claim) => [
    ...(overlaps.get(claim) ?? []),
    ...importIssues(crypto, subject, claim),
  ]);
}

/** Reports each service import that overlaps an earlier one. All are from the same account. */
function overlapIssues(claims: readonly ImportClaim[]): [ImportClaim, readonly Issue[]][] {
  const subjects = claims.map((one) => one.to || withWildcards(one.localSubject) || one.subject);
  return overlapsOf(subjects).flatMap(({ narrower, wider }, at) => {
    const other = narrower < at ? narrower : wider;
    if (other > at) return [];
    const claim = claims[at] as ImportClaim;
    const both = `"${subjects[at]}" and "${subjects[other]}"`;
    const text = `overlapping subject namespace for ${both} in same account "${claim.account}"`;
    return [[claim, [error(text)]]];
  });
}

function withWildcards(subject: string): string {
  return subject
    .split(".")
    .map((token) => (/^\$\d+$/.test(token) ? "*" : token))
    .join(".");
}

function importIssues(crypto: Crypto, importer: string, claim: ImportClaim): readonly Issue[] {
  const { kind, subject, localSubject, to } = claim;
  const issues: Issue[] = [];
  if (kind === "") issues.push(error('invalid import type: "unknown"'));
  if (kind === "service" && claim.allowTrace) {
    issues.push(error("AllowTrace only valid for stream import"));
  }
  if (claim.account === "") issues.push(error("account to import from is not specified"));
  if (to !== "") {
    issues.push(warning("the field to has been deprecated (use LocalSubject instead)"));
  }
  issues.push(...subjectIssues(subject));
  if (localSubject !== "") {
    issues.push(...renamingIssues(localSubject, subject));
    if (to !== "") issues.push(error("Local Subject replaces To"));
  }
  if (claim.share && kind !== "service") {
    const purpose = "sharing information (for latency tracking)";
    issues.push(error(`${purpose} is only valid for services: "${subject}"`));
  }
  if (claim.token !== "") issues.push(...tokenIssues(crypto, importer, claim));
  return issues;
}

function renamingIssues(local: string, subject: string): readonly Issue[] {
  const issues = [...subjectIssues(local)];
  const full = (text: string): boolean => text === ">" || text.endsWith(".>");
  if (full(local) !== full(subject)) {
    issues.push(error("both, renaming subject and subject, need to end or not end in >"));
  }
  const wildcards = subject.split(".").filter((token) => token === "*").length;
  let references = 0;
  for (const token of local.split(".")) {
    const index = /^\$(\d+)$/.exec(token)?.[1];
    if (token === "*") references++;
    else if (index !== undefined && Number(index) <= wildcards) references++;
    else if (index !== undefined) {
      const where = `in "${local}" reference * in "${subject}"`;
      issues.push(error(`Reference $${index} ${where} that do not exist`));
      // Report only the first bad reference, because each error quotes the whole subject.
      break;
    }
  }
  if (references !== wildcards) {
    issues.push(error("subject does not contain enough * or reference wildcards $[0-9]"));
  }
  return issues;
}

function tokenIssues(crypto: Crypto, importer: string, claim: ImportClaim): readonly Issue[] {
  const { subject, account, kind } = claim;
  const decoded = decodeAs(crypto, claim.token, readActivation, VERIFIED_LATER);
  if (!decoded.ok) {
    return [error(`import "${subject}" contains an invalid activation token`)];
  }
  const token = decoded.claims;
  const issues: Issue[] = [];
  if ((token.issuerAccount || token.issuer) !== account) {
    issues.push(error(`activation token doesn't match account for import "${subject}"`));
  }
  if (token.subject !== importer) {
    const text = `activation token doesn't match account it is being included in, "${subject}"`;
    issues.push(error(text));
  }
  if (token.importKind !== kind) {
    const kinds = `${token.importKind} and type of import ${kind}`;
    issues.push(error(`mismatch between token import type ${kinds}`));
  }
  issues.push(...activationIssues(token));
  if (!isTextSubset(exporterSubject(claim), token.importSubject)) {
    const subjects = `"${token.importSubject}" doesn't match import "${subject}"`;
    issues.push(error(`activation token import subject ${subjects}`));
  }
  return issues;
}

function exportsIssues(exports: readonly ExportClaim[]): readonly Issue[] {
  return [
    ...exports.flatMap(exportIssues),
    ...containment("service", exports),
    ...containment("stream", exports),
  ];
}

/** Reports exports of one kind that contain one another, which makes their rules ambiguous. */
function containment(kind: SharingKind, exports: readonly ExportClaim[]): readonly Issue[] {
  const subjects = exports.filter((each) => each.kind === kind).map((each) => each.subject);
  return overlapsOf(subjects).flatMap(({ narrower }, at) => {
    const narrow = subjects[narrower];
    if (narrow === undefined) return [];
    return [error(`${kind} export subject "${subjects[at]}" already exports "${narrow}"`)];
  });
}

function exportIssues(claim: ExportClaim): readonly Issue[] {
  const { kind, responseType, latency } = claim;
  const service = kind === "service";
  const issues = [...subjectIssues(claim.subject), ...positionIssues(claim)];
  if (kind === "") issues.push(error('invalid export type: "unknown"'));
  if (service && !["", "Singleton", "Chunked", "Stream"].includes(responseType)) {
    issues.push(error(`invalid response type for service: "${responseType}"`));
  }
  if (kind === "stream" && responseType !== "") {
    issues.push(error(`invalid response type for stream: "${responseType}"`));
  }
  if (kind === "stream" && claim.allowTrace) {
    issues.push(error("AllowTrace only valid for service export"));
  }
  if (latency !== null) {
    const { sampling, results } = latency;
    if (!service) issues.push(error("latency tracking only permitted for services"));
    if (sampling !== "headers" && (sampling < 1 || sampling > 100)) {
      issues.push(error("sampling percentage needs to be between 1-100"));
    }
    issues.push(...subjectIssues(results));
    if (hasWildcard(results)) issues.push(error("results subject can not contain wildcards"));
  }
  if (claim.responseThreshold < 0) {
    issues.push(error("negative response threshold is invalid"));
  }
  if (claim.responseThreshold > 0 && !service) {
    issues.push(error("response threshold only valid for services"));
  }
  return [...issues, ...infoIssues(claim)];
}

const ESCAPED = String.raw`%[\da-f]{2}`;
/** An absolute URL with a host, as Go parses it. */
const INFO_URL = new RegExp(
  [
    String.raw`^[a-z][a-z\d+.-]*://`,
    String.raw`(?:(?:[\w.~:!$&'()*+,;=@-]|${ESCAPED})*@)?`,
    String.raw`(?:\[[^\]]+\]|(?:[\w.~!$&'()*+,;=<>"-]|[^\0-\x7f]|%25|%[89a-f][\da-f])+)(?::\d*)?`,
    `(?:/(?:[^%?#]|${ESCAPED})*)?`,
    String.raw`(?:\?[^#]*)?`,
    `(?:#(?:[^%]|${ESCAPED})*)?$`,
  ].join(""),
  "i",
);
const MAX_INFO_BYTES = 8 * 1024;

function infoIssues({ description, infoUrl }: InfoClaims): readonly Issue[] {
  const issues: Issue[] = [];
  const tooLong = (text: string): boolean => utf8Bytes(text).length > MAX_INFO_BYTES;
  if (tooLong(description)) issues.push(error("Description is too long"));
  if (tooLong(infoUrl)) issues.push(error("Info URL is too long"));
  if (infoUrl !== "" && (/\p{Cc}/u.test(infoUrl) || !INFO_URL.test(infoUrl))) {
    issues.push(error("error parsing info url: no hostname or scheme"));
  }
  return issues;
}

function positionIssues({ subject, accountTokenPosition }: ExportClaim): readonly Issue[] {
  const name = "Account Token Position";
  if (accountTokenPosition <= 0) return [];
  if (!hasWildcard(subject)) {
    return [error(`${name} can only be used with wildcard subjects: ${subject}`)];
  }
  const token = subject.split(".")[accountTokenPosition - 1];
  if (token === "*") return [];
  return token === undefined
    ? [error(`${name} ${accountTokenPosition} exceeds length of subject '${subject}'`)]
    : [
        error(
          `${name} ${accountTokenPosition} matches '${token}' but must match a * in: ${subject}`,
        ),
      ];
}

function mappingIssues(account: AccountClaims): readonly Issue[] {
  return [...account.mappings].flatMap(([source, destinations]) => {
    const issues = [...subjectIssues(source)];
    const totals = new Map<string, number>();
    for (const { subject, weight, cluster } of destinations) {
      issues.push(...subjectIssues(subject));
      if (weight < 0 || weight > 100) {
        issues.push(error(`Mapping "${source}" has a weight ${weight} that exceeds 100`));
      }
      totals.set(cluster, (totals.get(cluster) ?? 0) + weight);
    }
    for (const [cluster, total] of totals) {
      if (total <= 100) continue;
      const where = cluster === "" ? "" : ` in cluster "${cluster}"`;
      issues.push(
        error(`Mapping "${source}"${where} exceeds 100% among all of it's weighted to mappings`),
      );
    }
    return issues;
  });
}

function authorizationIssues({ authorization }: AccountClaims): readonly Issue[] {
  const { authUsers, allowedAccounts, xkey } = authorization;
  const issues: Issue[] = [];
  if (allowedAccounts.length > 0 && authUsers.length === 0) {
    issues.push(error("External authorization cannot have accounts without users specified"));
  }
  for (const user of authUsers) {
    if (isKeyId(user, "user")) continue;
    issues.push(error(`AuthUser "${user}" is not a valid user public key`));
  }
  for (const name of allowedAccounts) {
    if (name === "*" && allowedAccounts.length > 1) {
      issues.push(error('AllowedAccounts can only be a list of accounts or "*"'));
    } else if (name !== "*" && !isKeyId(name, "account")) {
      issues.push(error(`Account "${name}" is not a valid account public key`));
    }
  }
  if (xkey !== "" && !isPublicKey(xkey, "curve")) {
    issues.push(error(`XKey "${xkey}" is not a valid public xkey`));
  }
  return issues;
}

function limitIssues(account: AccountClaims): readonly Issue[] {
  const { limits, imports, exports } = account;
  const issues: Issue[] = [];
  const beyond = (count: number, limit: number): boolean => limit !== -1 && count > limit;
  if (beyond(imports.length, limits.imports)) {
    issues.push(error("the account contains more imports than allowed by the operator"));
  }
  if (beyond(exports.length, limits.exports)) {
    issues.push(error("the account contains more exports than allowed by the operator"));
  }
  const wild = exports.some((claim) => hasWildcard(claim.subject));
  if (limits.exports !== -1 && !limits.wildcardExports && wild) {
    const text = "the account contains wildcard exports that are not allowed by the operator";
    issues.push(error(text));
  }
  return issues;
}

function traceIssues({ trace, clusterTraffic }: AccountClaims): readonly Issue[] {
  const issues: Issue[] = [];
  if (trace !== null) {
    const { dest, sampling } = trace;
    for (const { text } of subjectIssues(dest).slice(0, 1)) {
      issues.push(error(`the account Trace.Destination ${text}`));
    }
    if (hasWildcard(dest)) {
      const text = `the account Trace.Destination subject "${dest}" is not a valid publish subject`;
      issues.push(error(text));
    }
    if (sampling < 0 || sampling > 100) {
      const range = "is not valid, should be in the range [1..100]";
      issues.push(error(`the account Trace.Sampling value '${sampling}' ${range}`));
    }
  }
  if (!["", "system", "owner"].includes(clusterTraffic)) {
    issues.push(error(`unknown cluster traffic option: "${clusterTraffic}"`));
  }
  return issues;
}

function signingKeyIssues(account: AccountClaims): readonly Issue[] {
  if (account.strictSigningKeyUsage && account.signingKeys.size === 0)
    return [error("strict signing key usage requires at least one signing key")];
  return [...account.signingKeys]
    .filter(([key]) => !isKeyId(key, "account"))
    .map(([key, scope]) =>
      scope === null
        ? error(`"${key}" is not a valid account signing key`)
        : error(`${key} is not an account public key`),
    );
}
