/**
 * Finds the names that `issue` would give a second key, as after a restore from an older backup.
 * 1. A name is suspect if the key store lacks it, and the hub has a status of it.
 * 2. A status does not name its key. The name's archive and the hub's connections may show the login.
 * 3. A name is cleared only if such a login was found, and each one is revoked.
 */
import { existsSync } from "node:fs";
import { unverifiedClaims } from "../../auth/index.ts";
import { json, messageOf, printable } from "../../core/index.ts";
import { STATUS_STREAM } from "../../fleet/contract/names.ts";
import { absentIf, CODES, type JetStreamApi } from "../manager/api.ts";
import { senderOf } from "../manager/statuses.ts";
import { someOf } from "../manager/words.ts";
import type { FleetFolder } from "./folder.ts";
import type { FleetAccount } from "./office.ts";
import { hubName, machinesOf } from "./plan.ts";

const SUBJECTS_PAGE = 100_000;
/** Each connection's entry has its JWT, so a page has about 400 KB. */
const CONNECTIONS_PAGE = 256;
/** The `state` of a CONNZ request that selects open and closed connections. */
const ANY_STATE = 2;

const CONNZ = json.struct("connz", {
  server: json.struct("server", { name: json.string }),
  data: json.struct("data", {
    connections: json.listOf(json.struct("connection", { jwt: json.string })),
  }),
});

interface Login {
  readonly name: string;
  readonly key: string;
  readonly jwt: string;
}

/** `missing` are the names that the key store lacks. Null if all is well. It never rejects. */
export async function lostKeysWarning(
  api: JetStreamApi,
  folder: FleetFolder,
  account: FleetAccount,
  missing: readonly string[],
): Promise<string | null> {
  // `checkNoKeyIsLost` has refused each of these names whose archive has a valid login.
  const names = missing.filter((name) => !existsSync(folder.path(`devices/${name}.tar`)));
  if (names.length === 0) return null;
  let reported: Set<string>;
  try {
    reported = await reportedNames(api);
  } catch (error) {
    return `cannot check whether ${someOf(names)} already had a key: ${printable(messageOf(error))}`;
  }
  const suspects = new Set(names.filter((name) => reported.has(name)));
  if (suspects.size === 0) return null;
  const logins = await loginsAtHub(api, folder, suspects);
  const valid = logins.filter(({ jwt }) => account.admits(jwt));
  for (const { name } of logins) suspects.delete(name);
  for (const { name } of valid) suspects.add(name);
  const lost = names.filter((name) => suspects.has(name));
  return lost.length === 0 ? null : warningText(lost, valid);
}

function warningText(names: readonly string[], valid: readonly Login[]): string {
  const keys = valid.map(({ name, key }) => `${key} (${name})`);
  const known = keys.length === 0 ? "no longer shows such a key" : `shows ${someOf(keys)}`;
  const [has, who] = names.length === 1 ? ["has", "The name"] : ["have", "Each name"];
  return (
    `${someOf(names)} ${has} reported a status with a key that the key store lacks, as after a restore from an older backup. ` +
    `${who} now gets a second key. Unless you have revoked the first one, it stays valid until you give its public key to "frond fleet revoke". The hub ${known}`
  );
}

async function reportedNames(api: JetStreamApi): Promise<Set<string>> {
  const names = new Set<string>();
  for (let offset = 0; ; offset += SUBJECTS_PAGE) {
    const page =
      (await api.subjects(STATUS_STREAM, offset).catch(absentIf(CODES.streamNotFound))) ?? [];
    for (const [subject] of page) names.add(senderOf(subject));
    if (page.length < SUBJECTS_PAGE) return names;
  }
}

/** The logins of these names that the hub shows within one timeout, each once. */
async function loginsAtHub(
  { nc, timeout }: JetStreamApi,
  { record }: FleetFolder,
  names: ReadonlySet<string>,
): Promise<Login[]> {
  const found = new Map<string, Login>();
  const deadline = performance.now() + timeout;
  const unfinished = new Set(machinesOf(record).map((hub) => hubName(record, hub)));
  const readPage = async (offset: number): Promise<void> => {
    const awaited = new Set(unfinished);
    const request = JSON.stringify({
      auth: true,
      state: ANY_STATE,
      offset,
      limit: CONNECTIONS_PAGE,
    });
    const maxWait = Math.max(deadline - performance.now(), 1);
    for await (const answer of await nc.requestMany("$SYS.REQ.ACCOUNT.PING.CONNZ", request, {
      maxWait,
    })) {
      const { server, connections } = pageOf(answer.string());
      if (!awaited.delete(server)) continue;
      for (const login of connections) if (names.has(login.name)) found.set(login.key, login);
      if (connections.length < CONNECTIONS_PAGE) unfinished.delete(server);
      if (awaited.size === 0) return;
    }
  };
  try {
    for (
      let offset = 0;
      unfinished.size > 0 && performance.now() < deadline;
      offset += CONNECTIONS_PAGE
    )
      await readPage(offset);
  } catch {
    // A name without a known login stays suspect.
  }
  return [...found.values()];
}

/** The name comes from the user's JWT, because a device can announce any name. */
function pageOf(text: string): { server: string; connections: Login[] } {
  const read = json.readStruct(text, CONNZ);
  const { server, data } = read.ok ? read.value : {};
  return {
    server: server?.name ?? "",
    connections: (data?.connections ?? []).map(({ jwt = "" }) => {
      const { name, sub } = unverifiedClaims(jwt) ?? {};
      return { name: typeof name === "string" ? name : "", key: String(sub), jwt };
    }),
  };
}
