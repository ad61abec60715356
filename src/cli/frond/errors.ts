/**
 * The error messages and exit codes of `frond` commands.
 *
 * All errors of the client library are translated here into the texts of the `nats` command, which
 * users and scripts already know.
 */
import { errors } from "@nats-io/transport-node";
import { SetupError } from "../../office/setup/errors.ts";
import { KEY_USAGE_ADVICE } from "../../transports/node/tls/key-usage.ts";
import { tlsAlert } from "../../transports/tls-alert.ts";

/** Ends the command with one line on standard error. */
export class CliError extends Error {
  override name = "CliError";
  readonly exitCode: number;

  constructor(message: string, exitCode = 1, cause?: unknown) {
    super(message, { cause });
    this.exitCode = exitCode;
  }
}

const UNREACHABLE = new Set([
  "ECONNREFUSED",
  "ECONNRESET",
  "EHOSTUNREACH",
  "ENETUNREACH",
  "ENOTFOUND",
  "EAI_AGAIN",
  "ETIMEOUT",
  "ETIMEDOUT",
  "EPIPE",
]);

/** The error codes for a rejected server certificate. */
const CERTIFICATE =
  /^(?:UNABLE_TO_(?:VERIFY|GET)|SELF_SIGNED|DEPTH_ZERO|CERT_|ERR_TLS_CERT_ALTNAME|HOSTNAME_MISMATCH)/;

const UNTRUSTED = /unable to (?:verify|get)|self[- ]signed/i;

/**
 * The client errors that get the prefix `nats:`. A function, so that the client is loaded lazily.
 */
const clientErrors = () => [
  errors.ClosedConnectionError,
  errors.ConnectionError,
  errors.InvalidArgumentError,
  errors.ProtocolError,
  errors.RequestError,
];

/** The text of an error as `nats` words it. */
export function errorText(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  if (error instanceof CliError || error instanceof SetupError) return error.message;
  if (error instanceof errors.InvalidSubjectError) return "nats: invalid subject";
  if (error instanceof errors.TimeoutError) return "nats: timeout";
  if (error instanceof errors.AuthorizationError) {
    return `nats: ${error.message.replace(/^'|'$/g, "")}`;
  }
  if (error instanceof errors.PermissionViolationError) {
    return `nats: permissions violation: ${error.message.replace(/^'|'$/g, "")}`;
  }
  if (errorCode(error, (name) => name === "INVALID_PURPOSE") !== undefined) {
    return `nats: tls error: tls: failed to verify certificate: x509: ${KEY_USAGE_ADVICE}`;
  }
  const alert = tlsAlert(error);
  if (alert !== null) return `nats: ${alert.error}`;
  const code = errorCode(error, (name) => CERTIFICATE.test(name));
  if (code !== undefined || UNTRUSTED.test(error.message)) {
    return `nats: tls error: tls: failed to verify certificate: x509: ${certificateFault(error)}`;
  }
  if (isUnreachable(error)) return `nats: no servers available for connection${unknownHost(error)}`;
  if (/max_payload size exceeded|Maximum Payload Violation/i.test(error.message)) {
    return "nats: maximum payload exceeded";
  }
  if (/^invalid subject$/i.test(error.message)) return "nats: invalid subject";
  if (error.message === "server does not support 'tls'") {
    return "nats: secure connection not available";
  }
  return clientErrors().some((kind) => error instanceof kind)
    ? `nats: ${error.message}`
    : error.message;
}

/** Whether the server's certificate is valid but for another name. */
export function isWrongCertificateName(error: unknown): boolean {
  return errorCode(error, (code) => code === "ERR_TLS_CERT_ALTNAME_INVALID") !== undefined;
}

/** Whether no server answered at all, as opposed to one that rejected the connection. */
export function isUnreachable(error: Error): boolean {
  if (errorCode(error, (code) => UNREACHABLE.has(code)) !== undefined) return true;
  return /^connection refused$|ECONNREFUSED|ENOTFOUND|EHOSTUNREACH/.test(error.message);
}

/** The first matching code in an error and its chain of causes. */
function errorCode(error: unknown, like: (code: string) => boolean): string | undefined {
  for (let e: unknown = error; e instanceof Error; e = e.cause) {
    if ("code" in e && typeof e.code === "string" && like(e.code)) return e.code;
  }
  return undefined;
}

function certificateFault(error: Error): string {
  return UNTRUSTED.test(error.message)
    ? `certificate signed by unknown authority (${error.message})`
    : error.message;
}

function unknownHost(error: unknown): string {
  const unknown = errorCode(error, (code) => code === "ENOTFOUND" || code === "EAI_AGAIN");
  if (unknown === undefined || !(error instanceof Error)) return "";
  const host = "hostname" in error ? ` ${String(error.hostname)}` : "";
  return `: lookup${host}: no such host`;
}
