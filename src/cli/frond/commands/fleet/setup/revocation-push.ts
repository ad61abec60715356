/**
 * Pushes the account's JWT to a hub that saves its revocations. Any other hub gets no push, because it
 * would close the device's link and admit the device again after a restart.
 */
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { OLDER_JWT, unverifiedClaims } from "../../../../../auth/index.ts";
import { credsText } from "../../../../../auth/keys/creds-text.ts";
import { parseJson } from "../../../../../core/index.ts";
import type { FleetFolder } from "../../../../../office/setup/folder.ts";
import { isCluster } from "../../../../../office/setup/plan.ts";
import { type Link, type Target, withLink } from "../../../client/connect.ts";
import { errorText } from "../../../errors.ts";
import type { Globals } from "../../../globals.ts";
import { warn } from "../../../text/output.ts";
import { type Claims, membersOf } from "../../auth/claims.ts";
import { type Place, userIssuer } from "../../auth/issuer.ts";
import { placeOfFleet } from "./key-store.ts";
import { hubTarget, loggedIn } from "./office.ts";

/** Each connection's entry has its JWT, so a page has about 400 KB. */
const PAGE = 256;
const POLL = 200;

export interface NamedKey {
  readonly name: string;
  readonly key: string;
}

export interface NotSaved {
  readonly reason: string;
  /** Whether a repeat can succeed without a change of the hub's files. */
  readonly mayPass?: boolean;
  /** Whether `create --update` would add `frond.save_revocations`. */
  readonly lacksSetting?: boolean;
}

export interface Saved {
  /** The logins that stay connected under one of the revoked names. */
  readonly connected: readonly NamedKey[];
}

const updateSubject = (account: string): string => `$SYS.REQ.ACCOUNT.${account}.CLAIMS.UPDATE`;
const serverSubject = (id: string, request: string): string => `$SYS.REQ.SERVER.${id}.${request}`;

export async function pushRevocations(
  globals: Globals,
  folder: FleetFolder,
  users: readonly NamedKey[],
): Promise<Saved | NotSaved> {
  if (isCluster(folder.record))
    return { reason: "a cluster takes revocations only from its archives" };
  const place = placeOfFleet(folder);
  try {
    const to = asSystemUser(hubTarget(globals, folder), place);
    return await loggedIn(to, folder, withLink, (link: Link) => push(link, place, users));
  } catch (error) {
    return { reason: errorText(error), mayPass: true };
  }
}

/** The user's key never leaves this process. It has no expiry, which a wrong clock could defeat. */
function asSystemUser({ globals, settings }: Target, place: Place): Target {
  const { store, operator, account } = place;
  const system = store.account(operator.name, String(operator.token.nats["system_account"]));
  const inbox = `_INBOX.${randomUUID()}`;
  const requests = ["VARZ", "CONNZ"].map((request) => serverSubject("*", request));
  const { jwt, seed } = userIssuer(
    { ...place, account: system },
    { pubAllow: [updateSubject(account.token.subject), ...requests], subAllow: [`${inbox}.>`] },
  ).create("frond fleet revoke");
  const creds = `data:;base64,${Buffer.from(credsText(jwt, seed)).toString("base64")}`;
  return { globals, settings: { ...settings, user: "", token: "", creds, inbox_prefix: inbox } };
}

async function push(
  link: Link,
  { account }: Place,
  users: readonly NamedKey[],
): Promise<Saved | NotSaved> {
  link.logsErrors = false;
  const id = link.nc.info?.server_id ?? "";
  const refusal = refusalOf(await ask(link, id, serverSubject(id, "VARZ"), ""));
  if (refusal !== null) return refusal;
  const { subject } = account.token;
  const answer = await ask(link, id, updateSubject(subject), account.jwt);
  if (answer["revocations_saved"] !== true) throw new Error("the hub has not confirmed the save");
  const connected = await stillConnected(link, id, subject, users).catch((error: unknown) => {
    warn(`cannot check that no device of that name is connected: ${errorText(error)}`);
    return [];
  });
  return { connected };
}

/** Reads `/varz`. The metadata proves nothing, because every server shows keys that it ignores. */
function refusalOf(varz: Claims): NotSaved | null {
  if (varz["saves_revocations"] !== true) {
    const keys = Object.keys(membersOf(varz["metadata"])).map((key) => key.toLowerCase());
    return {
      reason:
        "the hub does not save revocations, which needs Frond 0.11.0 or later with frond.save_revocations",
      lacksSetting: !keys.includes("frond.save_revocations"),
    };
  }
  const hasPeers = membersOf(varz["cluster"])["cluster_port"] ?? membersOf(varz["gateway"])["port"];
  return hasPeers === undefined
    ? null
    : { reason: "the hub has a cluster or gateways, whose other servers may miss a push" };
}

/** Resolves with the `data` of this server's answer. A server behind a leaf link may answer too. */
async function ask(link: Link, id: string, subject: string, payload: string): Promise<Claims> {
  const maxWait = link.target.globals.timeoutMs;
  for await (const message of await link.nc.requestMany(subject, payload, { maxWait })) {
    const parsed = parseJson(message.string());
    const { server, data, error } = membersOf(parsed.ok && parsed.value);
    if (membersOf(server)["id"] !== id) continue;
    if (error === undefined) return membersOf(data);
    const text = String(membersOf(error)["description"]);
    throw new Error(
      text.includes(OLDER_JWT)
        ? "the hub has a newer account than the key store. Check this machine's clock. If the key store is from a backup, revoke the lost devices again by name"
        : `the hub answered: ${text}`,
    );
  }
  throw new Error(`the hub has not answered within ${maxWait / 1000}s`);
}

/** A hub closes revoked links in time slices, so this waits until it has. */
async function stillConnected(
  link: Link,
  id: string,
  account: string,
  users: readonly NamedKey[],
): Promise<NamedKey[]> {
  if (users.length === 0) return [];
  const keys = new Set(users.map(({ key }) => key));
  const names = new Set(users.map(({ name }) => name));
  const deadline = performance.now() + link.target.globals.timeoutMs;
  for (; ; await sleep(POLL)) {
    const logins = await loginsAt(link, id, account);
    if (!logins.some(({ key }) => keys.has(key)) || performance.now() > deadline)
      return logins.filter(({ name, key }) => names.has(name) || keys.has(key));
  }
}

/** The name comes from the user's JWT, because a device can announce any name. */
async function loginsAt(link: Link, id: string, acc: string): Promise<NamedKey[]> {
  const logins: NamedKey[] = [];
  for (let offset = 0; ; offset += PAGE) {
    const request = JSON.stringify({ acc, auth: true, offset, limit: PAGE });
    const { connections } = await ask(link, id, serverSubject(id, "CONNZ"), request);
    const page: unknown[] = Array.isArray(connections) ? connections : [];
    for (const { jwt, authorized_user: key } of page.map(membersOf))
      logins.push({ name: String(unverifiedClaims(String(jwt))?.["name"]), key: String(key) });
    if (page.length < PAGE) return logins;
  }
}
