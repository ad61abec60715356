/** The system requests with which `frond fleet revoke` reaches the hub's servers, and their outcomes. */
import { setTimeout as sleep } from "node:timers/promises";
import { OLDER_JWT, unverifiedClaims } from "../../../../../auth/index.ts";
import { parseJson } from "../../../../../core/index.ts";
import type { Hub } from "../../../../../office/setup/plan.ts";
import type { Link } from "../../../client/connect.ts";
import { errorText } from "../../../errors.ts";
import { warn } from "../../../text/output.ts";
import { type Claims, membersOf } from "../../auth/claims.ts";
import type { RevokedUser } from "../../auth/revocation.ts";

/** Each connection's entry has its JWT, so a page has about 400 KB. */
const PAGE = 256;
const POLL = 200;

export interface NamedKey {
  readonly name: string;
  readonly key: string;
}

/** `name` is the word that the user gave, which may be the key. */
export type Chosen = RevokedUser & NamedKey;

export interface NotSaved {
  readonly reason: string;
  /** Whether a repeat can succeed without a change of the hub's files. */
  readonly mayPass?: boolean;
  /** Whether `create --update` would add `frond.save_revocations`. */
  readonly lacksSetting?: boolean;
  /** The machines that need their archives, unless all do. */
  readonly machines?: readonly Hub[];
  /** The commands that complete the key store. Until then, the archives lack revocations too. */
  readonly commands?: readonly string[];
}

export interface Saved {
  /** The logins that stay connected under one of the revoked names. */
  readonly connected: readonly NamedKey[];
}

export interface Answer {
  readonly id: string;
  readonly name: string;
  readonly data: Claims;
  /** The server's error, as the rest of a sentence that begins with the server. */
  readonly fault: string | null;
}

export type Answers = ReadonlyMap<string, Answer>;

export const updateSubject = (account: string): string =>
  `$SYS.REQ.ACCOUNT.${account}.CLAIMS.UPDATE`;
export const serverSubject = (id: string, request: string): string =>
  `$SYS.REQ.SERVER.${id}.${request}`;

/** Yields each server's answer until the command's timeout. */
async function* answersTo(link: Link, subject: string, payload: string): AsyncGenerator<Answer> {
  const maxWait = link.target.globals.timeoutMs;
  for await (const message of await link.nc.requestMany(subject, payload, { maxWait })) {
    const parsed = parseJson(message.string());
    const { server, data, error } = membersOf(parsed.ok && parsed.value);
    const { id, name } = membersOf(server);
    const fault = error === undefined ? null : faultOf(String(membersOf(error)["description"]));
    yield { id: String(id), name: String(name), data: membersOf(data), fault };
  }
}

/** Resolves with the answers by the servers' names, as soon as they are complete. */
export async function answersOf(
  link: Link,
  subject: string,
  payload: string,
  isComplete: (answers: Answers) => boolean,
): Promise<Answers> {
  const answers = new Map<string, Answer>();
  for await (const answer of answersTo(link, subject, payload))
    if (isComplete(answers.set(answer.name, answer))) break;
  return answers;
}

const faultOf = (description: string): string =>
  description.includes(OLDER_JWT)
    ? "has a newer account than the key store. Check this machine's clock. If the key store is from a backup, revoke the lost devices again by name"
    : `answered: ${description}`;

/** Resolves with the `data` of this server's answer. A server behind a leaf link may answer too. */
export async function ask(
  link: Link,
  id: string,
  subject: string,
  payload: string,
): Promise<Claims> {
  for await (const answer of answersTo(link, subject, payload)) {
    if (answer.id !== id) continue;
    if (answer.fault === null) return answer.data;
    throw new Error(`the hub ${answer.fault}`);
  }
  throw new Error(`the hub has not answered within ${link.target.globals.timeoutMs / 1000}s`);
}

/** The logins at these servers that have a revoked name or key. */
export async function connectedAt(
  link: Link,
  ids: readonly string[],
  account: string,
  users: readonly NamedKey[],
): Promise<NamedKey[]> {
  const found = ids.map((id) =>
    stillConnected(link, id, account, users).catch((error: unknown) => {
      warn(`cannot check that no device of that name is connected: ${errorText(error)}`);
      return [];
    }),
  );
  return (await Promise.all(found)).flat();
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
