/** Reads and validates user claims. Scoped signing keys use the same permissions and limits. */
import type { Millis, Permissions, SubjectRules } from "../../core/index.ts";
import { isKeyId } from "../keys/nkeys.ts";
import { normalizePermissions } from "../users/users.ts";
import { error, subjectIssues, timeIssues, type Issue } from "./validation-issues.ts";
import { isZone, parseTimeOfDay, type TimeWindow } from "./time-windows.ts";
import { parseNetwork } from "./cidr.ts";
import type { NatsOf } from "./schemas.ts";
import { ClaimsError, type CommonClaims, type Jwt } from "./jwt.ts";

/** The allow and deny lists of claims. An empty allow list restricts nothing. */
export interface SubjectClaims {
  readonly allow: readonly string[];
  readonly deny: readonly string[];
}

export interface PermissionClaims {
  readonly publish: SubjectClaims;
  readonly subscribe: SubjectClaims;
  /** `ttl` in nanoseconds. */
  readonly responses: { readonly max: number; readonly ttl: number } | null;
}

/** A user's permissions and limits, from its JWT or a scope template. -1 means unlimited. */
export interface UserRights {
  readonly permissions: PermissionClaims;
  readonly maxSubscriptions: number;
  readonly maxData: number;
  readonly maxPayload: number;
  readonly networks: readonly string[];
  readonly windows: readonly TimeWindow[];
  /** An IANA zone, or "" or `Local` for the server's own. */
  readonly zone: string;
  readonly bearer: boolean;
  readonly proxyRequired: boolean;
  readonly connectionTypes: readonly string[];
}

export interface UserClaims extends CommonClaims {
  readonly rights: UserRights;
  /** The account that the issuer, a signing key, belongs to; "" if the account itself signed. */
  readonly issuerAccount: string;
}

/** The account that the user JWT claims to belong to. */
export function accountOf(user: UserClaims): string {
  return user.issuerAccount === "" ? user.issuer : user.issuerAccount;
}

export function readUser(jwt: Jwt): UserClaims {
  if (jwt.kind !== "user") throw new ClaimsError("not user claim");
  const { kind: _kind, version, nats, ...common } = jwt;
  return { ...common, rights: readRights(nats, version === 1 ? -1 : 0) };
}

/** Reads the rights of a user or template. `absent` is the value for missing limits. */
export function readRights(nats: NatsOf<"user">, absent: number): UserRights {
  return {
    permissions: readPermissions(nats),
    maxSubscriptions: nats.subs ?? absent,
    maxData: nats.data ?? absent,
    maxPayload: nats.payload ?? absent,
    networks: nats.src ?? [],
    windows: (nats.times ?? []).map(({ start = "", end = "" }) => ({ start, end })),
    zone: nats.times_location ?? "",
    bearer: nats.bearer_token ?? false,
    proxyRequired: nats.proxy_required ?? false,
    connectionTypes: nats.allowed_connection_types ?? [],
  };
}

type PermissionMembers = Pick<NatsOf<"user">, "pub" | "sub" | "resp">;

export function readPermissions({ pub, sub, resp }: PermissionMembers): PermissionClaims {
  const lists = ({ allow = [], deny = [] }: typeof pub = {}): SubjectClaims => ({ allow, deny });
  const publish = lists(pub);
  // In nats-server, `allow: []` beside a deny list allows nothing, unlike an absent or null list.
  // That holds only for publishing. With `resp`, the user is limited to responses anyway.
  const isClosed = pub?.allow?.length === 0 && publish.deny.length > 0 && resp === undefined;
  return {
    publish: isClosed ? { allow: [], deny: [...publish.deny, ">"] } : publish,
    subscribe: lists(sub),
    responses: resp === undefined ? null : { max: resp.max ?? 0, ttl: resp.ttl ?? 0 },
  };
}

/** The permissions as the core takes them; null if the claims restrict nothing. */
export function permissionsOf(claims: PermissionClaims): Permissions | null {
  const { publish, subscribe, responses } = claims;
  const lists = [publish.allow, publish.deny, subscribe.allow, subscribe.deny];
  if (responses === null && lists.every((list) => list.length === 0)) return null;
  return normalizePermissions({
    publish: rulesOf({ ...publish, deny: publish.deny.map(withoutQueue) }),
    subscribe: rulesOf(subscribe),
    responses:
      responses === null
        ? null
        : { max: responses.max, expires: responses.ttl < 0 ? -1 : responses.ttl / 1e6 },
  });
}

/** A publish rule with a queue would match nothing. nats-server denies its subject. */
function withoutQueue(entry: string): string {
  return /[^ \t\n\r\f]+/.exec(entry)?.[0] ?? entry;
}

function rulesOf({ allow, deny }: SubjectClaims): SubjectRules {
  return { allow: allow.length === 0 ? null : allow, deny };
}

/** Whether nothing at all is granted or limited, as a scoped signing key demands of its users. */
export function isBlank(rights: UserRights): boolean {
  return (
    permissionsOf(rights.permissions) === null &&
    rights.maxSubscriptions === 0 &&
    rights.maxData === 0 &&
    rights.maxPayload === 0 &&
    rights.networks.length === 0 &&
    rights.windows.length === 0 &&
    rights.zone === "" &&
    !rights.bearer &&
    !rights.proxyRequired &&
    rights.connectionTypes.length === 0
  );
}

export function userIssues(user: UserClaims, now: Millis): readonly Issue[] {
  const { issuerAccount } = user;
  const issues = [...timeIssues(user, now), ...rightsIssues(user.rights)];
  if (issuerAccount !== "" && !isKeyId(issuerAccount, "account")) {
    issues.push(error("account_id is not an account public key"));
  }
  return issues;
}

function rightsIssues(rights: UserRights): readonly Issue[] {
  const issues = [...permissionIssues(rights.permissions)];
  for (const network of rights.networks) {
    if (parseNetwork(network) === null) {
      issues.push(error(`invalid cidr "${network}" in user src limits`));
    }
  }
  for (const { start, end } of rights.windows) {
    issues.push(...clockIssues("start", start), ...clockIssues("end", end));
  }
  if (rights.zone !== "" && !isZone(rights.zone)) {
    const cause = `unknown time zone ${rights.zone}`;
    issues.push(error(`could not parse iana time zone by name: ${cause}`));
  }
  return issues;
}

function clockIssues(which: "start" | "end", time: string): readonly Issue[] {
  if (time === "") {
    const member = which === "start" ? "a start" : "an end";
    return [error(`time ranges ${which} must contain ${member}`)];
  }
  if (parseTimeOfDay(time) !== null) return [];
  return [error(`${which} in time range is invalid "${time}"`)];
}

export function permissionIssues(permissions: PermissionClaims): readonly Issue[] {
  const { publish, subscribe } = permissions;
  return [
    ...[...subscribe.allow, ...subscribe.deny].flatMap((entry) => entryIssues(entry, true)),
    ...[...publish.allow, ...publish.deny].flatMap((entry) => entryIssues(entry, false)),
  ];
}

function entryIssues(entry: string, mayNameQueue: boolean): readonly Issue[] {
  const words = entry.split(" ");
  const [subject = "", queue] = words;
  if (words.length > 2) return [error(`Permission Subject "${entry}" contains too many spaces`)];
  if (queue === undefined) return subjectIssues(subject);
  const issues = [...subjectIssues(subject), ...subjectIssues(queue)];
  if (!mayNameQueue) {
    issues.push(error(`Permission Subject "${entry}" is not allowed to contain queue`));
  }
  return issues;
}
