/** The doctor's checks of the credentials and certificate files that a configuration names. */
import { X509Certificate } from "node:crypto";
import { readFileSync, type Stats, statSync } from "node:fs";
import { decoratedJwt, parseCredentials, unverifiedClaims } from "../../../../auth/index.ts";
import type { LeafRemoteOptions, PlaceStep, TlsOptions } from "../../../../config/index.ts";
import type { Examination } from "./finding.ts";
import { unitOf } from "./service.ts";
import { errorText } from "../../errors.ts";

const DAY = 86_400_000;

/** Checks a remote's credentials file, if it has one. */
export function checkCredentials(exam: Examination, i: number, remote: LeafRemoteOptions): void {
  if (remote.credentials === null) return;
  const file = remote.credentials;
  const at = ["leafnodes", "remotes", i, "credentials"];
  let text: string;
  let stats: Stats;
  try {
    text = readFileSync(file, "latin1");
    stats = statSync(file);
  } catch (error) {
    exam.add("error", at, [
      `the credentials file cannot be read: ${errorText(error)}`,
      "the link fails at every attempt; paths are relative to the working directory",
      "give an absolute path that the server's user may read",
    ]);
    return;
  }
  checkPrivacy(exam, at, file, stats);
  const parsed = parseCredentials(text);
  if (parsed === "has no JWT" || parsed === "has no seed") {
    exam.add("error", at, [
      `${file} is not a credentials file: it ${parsed}`,
      "the link fails at every attempt",
      "generate a new one: nsc generate creds",
    ]);
    return;
  }
  const { jwt, seed } = typeof parsed === "string" ? { jwt: decoratedJwt(text), seed: "" } : parsed;
  if (!/^SU(?:PQ[235])?[A-Z2-7]{56}$/.test(seed)) {
    exam.add("error", at, [
      `${file} does not contain a user seed (SU…)`,
      "the nonce cannot be signed",
      "generate a new one: nsc generate creds",
    ]);
  }
  checkJwt(exam, at, file, jwt);
}

function checkPrivacy(
  exam: Examination,
  at: readonly PlaceStep[],
  file: string,
  { mode, uid, gid }: Stats,
): void {
  if ((mode & 0o077) === 0) return;
  const user = unitOf(exam.file)?.user;
  // A service that does not own the file would lose its access with the mode 600.
  const isForeign = user && user.uid !== 0 && user.uid !== uid;
  if (isForeign && (mode & 0o007) === 0 && user.groups[0] === gid) return;
  exam.add("warning", at, [
    `${file} can be read by other users (mode ${(mode & 0o777).toString(8)})`,
    "whoever reads the seed in it can log in as this server",
    `${isForeign ? `chown ${user.name} ${file} && ` : ""}chmod 600 ${file}`,
  ]);
}

function checkJwt(exam: Examination, at: readonly PlaceStep[], file: string, jwt: string): void {
  const claims = unverifiedClaims(jwt) as Claims | null;
  if (claims === null || claims.nats?.type !== "user") {
    exam.add("error", at, [
      `the JWT of ${file} is not a user JWT`,
      "the hub refuses it with Authorization Violation",
      "generate a new one: nsc generate creds",
    ]);
    return;
  }
  if (claims.exp === undefined || claims.exp === 0) return;
  const left = claims.exp * 1000 - Date.now();
  const when = new Date(claims.exp * 1000).toISOString();
  if (left > 14 * DAY) return;
  exam.add(left <= 0 ? "error" : "warning", at, [
    left <= 0 ? `the JWT of ${file} expired at ${when}` : `the JWT of ${file} expires at ${when}`,
    "after that the hub refuses it and closes an open link",
    "generate a new one: nsc generate creds",
  ]);
}

interface Claims {
  readonly exp?: number;
  readonly nats?: { readonly type?: string };
}

/** Reports certificates in any TLS block that have expired or will soon. */
export function checkCertificates(exam: Examination): void {
  const { options } = exam.loaded;
  checkTls(exam, ["tls"], options.tls);
  checkTls(exam, ["leafnodes", "tls"], options.leafnodes.tls);
  checkTls(exam, ["cluster", "tls"], options.cluster?.tls ?? null);
  checkTls(exam, ["websocket", "tls"], options.websocket?.tls ?? null);
  for (const [i, { tls }] of (options.mqtt?.listeners ?? []).entries())
    checkTls(exam, ["mqtt", "listeners", i, "tls"], tls);
  for (const [i, remote] of options.leafnodes.remotes.entries()) {
    checkTls(exam, ["leafnodes", "remotes", i, "tls"], remote.tls);
  }
}

function checkTls(exam: Examination, at: readonly PlaceStep[], tls: TlsOptions | null): void {
  for (const member of ["certFile", "caFile"] as const) {
    const file = tls?.[member] ?? null;
    if (file === null) continue;
    let ends: number;
    try {
      ends = Date.parse(new X509Certificate(readFileSync(file)).validTo);
    } catch (error) {
      exam.add(
        "error",
        [...at, member],
        [
          `the certificate cannot be read: ${errorText(error)}`,
          "the server will not start",
          "give the path of a PEM file",
        ],
      );
      continue;
    }
    const left = ends - Date.now();
    if (left > 14 * DAY) continue;
    const when = new Date(ends).toISOString();
    exam.add(
      left <= 0 ? "error" : "warning",
      [...at, member],
      [
        `${file} ${left <= 0 ? "expired" : "expires"} at ${when}`,
        "TLS handshakes fail from then on",
        "renew it and reload the server",
      ],
    );
  }
}
