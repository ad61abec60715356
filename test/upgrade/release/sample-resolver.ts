/** Writes a deleted account and a saved revocation for the record of a release. Their keys protect nothing. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { credsAuthenticator, type NatsConnection } from "@nats-io/nats-core";
import { createAccount, createOperator, createUser, type KeyPair } from "@nats-io/nkeys";
import { unverifiedClaims } from "../../../src/auth/index.ts";
import { type Server, startServer } from "../../../src/server/index.ts";
import { PATIENT, until } from "../../support/until.ts";
import { pack } from "./releases.ts";

const UNLIMITED = { subs: -1, data: -1, payload: -1 };
const LIMITS = { ...UNLIMITED, conn: -1, leaf: -1 };

export function resolverIn(dir: string, hardDelete = false, more = ""): Promise<Server> {
  const at = (name: string) => JSON.stringify(join(dir, name));
  const configFile = join(dir, "server.conf");
  writeFileSync(
    configFile,
    `listen: "127.0.0.1:-1", operator: ${at("operator.jwt")}
     resolver { type: full, dir: ${at("jwt")}, allow_delete: true, hard_delete: ${hardDelete}, timeout: "50ms" }
     ${more}`,
  );
  return startServer({ configFile });
}

/** The account's preloaded JWT revokes nobody. */
export function savingHubIn(dir: string, takesLeaves = false): Promise<Server> {
  const text = (name: string): string => readFileSync(join(dir, `${name}.jwt`), "utf8");
  const preload = ["system", "gone"].map((name) => [
    unverifiedClaims(text(name))?.["sub"],
    text(name),
  ]);
  return startServer({
    operator: [text("operator")],
    resolver: { type: "memory" },
    resolverPreload: Object.fromEntries(preload) as Record<string, string>,
    storeDir: dir,
    ...(takesLeaves && { leafnodes: { port: -1 } }),
    serverMetadata: { "frond.save_revocations": "true" },
  });
}

export const logIn = (server: Server, dir: string, user: string): Promise<NatsConnection> =>
  server.connect({ authenticator: credsAuthenticator(readFileSync(join(dir, `${user}.creds`))) });

function sign(issuer: KeyPair, subject: KeyPair, nats: object): string {
  const encode = (part: object) => Buffer.from(JSON.stringify(part)).toString("base64url");
  const claims = { iat: 1_790_000_000, iss: issuer.getPublicKey(), sub: subject.getPublicKey() };
  const header = encode({ typ: "JWT", alg: "ed25519-nkey" });
  const text = `${header}.${encode({ ...claims, nats: { ...nats, version: 2 } })}`;
  return `${text}.${Buffer.from(issuer.sign(Buffer.from(text))).toString("base64url")}`;
}

export async function writeSampleResolvers(folder: string): Promise<void> {
  await writeDeletion(join(folder, "deleted-account"), false);
  await writeDeletion(join(folder, "deletions"), true);
  await writeSavedRevocation(join(folder, "saved-revocations"));
  await writeRefusal(join(folder, "refusal"));
}

/** Writes an operator, and the accounts `system` and `gone` with a user each. */
function writeAccounts(dir: string): { operator: KeyPair; gone: KeyPair } {
  mkdirSync(join(dir, "jwt"), { recursive: true });
  const write = (name: string, text: string) => writeFileSync(join(dir, name), text);
  const block = (name: string, text: string) =>
    `-----BEGIN ${name}-----\n${text}\n------END ${name}------\n`;
  const [operator, system, gone] = [createOperator(), createAccount(), createAccount()];
  const claims = { type: "operator", system_account: system.getPublicKey() };
  write("operator.jwt", sign(operator, operator, claims));
  for (const [name, account] of Object.entries({ system, gone })) {
    const jwt = sign(operator, account, { type: "account", limits: LIMITS });
    for (const file of [name, `jwt/${account.getPublicKey()}`]) write(`${file}.jwt`, jwt);
    const user = createUser();
    write(
      `${name}.creds`,
      block("NATS USER JWT", sign(account, user, { type: "user", ...UNLIMITED })) +
        block("USER NKEY SEED", Buffer.from(user.getSeed()).toString()),
    );
  }
  return { operator, gone };
}

async function revokeAll(
  server: Server,
  dir: string,
  { operator, gone }: ReturnType<typeof writeAccounts>,
): Promise<void> {
  const admin = await logIn(server, dir, "system");
  const jwt = sign(operator, gone, {
    type: "account",
    limits: LIMITS,
    revocations: { "*": 1_790_000_000 },
  });
  await admin.request(`$SYS.REQ.ACCOUNT.${gone.getPublicKey()}.CLAIMS.UPDATE`, jwt, PATIENT);
  await admin.close();
}

async function writeSavedRevocation(dir: string): Promise<void> {
  const keys = writeAccounts(dir);
  rmSync(join(dir, "jwt"), { recursive: true });
  const server = await savingHubIn(dir);
  await revokeAll(server, dir, keys);
  await server.stop();
  pack(dir);
}

/** A roster whose device `pump` has dialled with a revoked login. */
async function writeRefusal(dir: string): Promise<void> {
  const keys = writeAccounts(dir);
  rmSync(join(dir, "jwt"), { recursive: true });
  const hub = await savingHubIn(dir, true);
  const remotes = [{ url: hub.leafUrl, credentials: join(dir, "gone.creds") }];
  const device = await startServer({ serverName: "pump", leafnodes: { remotes } });
  await device.ready({ links: true, ...PATIENT });
  await revokeAll(hub, dir, keys);
  await until("the refusal", async () => (await hub.fleet.list())[0]?.refusal === "revoked");
  await Promise.all([device.stop(), hub.stop()]);
  pack(dir);
}

async function writeDeletion(dir: string, hardDelete: boolean): Promise<void> {
  const { operator, gone } = writeAccounts(dir);
  const server = await resolverIn(dir, hardDelete);
  const admin = await logIn(server, dir, "system");
  const request = sign(operator, operator, { type: "generic", accounts: [gone.getPublicKey()] });
  await admin.request("$SYS.REQ.CLAIMS.DELETE", request, PATIENT);
  await admin.close();
  await server.stop();
  rmSync(join(dir, "server.conf"));
  pack(dir);
}
