/** The flags for the limits and permissions of a user, or of all users of a scoped signing key. */
import type { Command } from "commander";
import {
  devicePermissions,
  resultSubject,
  statusSubject,
} from "../../../../fleet/contract/names.ts";
import { wholeNumber } from "../../flags.ts";
import { type Claims, membersOf, texts } from "./claims.ts";
import type { KeyPair } from "../../../../auth/index.ts";

export interface RightsFlags {
  readonly payload?: number;
  readonly subscriptions?: number;
  readonly bearer?: boolean;
  readonly pubAllow?: string[] | undefined;
  readonly pubDeny?: string[] | undefined;
  readonly subAllow?: string[] | undefined;
  readonly subDeny?: string[] | undefined;
}

export const NO_LIMITS: Claims = { subs: -1, data: -1, payload: -1 };

export function withRights(command: Command): Command {
  return command
    .option("--payload <bytes>", "Limit on the payloads that the user publishes", wholeNumber)
    .option(
      "--subscriptions <number>",
      "Limit on the subscriptions of each connection",
      wholeNumber,
    )
    .option("--bearer", "Let the JWT alone log in, without the seed")
    .option("--no-bearer", "Require a signed nonce at login")
    .option("--pub-allow <subject...>", "Subjects that the user may publish on")
    .option("--pub-deny <subject...>", "Subjects that the user must not publish on")
    .option("--sub-allow <subject...>", "Subjects that the user may receive")
    .option("--sub-deny <subject...>", "Subjects that the user must not receive");
}

export function givenRights(flags: RightsFlags, before: Claims): Claims {
  const rules = (name: "pub" | "sub", allow?: string[], deny?: string[]): Claims => ({
    [name]: {
      ...membersOf(before[name]),
      ...(allow !== undefined && { allow }),
      ...(deny !== undefined && { deny }),
    },
  });
  return {
    ...rules("pub", flags.pubAllow, flags.pubDeny),
    ...rules("sub", flags.subAllow, flags.subDeny),
    ...(flags.payload !== undefined && { payload: flags.payload }),
    ...(flags.subscriptions !== undefined && { subs: flags.subscriptions }),
    ...(flags.bearer !== undefined && { bearer_token: flags.bearer }),
  };
}

/** The scope of a new signing key. With `fleet`, its users also get the permissions of a device. */
export function newScope(
  { publicKey }: KeyPair,
  role: string,
  flags: RightsFlags & { readonly fleet?: boolean },
): Claims {
  const { publish, subscribe } = devicePermissions("{{name()}}");
  const { pubAllow = [], subAllow = [] } = flags;
  const ofFleet = {
    pubAllow: [...new Set([...publish, ...pubAllow])],
    subAllow: [...new Set([...subscribe, ...subAllow])],
  };
  const template = {
    ...NO_LIMITS,
    ...givenRights({ ...flags, ...(flags.fleet === true && ofFleet) }, {}),
  };
  return { kind: "user_scope", key: publicKey, role, template };
}

/**
 * Lets the devices of a fleet's signing key publish results.
 * Null if the key has that permission, or is not a fleet's.
 */
export function withResults(scope: Claims): Claims | null {
  const template = membersOf(scope["template"]);
  const pub = membersOf(template["pub"]);
  const allow = texts(pub["allow"]);
  const results = resultSubject("{{name()}}", ">");
  if (!allow.includes(statusSubject("{{name()}}")) || allow.includes(results)) return null;
  return { ...scope, template: { ...template, pub: { ...pub, allow: [...allow, results] } } };
}
