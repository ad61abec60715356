/** Writes a consumer with `frond.revoked`, a queue with the note `mirrors`, and a service's accounts with `publicKey` and `confirmed`. */
import { cpSync, mkdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { newKey } from "../../../src/auth/index.ts";
import { JetStreamApi } from "../../../src/office/manager/api.ts";
import { noteRevocation } from "../../../src/office/manager/health/revocations.ts";
import { type Server, startServer } from "../../../src/server/index.ts";
import type { ServiceAccounts } from "../../../src/service/accounts.ts";
import { PlanChanges } from "../../../src/service/plans/plan-changes.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { PATIENT, until } from "../../support/until.ts";
import { accountJwt, crypto, openRegistry } from "../../unit/service/registry.ts";
import { pack } from "./releases.ts";
import { commandHub, frondFleet } from "./sample-commands.ts";
import { requestHub } from "./sample-requests.ts";

export const MIRROR = { name: "COPY", mirror: { name: "ORIGIN" }, max_msgs: 77, storage: "memory" };

export async function writeSampleMarks(folder: string): Promise<void> {
  await writeRevoked(join(folder, "revoked"));
  await writeServiceKey(join(folder, "service-key"));
  await writeServiceConfirmed(join(folder, "service-confirmed"));
  await writeMirrorNote(join(folder, "mirror-note"));
}

/** The hub has saved the revocation of `pump`, and not that of `spare`. */
async function writeRevoked(dir: string): Promise<void> {
  const hub = await commandHub(dir);
  await frondFleet(hub, "init", "--max-age", "18250d", "pump", "spare");
  const api = new JetStreamApi(await hub.connect({ user: "office", pass: "p" }), {});
  const stream = await api.existingStream("FLEET_COMMANDS");
  for (const name of ["pump", "spare"]) await noteRevocation(api, stream, name, name === "pump");
  await api.nc.close();
  await hub.stop();
  pack(dir);
}

async function writeServiceKey(dir: string): Promise<void> {
  const signer = newKey(crypto, "operator", "ML-DSA-44");
  const { registry, store, disk } = await openRegistry(undefined, {
    signer,
    operators: [signer.key],
  });
  const account = newKey(crypto, "account", "ML-DSA-44");
  await registry.push(account.key, accountJwt(account), "");
  await store.close();
  mkdirSync(dir);
  writeFileSync(join(dir, "journal"), disk.journal);
  writeFileSync(join(dir, "key"), account.publicKey);
  pack(dir);
}

/** A mail's text contains its token. */
export function planChanges(registry: ServiceAccounts, mails: string[] = []): PlanChanges {
  return new PlanChanges(registry, {
    crypto,
    send: async ({ text }) => void mails.push(text),
    ask: async () => null,
    verifyUrl: (token) => `token=${token}`,
  });
}

async function writeServiceConfirmed(dir: string): Promise<void> {
  const { registry, store, disk } = await openRegistry();
  const account = newKey(crypto, "account");
  await registry.push(account.key, accountJwt(account), "");
  const mails: string[] = [];
  const plans = planChanges(registry, mails);
  await plans.choose(account.key, "Developer", "ann@example.com");
  const token = /token=(\S+)/.exec(mails.join(""))?.[1] ?? "";
  await plans.verify(token);
  await store.close();
  mkdirSync(dir);
  writeFileSync(join(dir, "journal"), disk.journal);
  writeFileSync(join(dir, "token"), token);
  pack(dir);
}

/** Without a hub, the remote is disabled. */
export function mirroringPump(
  storeDir: string,
  hub?: Server,
  said = (_text: string): void => {},
): Promise<Server> {
  const login = { url: hub?.leafUrl ?? "nats://127.0.0.1:1", user: "pump", password: "p" };
  return startServer({
    serverName: "edge",
    storeDir,
    jetstream: { domain: "edge" },
    log: (...line) => said(JSON.stringify(line)),
    leafnodes: { remotes: [{ ...login, disabled: hub === undefined, fleet: { name: "pump" } }] },
  });
}

/** The copy is taken between the deletion of the mirror and its creation. */
async function writeMirrorNote(dir: string): Promise<void> {
  const [{ hub, fleet, stop }, storeDir] = [await requestHub(directory()), directory()];
  await fleet.init({ maxAge: 50 * 365 * 86_400_000 });
  await fleet.add("pump");
  const device = await mirroringPump(storeDir, hub, (text) => {
    if (text.includes("Deleted the diverged mirror"))
      cpSync(storeDir, dir, { recursive: true, filter: (path) => !statSync(path).isSocket() });
  });
  const call = async (subject: string, body?: object): Promise<string> =>
    (await device.request(subject, body ? JSON.stringify(body) : "", PATIENT)).string();
  const fillOrigin = async (value: number): Promise<void> => {
    await call("$JS.API.STREAM.CREATE.ORIGIN", { name: "ORIGIN", storage: "memory" });
    await call("ORIGIN", { value });
  };
  const shows = (text: string) =>
    until(text, async () => (await call("$JS.API.STREAM.INFO.COPY")).includes(text));
  await fillOrigin(1);
  await call("$JS.API.STREAM.CREATE.COPY", MIRROR);
  await shows('"messages":1');
  await call("$JS.API.STREAM.DELETE.ORIGIN");
  await fillOrigin(2);
  await shows("recreated or restored");
  await fleet.request("pump", "frond.mirror", "", { id: "again" });
  await until("the answer", async () => (await fleet.results("again"))[0]?.state === "done");
  await Promise.all([device.stop(), stop()]);
  pack(dir);
}
