/** What the login of `fleet issue --reader` can and cannot do, below both kinds of hub. */
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { connect, credsAuthenticator, headers, type NatsConnection } from "@nats-io/transport-node";
import { frondServer, natsServer, skipWithout, until } from "../servers.ts";
import { blockOf } from "./manual.ts";
import { Site, stop } from "./site.ts";
import { repoPath } from "../../support/root.ts";

const PATIENT = { timeout: 60_000 };
const DENIED = [
  "commands.pump-1.valve",
  "telemetry.pump-1.level",
  "$JS.ACK.FLEET_COMMANDS.pump-1.READINGS.backend.1.1.1",
  ...["FLEET_COMMANDS", "FLEET_RESULTS"].flatMap((stream) => [
    `$JS.API.DIRECT.GET.${stream}`,
    `$JS.API.STREAM.MSG.GET.${stream}`,
    `$JS.API.CONSUMER.CREATE.${stream}.backend`,
  ]),
  ...["PURGE", "DELETE", "UPDATE", "MSG.DELETE"].map((verb) => `$JS.API.STREAM.${verb}.READINGS`),
  ...["CREATE", "DELETE", "PAUSE", "MSG.NEXT"].map(
    (verb) => `$JS.API.CONSUMER.${verb}.READINGS.other`,
  ),
  "$JS.API.CONSUMER.CREATE.READINGS",
];

async function logIn(t: TestContext, site: Site, context: string): Promise<NatsConnection> {
  const isReader = context !== "acme";
  const nc = await connect({
    servers: `localhost:${site.ports.port}`,
    authenticator: credsAuthenticator(
      Buffer.from(site.read(isReader ? `${context}.creds` : "acme/office.creds")),
    ),
    tls: { ca: site.read("acme/ca.pem") },
    ...(isReader && { inboxPrefix: "_INBOX.backend" }),
  });
  t.after(() => nc.close());
  return nc;
}

interface Answer {
  readonly error?: { readonly description: string };
  readonly state: { readonly messages: number };
  readonly config: { readonly description?: string };
  readonly ack_floor: { readonly stream_seq: number };
}

const call = async (nc: NatsConnection, subject: string, body?: object): Promise<Answer> =>
  (
    await nc.request(`$JS.API.${subject}`, body ? JSON.stringify(body) : "", PATIENT)
  ).json<Answer>();

const create = (
  nc: NatsConnection,
  name: string,
  config: object,
  stream_name = "READINGS",
): Promise<Answer> =>
  call(nc, `CONSUMER.CREATE.READINGS.${name}`, {
    stream_name,
    config: { ack_policy: "explicit", ...config },
  });

async function reads(site: Site, office: NatsConnection): Promise<void> {
  const fleet = "frond --context acme-backend fleet";
  match(
    site.run(`${fleet} ls --silent 1h`),
    /^0 online, 1 offline\nNo device matches\n(?![^]*warning)/,
  );
  equal(site.run(`${fleet} readings pump-1 --csv`).match(/,pump-1,/g)?.length, 5000);
  symlinkSync(repoPath("node_modules"), join(site.dir, "node_modules"));
  site.write(
    "backend.mjs",
    blockOf("fleets/fleet-recipes", "consumers.add").replace(
      "hub.example.com",
      `localhost:${site.ports.port}`,
    ),
  );
  const program = site.background(`'${process.execPath}' backend.mjs`);
  await program.said(/telemetry\.pump-1\.level 4999/);
  await until(
    "the acknowledgements",
    async () =>
      (await call(office, "CONSUMER.INFO.READINGS.backend")).ack_floor.stream_seq === 5000,
  );
  await stop(program);
}

async function isLimited(reader: NatsConnection, office: NatsConnection): Promise<void> {
  for (const subject of DENIED)
    await rejects(reader.request(subject, "{}", PATIENT), /Permissions Violation/, subject);
  for (const subject of [">", "commands.>", "fleet.deliver.pump-1", "_INBOX.>"])
    match(
      String(await reader.subscribe(subject, { callback: () => {} }).closed),
      /Permissions Violation/,
    );
  await create(office, "other", { durable_name: "other" });
  for (const member of ["name", "durable_name"])
    await create(reader, "backend", { [member]: "other", description: "changed" });
  equal((await call(office, "CONSUMER.INFO.READINGS.other")).config.description, undefined);
  match(
    (await create(reader, "backend", {}, "FLEET_COMMANDS")).error?.description ?? "",
    /does not match/,
  );
}

/** Resolves with the subjects on which the hub has published for the reader. */
async function redirected(reader: NatsConnection, office: NatsConnection): Promise<string[]> {
  const seen = new Set<string>();
  for (const way of ["reply", "pull", "push", "trace"])
    office.subscribe(`commands.pump-1.${way}`, { callback: () => void seen.add(way) });
  await office.flush();
  const trace = headers();
  trace.set("Nats-Trace-Dest", "commands.pump-1.trace");
  reader.publish("$JS.API.STREAM.NAMES", "", { headers: trace });
  reader.publish("$JS.API.DIRECT.GET.READINGS", '{"seq":1}', { reply: "commands.pump-1.reply" });
  const replace = async (config: object): Promise<Answer> => {
    await call(reader, "CONSUMER.DELETE.READINGS.backend");
    return create(reader, "backend", { durable_name: "backend", ...config });
  };
  await replace({});
  const next = "$JS.API.CONSUMER.MSG.NEXT.READINGS.backend";
  reader.publish(next, "", { reply: "commands.pump-1.pull" });
  const own = reader.subscribe("_INBOX.backend.pull", { max: 1 });
  reader.publish(next, "", { reply: "_INBOX.backend.pull" });
  await own[Symbol.asyncIterator]().next();
  const { error } = await replace({ deliver_subject: "commands.pump-1.push", max_ack_pending: 1 });
  if (error === undefined) await until("the delivery", () => seen.has("push"));
  equal((await replace({ deliver_subject: "_INBOX.backend.push" })).error, undefined);
  await office.flush();
  return [...seen].sort();
}

/** An empty message on these subjects would be a valid call. */
async function keepsApi(reader: NatsConnection, office: NatsConnection): Promise<void> {
  for (const reply of ["$JS.API.CONSUMER.DELETE.READINGS.other", "$JS.API.STREAM.PURGE.READINGS"]) {
    await call(reader, "CONSUMER.DELETE.READINGS.backend");
    await create(reader, "backend", { headers_only: true });
    reader.publish("$JS.API.DIRECT.GET.READINGS", '{"seq":999999}', { reply });
    reader.publish("$JS.API.CONSUMER.MSG.NEXT.READINGS.backend", "", { reply });
    reader.publish("$JS.ACK.READINGS.backend.1.1.1.1.1", "", { reply });
    await call(reader, "CONSUMER.INFO.READINGS.backend");
    await call(reader, "CONSUMER.DELETE.READINGS.backend");
    await create(reader, "backend", {
      deliver_subject: reply,
      headers_only: true,
      max_ack_pending: 1,
    });
    await call(reader, "CONSUMER.INFO.READINGS.backend");
  }
  const { error } = await call(office, "CONSUMER.INFO.READINGS.other");
  deepEqual(
    [error, (await call(office, "STREAM.INFO.READINGS")).state.messages],
    [undefined, 5000],
  );
}

for (const kind of [frondServer, natsServer])
  test(`a reader below ${kind.name}`, { skip: skipWithout(kind) }, async (t) => {
    const site = await Site.create(t);
    await site.startHub(kind);
    if (kind === natsServer) {
      site.refuses("frond fleet issue acme --reader backend", /cannot limit.*--force/);
      site.run("test ! -e acme/readers; frond fleet issue acme --reader backend --force");
    }
    site.run(
      `frond fleet issue acme pump-1\n${blockOf("fleets/fleet-recipes", "--reader backend")}`,
    );
    const [office, reader] = [await logIn(t, site, "acme"), await logIn(t, site, "acme-backend")];
    for (let i = 0; i < 4999; i++) office.publish("telemetry.pump-1.level", `${i}`);
    await office.request("telemetry.pump-1.level", "4999", PATIENT);
    await t.test("lists, exports, and runs the manual's consumer", () => reads(site, office));
    await t.test("may neither write nor read requests", () => isLimited(reader, office));
    await t.test("can redirect the hub's messages only below nats-server", async () => {
      deepEqual(
        await redirected(reader, office),
        kind === frondServer ? [] : ["pull", "push", "reply"],
      );
      equal(
        (await call(office, "STREAM.INFO.FLEET_COMMANDS")).state.messages > 0,
        kind !== frondServer,
      );
    });
    await t.test("cannot reach the API through the hub", () => keepsApi(reader, office));
    if (kind !== frondServer) return;
    await t.test("never gets the login of another user, or a revoked one", () => {
      site.refuses("frond fleet issue acme --reader office", /other permissions/);
      site.refuses(
        "frond auth user revoke backend acme --operator acme; frond fleet issue acme --reader backend",
        /is revoked/,
      );
    });
  });

test("a cluster gets a new reader only with --force, and renews its archive without", async (t) => {
  const site = await Site.create(t, "127.0.0.1 127.0.0.2 127.0.0.3");
  const issue = "frond fleet issue acme --reader backend";
  site.refuses(issue, /cannot limit.*--force/);
  site.run(`${issue} --force; rm acme/readers/backend.tar; ${issue}; ls acme/readers/backend.tar`);
  site.refuses(`${issue} --reader other`, /cannot limit/);
  site.refuses(`frond auth user revoke backend acme; ${issue} --replace`, /cannot limit/);
});
