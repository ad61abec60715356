/**
 * Builds the client's authenticators from a context's user, creds, nkey, JWT or token.
 *
 * A secret may be a path, `file://PATH`, `env://NAME`, `data:;base64,…`, `op://…` (read by the
 * 1Password command) or `nsc://OPERATOR/ACCOUNT/USER` (read by nsc).
 */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import type { Authenticator } from "@nats-io/transport-node";
import {
  jwtAuthenticator,
  tokenAuthenticator,
  usernamePasswordAuthenticator,
} from "@nats-io/transport-node";
import type { ContextSettings } from "./context-store.ts";
import { expandPath } from "./context-store.ts";
import { decoratedJwt, parseCredentials, findSeed } from "../../../auth/index.ts";
import { CliError, errorText } from "../errors.ts";
import { seedAuthenticator } from "../../../platform/clients/authenticators.ts";

/**
 * One authenticator for each kind of credentials in the settings; none for an anonymous connection.
 */
export function authenticators(settings: ContextSettings): Authenticator[] {
  const result: Authenticator[] = [];
  if (settings.user !== "") {
    result.push(usernamePasswordAuthenticator(settings.user, literal(settings.password)));
  } else if (settings.creds !== "") {
    result.push(fromCredentials(settings.creds));
  } else if (settings.nkey !== "") {
    result.push(fromSeed(secret(settings.nkey), nameOf(settings.nkey)));
  } else if (settings.user_jwt !== "") {
    const jwt = decoratedJwt(literal(settings.user_jwt));
    const seed = settings.user_seed;
    result.push(
      seed === "" ? jwtAuthenticator(jwt) : fromSeed(literal(seed), "the user seed", jwt),
    );
  }
  if (settings.token !== "") result.push(tokenAuthenticator(literal(settings.token)));
  return result;
}

function fromCredentials(reference: string): Authenticator {
  const parsed = parseCredentials(secret(reference));
  if (typeof parsed !== "string") return fromSeed(parsed.seed, nameOf(reference), parsed.jwt);
  throw new CliError(`nats: credentials file ${nameOf(reference)} ${parsed}`);
}

/** A reference as errors show it. A `data:` URL contains the secret itself. */
function nameOf(reference: string): string {
  return scheme(reference) === "data" ? "embedded in the context" : `"${reference}"`;
}

/** Resolves a context's `nsc` key: nsc supplies the credentials and URLs that the context lacks. */
export function withNscProfile(settings: ContextSettings): ContextSettings {
  if (settings.nsc === "") return settings;
  const { creds, url } = nscProfile(`nsc://${settings.nsc.replace(/^nsc:\/\//i, "")}`);
  return { ...settings, nsc: "", creds: settings.creds || creds, url: settings.url || url };
}

/** Replaces the paths of creds, nkey, JWT and seed with the files' contents. */
export function embedCredentials(settings: ContextSettings): void {
  for (const key of ["creds", "nkey", "user_jwt", "user_seed"] as const) {
    const value = settings[key];
    if (value === "" || (scheme(value) !== "" && scheme(value) !== "file")) continue;
    settings[key] = `data:;base64,${Buffer.from(secret(value)).toBase64()}`;
  }
}

/** The path in a TLS setting. Unlike other secrets, these must be files. */
export function tlsPath(value: string, key: string): string {
  const kind = scheme(value);
  if (kind !== "" && kind !== "file") {
    throw new CliError(`${key}: scheme "${kind}" not supported (file/bare only)`);
  }
  const path = filePath(value);
  if (!existsSync(path)) throw new CliError(`nats: open ${path}: no such file or directory`);
  return path;
}

/** Reads the secret that a path or reference points to. */
function secret(reference: string): string {
  const kind = scheme(reference);
  switch (kind) {
    case "":
    case "file":
      return readSecret(filePath(reference));
    case "env": {
      const name = reference.slice("env://".length);
      const value = process.env[name];
      if (!value) throw new CliError(`environment variable ${name} is not set`);
      return value;
    }
    case "data":
      return Buffer.from(reference.replace(/^data:[^,]*,/i, ""), "base64").toString("utf8");
    case "op":
      return run("op", ["read", reference]);
    case "nsc":
      return readSecret(nscProfile(reference).creds);
    default:
      throw new CliError(`cannot read a secret from "${kind}:"`);
  }
}

/** Returns the value itself, unless it is a reference or the path of an existing file. */
function literal(value: string): string {
  if (["file", "env", "data", "op", "nsc"].includes(scheme(value))) return secret(value).trim();
  return value.includes("/") && existsSync(value) ? readSecret(value).trim() : value;
}

/** Signs with the seed in a text such as a creds file. */
function fromSeed(text: string, source: string, jwt?: string): Authenticator {
  const seed = findSeed(text);
  if (seed === undefined) throw new CliError(`nats: no nkey seed found in ${source}`);
  try {
    return seedAuthenticator(seed, jwt);
  } catch (error) {
    throw new CliError(`nats: cannot sign with ${source}: ${errorText(error)}`, 1, error);
  }
}

function readSecret(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    const reason = error instanceof Error && "code" in error ? error.code : "";
    throw new CliError(
      `nats: open ${path}: ${reason === "ENOENT" ? "no such file or directory" : String(reason)}`,
    );
  }
}

interface NscProfile {
  readonly user_creds?: string;
  readonly operator?: { readonly service?: readonly string[] | null };
}

function nscProfile(reference: string): { creds: string; url: string } {
  const profile = JSON.parse(run("nsc", ["generate", "profile", reference])) as NscProfile | null;
  if (!profile?.user_creds) throw new CliError(`nsc knows no credentials for ${reference}`);
  return { creds: profile.user_creds, url: profile.operator?.service?.join(",") ?? "" };
}

function run(command: string, args: string[]): string {
  const done = spawnSync(command, args, { encoding: "utf8" });
  if (done.status === 0) return done.stdout;
  throw new CliError(`${command} failed: ${done.error?.message ?? done.stderr.trim()}`);
}

function filePath(reference: string): string {
  return expandPath(reference.replace(/^file:\/\//i, ""));
}

/** The scheme of a reference in lower case; empty for a path or a bare value. */
function scheme(reference: string): string {
  return /^([a-z][a-z0-9+.-]+):/i.exec(reference)?.[1]?.toLowerCase() ?? "";
}
