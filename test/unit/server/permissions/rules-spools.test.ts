/**
 * The property test of the rules for a site with spools, between a hub and its devices: the spools
 * carry each permitted message once, and an isolated device gets no message of another device.
 * It takes the same variables as `rules.test.ts`.
 */
import { deepEqual, equal } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { Server, StartOptions } from "../../../../src/server/index.ts";
import { Random } from "../../../../src/testing/simulator/random.ts";
import { PATIENT } from "../../../support/until.ts";
import { logged, start, until } from "../peers.ts";
import { settleServers } from "./system.ts";
import { seedsOf } from "../../../support/seeds.ts";

const SUBJECTS = ["a", "b", "c", "d"];
const spoolOf = (subjects: string[]) => ({ subjects, store: "memory", confirm: "hub" }) as const;

/** `spooled` has the subjects of the site's spool for that neighbour. */
function siteOf(seed: number) {
  const random = new Random(seed).fork();
  const some = (chance: number) => SUBJECTS.filter(() => random.chance(chance));
  const isolate = seed % 2 === 0;
  const neighbours = ["hub", "one", "two", "three"].map((name) => ({
    name,
    isIsolated: isolate || random.chance(0.6),
    claimsHub: isolate && name === "three",
    spooled: ["a", ...some(0.4).filter((subject) => subject !== "a")],
    deniedFrom: name === "three" ? [] : some(0.15),
    deniedTo: name === "three" || name === "hub" ? [] : some(0.15),
    queue: random.pick(["", name]),
    isLate: random.chance(0.3) && (isolate || name === "hub"),
  }));
  return { isolate, hasDisplay: random.chance(0.5), neighbours };
}

type Site = ReturnType<typeof siteOf>;
type Neighbour = Site["neighbours"][number];

function verdict(from: Neighbour, to: Neighbour, subject: string): "once" | "never" | "either" {
  if (from.deniedFrom.includes(subject) || to.deniedTo.includes(subject)) return "never";
  if (to.spooled.includes(subject) && (from.name === "hub" || to.name === "hub")) return "once";
  return to.isIsolated ? "never" : "either";
}

async function startSite(
  t: TestContext,
  { isolate, neighbours }: Site,
  hub: Server,
): Promise<Server> {
  const [up, ...devices] = neighbours as [Neighbour, ...Neighbour[]];
  const users = devices.map(({ name, deniedFrom, deniedTo }) => ({
    user: name,
    password: "p",
    permissions: { publish: { deny: deniedFrom }, subscribe: { deny: deniedTo } },
  }));
  const remote = {
    url: hub.leafUrl,
    isolateLeafnodeInterest: up.isIsolated && !isolate,
    denyImports: up.deniedFrom,
    spool: spoolOf(up.spooled),
  };
  const spools = devices.map(({ name, spooled }) =>
    Object.assign(spoolOf(spooled), { user: name }),
  );
  const leafnodes = { port: -1, isolateLeafnodeInterest: isolate, remotes: [remote], spools };
  const { server } = await start(t, { serverName: "site", authorization: { users }, leafnodes });
  await server.ready({ links: true, ...PATIENT });
  return server;
}

async function check(t: TestContext, scenario: Site): Promise<void> {
  const { server: hub } = await start(t, { serverName: "hub", leafnodes: { port: -1 } });
  const site = await startSite(t, scenario, hub);
  if (scenario.hasDisplay) site.subscribe("*", () => {});
  const servers = new Map<Neighbour, Server>();
  const settle = () => settleServers([...new Set([site, hub, ...servers.values()])]);
  const got: string[] = [];
  const join = async (one: Neighbour) => {
    const { name, queue, claimsHub, isIsolated } = one;
    const login = { url: site.leafUrl, user: name, password: "p", hub: claimsHub };
    const remotes = [{ ...login, requestIsolation: isIsolated && !scenario.isolate }];
    const options = { serverName: name, leafnodes: { remotes } };
    const server = name === "hub" ? hub : (await start(t, options)).server;
    server.subscribe("*", (m) => void got.push(`${m.string()} to ${name}`), { queue });
    servers.set(one, server);
    await server.ready({ links: true, ...PATIENT });
  };
  const early = scenario.neighbours.filter(({ isLate }) => !isLate);
  for (const one of early) await join(one);
  await settle();
  for (const [{ name }, server] of servers)
    for (const subject of SUBJECTS) server.publish(subject, `${subject} from ${name}`);
  await settle();
  for (const one of scenario.neighbours) if (one.isLate) await join(one);

  const ids = { once: [] as string[], never: [] as string[], either: [] as string[] };
  for (const from of early)
    for (const to of scenario.neighbours.filter((other) => other !== from))
      for (const subject of SUBJECTS)
        ids[verdict(from, to, subject)].push(`${subject} from ${from.name} to ${to.name}`);
  const missing = () => ids.once.filter((id) => !got.includes(id)).join();
  await until(
    () => `${missing()} in ${JSON.stringify(scenario)}`,
    () => missing() === "",
  );
  await settle();
  deepEqual(
    got.filter((id, i) => ids.never.includes(id) || got.indexOf(id) < i),
    [],
  );
}

for (const seed of seedsOf(8))
  test(`a site's spools follow the rules (seed ${seed})`, (t) => check(t, siteOf(seed)));

test("a stream's acknowledgement reaches the spool of an isolated device", async (t) => {
  const { server: hub } = await start(t, { jetstream: true, leafnodes: { port: -1 } });
  const stream = JSON.stringify({ name: "A", subjects: ["a"], storage: "memory" });
  await hub.request("$JS.API.STREAM.CREATE.A", stream, PATIENT);
  const below = async ({ leafUrl: url }: Server, more: StartOptions["leafnodes"] = {}) => {
    const remotes = [{ url, spool: { ...spoolOf(["a"]), confirm: "stream" as const } }];
    return (await start(t, { leafnodes: { ...more, remotes } })).server;
  };
  const device = await below(await below(hub, { port: -1, isolateLeafnodeInterest: true }));
  for (let i = 0; i < 50; i++) device.publish("a", "reading");
  await until("the acknowledgements", () => device.spools[0]?.confirmed?.stream === 50);
  const info = await hub.request("$JS.API.STREAM.INFO.A", "", PATIENT);
  equal(JSON.parse(info.string()).state.messages, 50);
});

test("a site with isolate warns about the spool of a hub that has dialled it", async (t) => {
  const spools = [{ name: "hub", ...spoolOf(["a"]) }];
  const site = await start(t, { leafnodes: { port: -1, isolateLeafnodeInterest: true, spools } });
  const remotes = [{ url: site.server.leafUrl, hub: true }];
  await start(t, { serverName: "hub", leafnodes: { remotes } });
  await logged(site.log, /^warn .*takes no messages of other leaf nodes/);
});

test("a site warns when isolation stops the commands of a hub that has dialled it", async (t) => {
  const spools = [{ name: "device", ...spoolOf(["a"]) }];
  const site = await start(t, { leafnodes: { port: -1, spools } });
  const join = async (serverName: string, hub: boolean) => {
    const remotes = [{ url: site.server.leafUrl, hub, requestIsolation: !hub }];
    const { server } = await start(t, { serverName, leafnodes: { remotes } });
    await server.ready({ links: true, ...PATIENT });
    return server;
  };
  const [device, hub] = [await join("device", false), await join("hub", true)];
  await settleServers([site.server, device, hub]);
  hub.publish("a", "command");
  await logged(site.log, /^warn .*Isolation keeps this link's messages out of the spool for/);
});

for (const isolate of [true, false])
  test(`an isolated device gets only its own answers (${isolate ? "isolate" : "request_isolation"})`, async (t) => {
    const { server: hub } = await start(t, { leafnodes: { port: -1 } });
    hub.subscribe("a", (m) => void m.respond(m.string()));
    const remotes = [{ url: hub.leafUrl, spool: { ...spoolOf(["a"]), requests: true } }];
    const leafnodes = { port: -1, isolateLeafnodeInterest: isolate, remotes };
    const { server: site } = await start(t, { leafnodes });
    const below = { leafnodes: { remotes: [{ url: site.leafUrl, requestIsolation: !isolate }] } };
    const [{ server: one }, { server: two }] = [await start(t, below), await start(t, below)];
    const servers = [hub, site, one, two];
    const [heard, shown] = [new Set<string>(), new Set<string>()];
    site.subscribe("_INBOX.display.*", (m) => void shown.add(m.string()));
    site.subscribe(">", () => {});
    // A device learns the subscriptions of the site's clients, so it can copy their inboxes.
    for (const subject of [">", "_INBOX.>", "_INBOX.*.*", "_INBOX.display.>"])
      two.subscribe(subject, (m) => void heard.add(m.string()));
    for (const server of servers) await server.ready({ links: true, ...PATIENT });
    await settleServers(servers);

    equal((await one.request("a", "for one", PATIENT)).string(), "for one");
    equal((await two.request("a", "for two", PATIENT)).string(), "for two");
    hub.publish("_INBOX.display.1", "a stored reading of one");
    await settleServers(servers);
    deepEqual([[...shown], [...heard]], [["a stored reading of one"], ["for two"]]);
  });
