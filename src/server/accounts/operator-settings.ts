/**
 * Derives the operator mode settings from the options: trusted keys, resolver and system account.
 * Conflicting settings are rejected with nats-server's texts. This file opens and fetches nothing.
 */
import {
  allowsKeys,
  decodeAs,
  idOfKey,
  lapseOf,
  NEEDS_ML_DSA,
  operatorFault,
  readOperator,
  sentinelFault,
  strictKeys,
  trustedKeys,
  type Crypto,
  type OperatorClaims,
  type OperatorTrust,
} from "../../auth/index.ts";
import { algorithmOfNkey } from "../../core/bytes/ml-dsa-nkey.ts";
import { mlDsaKeysOf, type Options, type ResolverOptions } from "../../config/index.ts";
import { StartError } from "../../runtime/start-error.ts";
import { NATS_VERSION } from "../../runtime/version.ts";

export interface OperatorSettings {
  /** Empty where only trusted keys are configured. */
  readonly operators: readonly OperatorClaims[];
  readonly trust: OperatorTrust;
  readonly resolver: ResolverOptions;
  /** "" if there is no system account. */
  readonly systemAccount: string;
}

/**
 * Returns null without operators or trusted keys. Throws a StartError for invalid settings. The
 * JWTs in `running` may have expired, so that a reload can still change other options.
 */
export function operatorSettings(
  options: Options,
  platform: Crypto,
  running: readonly string[] = [],
): OperatorSettings | null {
  // A reload must judge by the new list before it is in force.
  const allowedAlgorithms = { value: options.allowedAlgorithms };
  const crypto = Object.create(platform, { allowedAlgorithms }) as Crypto;
  checkKeys(options, crypto);
  const operators = options.operator.map((jwt) => {
    const decoded = decodeAs(crypto, jwt, readOperator);
    if (!decoded.ok) throw refusal(`error parsing operator JWT: ${decoded.error}`);
    const lapse = running.includes(jwt) ? null : lapseOf([decoded.claims], crypto.now());
    if (lapse !== null) throw refusal(`operator ${decoded.claims.subject} is not valid: ${lapse}`);
    return decoded.claims;
  });
  if (operators.length === 0 && options.trustedKeys.length === 0) return null;
  const [only] = operators.length === 1 ? operators : [];
  const settings: OperatorSettings = {
    operators,
    trust: trustOf(options, operators, crypto),
    resolver: options.resolver ?? ofOperator(only),
    systemAccount: options.systemAccount ?? systemAccountsOf(operators)[0] ?? "",
  };
  const fault = settingsFault(options, settings, crypto);
  if (fault !== null) throw refusal(fault);
  return settings;
}

/** Checks that this server can use the keys in the options, in operator mode or not. */
function checkKeys(options: Options, crypto: Crypto): void {
  if (mlDsaKeysOf(options).length > 0 && crypto.mlDsa === undefined) throw refusal(NEEDS_ML_DSA);
  const issuer = options.authorization?.authCallout?.issuer;
  const algorithm = algorithmOfNkey(issuer ?? "");
  if (issuer === undefined || allowsKeys(crypto, algorithm)) return;
  const name = algorithm.toLowerCase();
  throw refusal(`auth_callout issuer "${issuer}" uses disallowed algorithm "${name}"`);
}

function trustOf(
  options: Options,
  operators: readonly OperatorClaims[],
  crypto: Crypto,
): OperatorTrust {
  if (operators.length === 0) {
    const keys = new Map(options.trustedKeys.map((key) => [idOfKey(crypto, key), key]));
    return { trustedKeys: [...keys.keys()], strictKeys: [], keys };
  }
  const keys = new Map(operators.flatMap((operator) => [...(operator.keys ?? [])]));
  return {
    trustedKeys: trustedKeys(operators),
    strictKeys: strictKeys(operators),
    keys,
    operators,
  };
}

function systemAccountsOf(operators: readonly OperatorClaims[]): readonly string[] {
  return [...new Set(operators.map((one) => one.systemAccount))].filter((name) => name !== "");
}

function refusal(text: string): StartError {
  return new StartError("BAD_OPTIONS", text);
}

/**
 * The default resolver: the account server named by the only operator, which `nsc push` also uses.
 */
function ofOperator(operator: OperatorClaims | undefined): ResolverOptions {
  if (operator === undefined) return { type: "memory" };
  return { type: "url", url: `${operator.accountServerUrl}/accounts` };
}

function settingsFault(
  options: Options,
  { operators, resolver, systemAccount }: OperatorSettings,
  crypto: Crypto,
): string | null {
  const [named = "", other] = systemAccountsOf(operators);
  if (other !== undefined) return "system_account in operator JWTs must be identical";
  if (named !== "" && options.systemAccount !== null && options.systemAccount !== named) {
    return "system_account in config and operator JWT must be identical";
  }
  const shared = resolver.type === "full" || resolver.type === "cache";
  // Without an operator, a FULL or CACHE resolver fails to start with a different error.
  if (shared && operators.length > 0 && systemAccount === "") {
    return (
      "using nats based account resolver - the system account needs to be specified in " +
      "configuration or the operator jwt"
    );
  }
  return (
    operatorFault(operators, NATS_VERSION) ?? sentinelFault(crypto, options.defaultSentinel ?? "")
  );
}

/** Returns the options with the system account that operator mode has determined. */
export function withOperator(options: Options, settings: OperatorSettings | null): Options {
  const systemAccount = settings?.systemAccount ?? "";
  return systemAccount === "" ? options : { ...options, systemAccount };
}
