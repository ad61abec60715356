/**
 * The option tables of `authorization` and of user entries, which accounts also use.
 *
 * Users in `authorization` belong to `$G`. `checks/cross-check.ts` checks that names are unique.
 */
import { CONNECTION_TYPES, type ConnectionType } from "../../core/index.ts";
import { flag, strictTextList, text, textList, timeout } from "./value-readers.ts";
import { isPublicNkey } from "../checks/nkey-format.ts";
import type {
  AuthCalloutOptions,
  AuthorizationOptions,
  NkeyUserOptions,
  UserOptions,
} from "../options.ts";
import { permissions, warnOfUnusableNames } from "./permissions.ts";
import { type Kind, type Reading, block, defineSchema, readBlock } from "./rows.ts";
import { type ConfigNode, display, displayUser, quote } from "../language/value.ts";

export const GLOBAL_ACCOUNT = "$G";

const connectionTypes: Kind<readonly ConnectionType[]> = {
  label: "list of connection types",
  read(node, reading, key) {
    const words = textList("allowed connection types").read(node, reading, key);
    if (words === undefined) return undefined;
    const types: ConnectionType[] = [];
    const unknown: string[] = [];
    for (const word of words) {
      const type = CONNECTION_TYPES.find((known) => known === word.toUpperCase());
      if (type === undefined) unknown.push(quote(word.toUpperCase()));
      else types.push(type);
    }
    if (unknown.length > 0) {
      return reading.error(node, `invalid connection types [${unknown.join(" ")}]`);
    }
    return types;
  },
};

/** `user` and `password` of a block that may name one user instead of a list. */
export const singleUser = (reload: "hot" | "restart") =>
  ({
    user: {
      aliases: ["username"],
      kind: text,
      fallback: "",
      reload,
      doc: "The user name, if there is only a single user.",
    },
    password: {
      aliases: ["pass"],
      kind: text,
      fallback: "",
      reload,
      doc: "The single user's password, as plain text or a bcrypt hash.",
    },
  }) as const;

/** A user entry, before it is classified as a password user or an nkey user. */
type UserEntry = Omit<UserOptions, "account"> & { readonly nkey: string };

export const USER = defineSchema<UserEntry>({
  name: "user",
  computed: {},
  rows: {
    user: {
      aliases: ["username"],
      kind: text,
      fallback: "",
      reload: "hot",
      doc: "The user name. With `verify_and_map`, a certificate's e-mail address, DNS name or subject.",
    },
    password: {
      aliases: ["pass"],
      kind: text,
      fallback: "",
      reload: "hot",
      doc: "The password, as plain text or a bcrypt hash.",
    },
    nkey: {
      aliases: [],
      kind: text,
      fallback: "",
      reload: "hot",
      doc: "The user's public nkey, instead of a name and password.",
    },
    permissions: {
      aliases: ["permission", "authorization"],
      kind: permissions,
      fallback: null,
      reload: "hot",
      doc: "The subjects that the user may publish and subscribe to.",
    },
    allowed_connection_types: {
      aliases: ["connection_types", "clients"],
      kind: connectionTypes,
      fallback: [],
      reload: "hot",
      doc: "The connection types that the user may use. An empty list allows all.",
    },
    proxy_required: {
      aliases: [],
      kind: flag,
      fallback: false,
      reload: "hot",
      doc: "Require the user to connect through a trusted proxy.",
    },
  },
});

/** The password users and the nkey users of one `users` list. */
export interface Users {
  readonly users: readonly UserOptions[];
  readonly nkeys: readonly NkeyUserOptions[];
}

/** Reads a `users` array, and assigns the users to `account`. */
export function readUsers(node: ConfigNode, reading: Reading, account: string): Users | undefined {
  if (node.value.kind !== "array") {
    const got = displayUser(node);
    // In an account, nats-server reports this error without a position.
    const place = account === GLOBAL_ACCOUNT || node.path !== null ? node : null;
    return reading.error(place, `Expected users field to be an array, got ${got}`);
  }
  const users: UserOptions[] = [];
  const nkeys: NkeyUserOptions[] = [];
  for (const item of node.value.items) {
    if (item.value.kind !== "map") {
      reading.error(item, `Expected user entry to be a map/struct, got ${displayUser(item)}`);
      continue;
    }
    const entry = readBlock(USER, item, reading);
    if (entry === undefined) continue;
    const { nkey, ...user } = entry;
    const fault = userFault(entry);
    if (fault !== null) reading.error(lastOf(item), fault);
    else if (nkey === "") users.push({ ...user, account });
    else {
      const { permissions, allowedConnectionTypes, proxyRequired } = user;
      nkeys.push({ nkey, account, permissions, allowedConnectionTypes, proxyRequired });
    }
  }
  return { users, nkeys };
}

function userFault({ nkey, user, password }: UserEntry): string | null {
  if (nkey === "") return user === "" ? "User entry requires a user" : null;
  if (!isPublicNkey(nkey, "U")) return "Not a valid public nkey for a user";
  const named = user !== "" || password !== "";
  return named ? "Nkey users do not take usernames or passwords" : null;
}

/** The last value of a map, which is where errors about the whole map are reported. */
function lastOf(node: ConfigNode): ConfigNode {
  return node.value.kind === "map" ? ([...node.value.entries.values()].at(-1) ?? node) : node;
}

/** Users without permissions of their own get the default ones. */
export function withDefaultPermissions<T extends Users>(
  list: T,
  defaults: UserOptions["permissions"],
): T {
  if (defaults === null) return list;
  const fill = <U extends UserOptions | NkeyUserOptions>(user: U): U =>
    user.permissions === null ? { ...user, permissions: defaults } : user;
  return { ...list, users: list.users.map(fill), nkeys: list.nkeys.map(fill) };
}

const publicKey = (letter: "A" | "X", fault: string): Kind<string> => ({
  label: "public nkey",
  read(node, reading, key) {
    const value = text.read(node, reading, key);
    if (value === undefined || isPublicNkey(value, letter)) return value;
    return reading.error(node, `${fault}, got ${quote(value)}`);
  },
});

const listOf = (what: string): Kind<readonly string[]> =>
  strictTextList(() => `Expected ${what} field to be an array, got *conf.token`);

const AUTH_CALLOUT = defineSchema<AuthCalloutOptions>({
  name: "auth_callout",
  computed: {},
  rows: {
    issuer: {
      aliases: [],
      kind: publicKey("A", "Expected callout user to be a valid public account nkey"),
      fallback: "",
      reload: "restart",
      doc: "The public account key that signs the service's responses. Required.",
    },
    account: {
      aliases: ["acc"],
      kind: text,
      fallback: GLOBAL_ACCOUNT,
      reload: "restart",
      doc: "The account in which the service runs.",
    },
    auth_users: {
      aliases: ["users"],
      kind: listOf("auth_users"),
      fallback: [],
      reload: "restart",
      doc: "Users that bypass the callout, such as the service's own user and administrators. Required.",
    },
    xkey: {
      aliases: ["key"],
      kind: publicKey("X", "Expected callout xkey to be a valid public xkey"),
      fallback: null,
      reload: "restart",
      doc: "The service's public curve key. If set, requests are encrypted.",
    },
    allowed_accounts: {
      aliases: [],
      kind: listOf("allowed accounts"),
      fallback: [],
      reload: "restart",
      doc: "If set, only users of these accounts and unknown users go through the callout.",
    },
  },
  unknownField: (key) => `Unknown field ${quote(key)} parsing authorization callout`,
  notMap: (node) => `Expected authorization callout to be a map/struct, got ${display(node)}`,
  finish(draft, node, reading) {
    if (reading.errors.some((e) => e.line === node.line && e.path === node.path && e.line > 0))
      return;
    if (draft.issuer === "") {
      reading.error(lastOf(node), "Authorization callouts require an issuer to be specified");
    } else if (draft.authUsers.length === 0) {
      const fault = "Authorization callouts require authorized users to be specified";
      reading.error(lastOf(node), fault);
    }
  },
});

export const AUTHORIZATION = defineSchema<AuthorizationOptions, "users" | "nkeys">({
  name: "authorization",
  rows: {
    ...singleUser("hot"),
    token: {
      aliases: [],
      kind: text,
      fallback: "",
      reload: "hot",
      doc: "A shared secret that clients send instead of a user name, as plain text or a bcrypt hash.",
    },
    timeout: {
      aliases: [],
      kind: timeout("authorization config", 60_000),
      fallback: null,
      reload: "hot",
      doc: "Time for a client to authenticate. Defaults to 2 s, or with TLS to the TLS timeout plus 1 s.",
    },
    default_permissions: {
      aliases: ["default_permission", "permissions"],
      kind: permissions,
      fallback: null,
      reload: "hot",
      doc: "Permissions for users that have none of their own.",
    },
    auth_callout: {
      aliases: ["auth_hook"],
      kind: block(AUTH_CALLOUT),
      fallback: null,
      reload: "restart",
      doc: "Delegate authentication to a NATS service.",
    },
    proxy_required: {
      aliases: [],
      kind: flag,
      fallback: false,
      reload: "restart",
      doc: "Accept only clients that connect through a trusted proxy.",
    },
  },
  computed: { users: [], nkeys: [] },
  directives: {
    users: {
      aliases: [],
      label: "list of users",
      schema: USER,
      reload: "hot",
      doc: "Users of the global account `$G`, each with a name and password or with an nkey.",
      apply(draft, node, reading) {
        const list = readUsers(node, reading, GLOBAL_ACCOUNT);
        if (list !== undefined) Object.assign(draft, list);
        reading.given("users");
      },
    },
  },
  finish(draft, node, reading) {
    const filled = withDefaultPermissions(draft, draft.defaultPermissions);
    warnOfUnusableNames(filled.users, node, reading);
    draft.users = filled.users;
    draft.nkeys = filled.nkeys;
  },
});
