/**
 * Converts account claims to the form of a configured account (exports, imports, mappings and
 * limits), so that the server applies both alike. `activation.ts` checks activation JWTs.
 */
import {
  compileTransform,
  withAccountHashes,
  type ExportDefinition,
  type HashedAccounts,
  type ImportDefinition,
  type MappingDefinition,
  type ResponseType,
  type Millis,
  type Permissions,
} from "../../core/index.ts";
import { isValidLiteral } from "../../core/subject/subject.ts";
import type { AccountClaims, ExportClaim, ImportClaim } from "./account.ts";
import { permissionsOf } from "./user.ts";

type ViewedExport = ExportDefinition & { readonly claim: ExportClaim };
type ViewedImport = ImportDefinition & { readonly claim: ImportClaim };

/** An import with account hashes expanded. `fault` is the error if it cannot be used. */
type ResolvedImport = ViewedImport & {
  readonly fault: string | null;
};

export interface AccountClaimsView {
  /** The account's public key. */
  readonly name: string;
  readonly nameTag: string;
  readonly tags: readonly string[];
  readonly issuer: string;
  readonly issuedAt: number;
  /** When the account expires, or null for never. */
  readonly expires: Millis | null;
  readonly exports: readonly ViewedExport[];
  readonly imports: readonly ResolvedImport[];
  readonly mappings: readonly MappingDefinition[];
  readonly limits: {
    readonly maxConnections: number;
    readonly maxLeafnodes: number;
    readonly maxSubscriptions: number;
    readonly maxPayload: number;
  };
  readonly jetstream: boolean;
  readonly defaultPermissions: Permissions | null;
  readonly revocations: ReadonlyMap<string, number>;
  readonly msgTrace: { readonly dest: string; readonly sampling: number } | null;
  readonly claims: AccountClaims;
}

/**
 * Valid claims may have tabs and line breaks in any subject, and spaces in an import's `to`. These
 * would let an account add arguments or operations to a route or to another account's connection.
 */
const SPLITS_LINE = /[ \t\n\r]/;

/** Converts validated account claims. */
export function viewAccount(claims: AccountClaims): AccountClaimsView {
  const { limits, trace, subject: account } = claims;
  return {
    name: claims.subject,
    nameTag: claims.name,
    tags: claims.tags,
    issuer: claims.issuer,
    issuedAt: claims.issuedAt,
    expires: claims.expires === 0 ? null : claims.expires * 1000,
    exports: claims.exports.map((item) => {
      const view = viewExport(item);
      return { ...view, subject: literal(view.subject, { account }) };
    }),
    imports: claims.imports.map((item) => resolvedImport(viewImport(item), account)),
    mappings: [...claims.mappings]
      .map(([subject, destinations]) => ({
        subject: literal(subject, { account }),
        destinations: destinations.map((one) => ({
          ...one,
          subject: literal(one.subject, { account }),
        })),
      }))
      .filter(({ subject }) => !SPLITS_LINE.test(subject)),
    limits: {
      maxConnections: limits.connections,
      maxLeafnodes: limits.leafnodes,
      maxSubscriptions: limits.subscriptions,
      maxPayload: limits.payload,
    },
    jetstream: claims.jetStream !== null,
    defaultPermissions: permissionsOf(claims.defaultPermissions),
    revocations: claims.revocations,
    msgTrace:
      trace === null || !isValidLiteral(trace.dest)
        ? null
        : { dest: trace.dest, sampling: inPercent(trace.sampling) },
    claims,
  };
}

/** Expands account hashes. A subject that cannot be expanded stays as is, and matches nothing. */
function literal(subject: string, accounts: HashedAccounts): string {
  const resolved = withAccountHashes(subject, accounts);
  return typeof resolved === "string" ? resolved : subject;
}

function resolvedImport(view: ViewedImport, account: string): ResolvedImport {
  const accounts = { account, imported: view.account };
  const texts = [view.subject, view.to, view.kind === "stream" ? view.prefix : ""];
  const [fault = null] = texts
    .map((text) => withAccountHashes(text, accounts))
    .flatMap((made) => {
      if (typeof made !== "string") return made.fault;
      return SPLITS_LINE.test(made) ? "a subject contains a space, a tab or a line break" : [];
    });
  const common = {
    subject: literal(view.subject, accounts),
    to: literal(view.to, accounts),
    fault,
  };
  if (view.kind === "service") return { ...view, ...common };
  return { ...view, ...common, prefix: literal(view.prefix, accounts) };
}

/** The error of the first invalid mapping, or null. As in nats-server, it fails a pushed JWT. */
export function mappingFault({ mappings, subject: account }: AccountClaims): string | null {
  for (const [source, destinations] of mappings) {
    const from = withAccountHashes(source, { account });
    if (typeof from !== "string") return `mapping "${source}": ${from.fault}`;
    const seen = new Set<string>();
    for (const { subject, cluster } of destinations) {
      const to = withAccountHashes(subject, { account });
      if (typeof to === "string" && seen.size === seen.add(`${cluster} ${to}`).size)
        return `mapping "${from}": duplicate entry for "${to}"`;
      const made =
        typeof to !== "string" ? to : to === from ? null : compileTransform(from, to, false);
      if (made !== null && "fault" in made)
        return `mapping "${from}" -> "${subject}": ${made.fault}`;
    }
  }
  return null;
}

/** As in nats-server, a sampling rate outside 1 to 100 means 100. */
function inPercent(sampling: number): number {
  return sampling > 0 && sampling <= 100 ? sampling : 100;
}

function viewExport(claim: ExportClaim): ViewedExport {
  const { subject, accountTokenPosition, latency } = claim;
  const shared = {
    subject,
    accountTokenPosition,
    accounts: claim.tokenRequired ? [] : null,
    claim,
  };
  if (claim.kind !== "service") return { kind: "stream", ...shared };
  const type = responseType(claim.responseType);
  // Latency is defined only for services that send a single response.
  const isMeasured = latency !== null && type === "singleton" && !SPLITS_LINE.test(latency.results);
  return {
    kind: "service",
    ...shared,
    responseType: type,
    threshold: claim.responseThreshold / 1e6,
    latency: isMeasured ? { subject: latency.results, sampling: latency.sampling } : null,
    allowTrace: claim.allowTrace,
  };
}

function responseType(text: string): ResponseType {
  if (text === "Stream") return "stream";
  return text === "Chunked" ? "chunked" : "singleton";
}

function viewImport(claim: ImportClaim): ViewedImport {
  const { account, subject, to, localSubject } = claim;
  if (claim.kind === "service") {
    // The deprecated `to` is the exporter's subject, while `local_subject` is the importer's.
    const remote = localSubject === "" && to !== "" ? to : subject;
    const local = localSubject === "" ? subject : localSubject;
    return { kind: "service", account, subject: remote, to: local, share: claim.share, claim };
  }
  const prefix = localSubject === "" ? to : "";
  const { allowTrace } = claim;
  return { kind: "stream", account, subject, prefix, to: localSubject, allowTrace, claim };
}
