/** Reads and checks activation JWTs, with which an exporter grants one account a private export. */
import type { Millis } from "../../core/index.ts";
import { isTextSubset } from "../../core/subject/subject.ts";
import type { Crypto } from "../crypto.ts";
import { isKeyId } from "../keys/nkeys.ts";
import type { AccountClaims, ExportClaim, ImportClaim, UserScope } from "./account.ts";
import { error, isBlocking, subjectIssues, timeIssues, type Issue } from "./validation-issues.ts";
import { sharingKind, type SharingKind } from "./sharing-kind.ts";
import { ClaimsError, decodeAs, type CommonClaims, type Jwt } from "./jwt.ts";

export interface ActivationClaims extends CommonClaims {
  readonly importSubject: string;
  readonly importKind: SharingKind | "";
  readonly issuerAccount: string;
}

export function readActivation(jwt: Jwt): ActivationClaims {
  if (jwt.kind !== "activation") throw new ClaimsError("not activation claim");
  const { kind: _kind, version, nats, ...common } = jwt;
  const kind = version === 1 ? sharingKind(nats.type ?? "") : (nats.kind ?? "");
  return { ...common, importSubject: nats.subject ?? "", importKind: kind };
}

export function activationIssues(claims: ActivationClaims): readonly Issue[] {
  const { importKind, importSubject, issuerAccount } = claims;
  const issues = [...subjectIssues(importSubject)];
  if (importKind === "") issues.push(error('invalid import type: "unknown"'));
  if (issuerAccount !== "" && !isKeyId(issuerAccount, "account")) {
    issues.push(error("account_id is not an account public key"));
  }
  return issues;
}

/** An import that needs an activation, with the export and the two accounts involved. */
export interface ActivationCase {
  readonly importer: string;
  readonly claim: ImportClaim;
  readonly exporter: AccountClaims;
  readonly exported: ExportClaim;
  /** The keys that may sign for the exporter. Those with a scope may sign only users. */
  readonly signers: ReadonlyMap<string, UserScope | null>;
}

/**
 * When the import's activation expires, "always" if it never does, or null if it is invalid now.
 */
export function activatedUntil(
  crypto: Crypto,
  { importer, claim, exporter, exported, signers }: ActivationCase,
  now: Millis,
): Millis | "always" | null {
  if (claim.token === "") return null;
  const decoded = decodeAs(crypto, claim.token, readActivation, exporter.keys);
  if (!decoded.ok) return null;
  const { claims } = decoded;
  if (isBlocking([...timeIssues(claims, now), ...activationIssues(claims)], true)) return null;
  const { issuer, issuerAccount, importKind, importSubject, subject, issuedAt, expires } = claims;
  if (subject !== importer || importKind !== claim.kind) return null;
  if (!isTextSubset(exporterSubject(claim), importSubject)) return null;
  if ((issuerAccount || issuer) !== exporter.subject || signers.get(issuer) !== null) return null;
  if (isRevoked(exported.revocations, importer, issuedAt)) return null;
  // A JWT is still valid during the second named by `exp`.
  return expires === 0 ? "always" : (expires + 1) * 1000;
}

/** The subject of an import in the exporting account. */
export function exporterSubject(claim: ImportClaim): string {
  return claim.kind === "service" && claim.to !== "" ? claim.to : claim.subject;
}

/** Whether a JWT issued to `key` at `issuedAt` is revoked, by its own entry or by `*`. */
export function isRevoked(
  revocations: ReadonlyMap<string, number>,
  key: string,
  issuedAt: number,
): boolean {
  const mine = revocations.get(key) ?? -Infinity;
  const all = revocations.get("*") ?? -Infinity;
  return Math.max(mine, all) >= issuedAt;
}
