/** Another password, and other certificates, for the routes of a running cluster: nobody leaves it, and no message is lost. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { hashSync } from "bcryptjs";
import type { StartOptions } from "../../../../src/server/index.ts";
import { routeLogins } from "../../../../src/server/routes/authorize.ts";
import { logged, makeCertificate, until } from "../peers.ts";
import { isMesh, type Member, member, neighbours } from "./members.ts";

type Cluster = NonNullable<StartOptions["cluster"]>;

const USER = "route";

const dialled = (members: readonly Member[], password: string): string[] =>
  members.map(({ route }) => route.replace("//", `//${USER}:${password}@`));

async function reload({ server, options }: Member, cluster: Cluster): Promise<void> {
  await server.reload({ ...options, cluster: { ...options.cluster, ...cluster } });
}

/** Publishes at every member all the time; `end` says how much was lost. */
async function traffic(members: readonly Member[]): Promise<{ end(): Promise<void> }> {
  const heard = members.map(() => 0);
  members.forEach(({ server }, at) => {
    server.subscribe("tick", () => void (heard[at] = (heard[at] ?? 0) + 1));
  });
  for (const { server } of members) {
    await until("interest", () => server.explain("tick").members.every(({ out }) => out.crosses));
  }
  let sent = 0;
  const timer = setInterval(() => {
    for (const { server } of members) server.publish("tick");
    sent += members.length;
  }, 1);
  return {
    async end() {
      const enough = sent + 100;
      await until("some more ticks", () => sent >= enough);
      clearInterval(timer);
      await until(`${sent} ticks at each`, () => heard.every((count) => count >= sent));
      assert.ok(
        heard.every((count) => count === sent),
        `${heard.join()} of ${sent}`,
      );
    },
  };
}

const closings = (members: readonly Member[]): string[] =>
  members.flatMap(({ log }) => log.filter((line) => /Router connection closed/.test(line)));

test("a new password for routes, one member after the other", async (t) => {
  const before = { user: USER, password: "old" };
  const after = { user: USER, password: "new" };
  const cluster = { authorization: before };
  const one = await member(t, "n1", [], { cluster });
  const seeds = [{ ...one, route: dialled([one], "old")[0] ?? "" }];
  const members = [
    one,
    await member(t, "n2", seeds, { cluster }),
    await member(t, "n3", seeds, { cluster }),
  ];
  await isMesh(...members);
  const past = closings(members).length;
  const flow = await traffic(members);
  const routes = dialled([one], "new");
  const authorized = (at: Member): Cluster => ({
    authorization: after,
    routes: at === one ? [] : routes,
  });
  for (const each of members) {
    await reload(each, { ...authorized(each), previousPassword: "old" });
  }
  for (const each of members) await reload(each, authorized(each));
  await flow.end();
  assert.deepEqual(closings(members).slice(past), []);
  await isMesh(...members);

  const late = await member(t, "late", seeds, { cluster });
  await logged(late.log, /Authorization Violation/);
  const seed = { ...one, route: routes[0] ?? "" };
  const next = await member(t, "n4", [seed], { cluster: { authorization: after } });
  await isMesh(...members, next);
});

const hashed = (password: string, previous?: string): Cluster => ({
  authorization: { user: USER, password: hashSync(password, 4), timeout: 50_000 },
  ...(previous !== undefined && { previousPassword: hashSync(previous, 4) }),
});

/** Hashes are compared in the background, so a reload ends before its routes have been checked. */
async function startRotation(one: Member): Promise<void> {
  await reload(one, hashed("new", "old"));
  const logins = routeLogins(one.server.inner.engine);
  await until("the checks", () => logins.every(({ knownPasswords }) => knownPasswords?.size === 2));
}

test("members with the password in their URLs keep their routes through a salted rotation", async (t) => {
  const one = await member(t, "n1", [], { cluster: hashed("old") });
  const two = await member(t, "n2", [{ ...one, route: dialled([one], "old")[0] ?? "" }]);
  await isMesh(one, two);
  const past = closings([two]).length;
  await startRotation(one);
  await reload(one, { ...hashed("new"), routes: dialled([one], "new") });
  const logins = routeLogins(one.server.inner.engine);
  await until("the checks", () => logins.every(({ knownPasswords }) => knownPasswords?.size === 1));
  await (await traffic([one, two])).end();
  assert.deepEqual(closings([two]).slice(past), []);
});

/** A member that only listens is in a rotation, and has the routes of a member with the old password. */
async function rotating(t: TestContext) {
  const one = await member(t, "n1", [], { cluster: hashed("old") });
  const join = async (name: string, password: string): Promise<Member> => {
    const joined = await member(t, name, [{ ...one, route: dialled([one], password)[0] ?? "" }]);
    await until(`the routes of ${name}`, () => neighbours(one).includes(name));
    return joined;
  };
  const two = await join("n2", "old");
  await startRotation(one);
  return { one, two, join };
}

test("a third password at the end of a rotation closes the routes of the first", async (t) => {
  const { one, two } = await rotating(t);
  await reload(one, hashed("third"));
  await logged(two.log, /Authorization Violation/);
});

test("another route's login shows that a rotation ends with a third password", async (t) => {
  const { one, two, join } = await rotating(t);
  await join("n3", "new");
  await reload(one, hashed("third"));
  await logged(two.log, /Authorization Violation/);
});

test("a member that only listens closes its routes after a new salt, and its peers return", async (t) => {
  const { one, two } = await rotating(t);
  await reload(one, hashed("new"));
  await logged(two.log, /Authorization Violation/);
  await reload(two, { routes: dialled([one], "new") });
  await isMesh(one, two);
});

test("another route's login shows that a new salt is of the rotated password", async (t) => {
  const { one, two, join } = await rotating(t);
  await join("n3", "new");
  await reload(one, hashed("new"));
  const logins = routeLogins(one.server.inner.engine).filter(({ pass }) => pass === "old");
  await until("the checks", () => logins.every(({ knownPasswords }) => knownPasswords?.size === 1));
  assert.ok(neighbours(one).includes("n2"));
  assert.deepEqual(
    two.log.filter((line) => line.includes("Authorization Violation")),
    [],
  );
});

test("an account gets routes of its own in the same reload as a new password", async (t) => {
  const accounts = { A: {} };
  const cluster = { authorization: { user: USER, password: "old" } };
  const one = await member(t, "n1", [], { accounts, cluster });
  const seed = (password: string): Member => ({ ...one, route: dialled([one], password)[0] ?? "" });
  const two = await member(t, "n2", [seed("old")], { accounts, cluster });
  await isMesh(one, two);
  const next = { authorization: { user: USER, password: "new" }, previousPassword: "old" };
  await reload(one, { ...next, accounts: ["A"] });
  await reload(two, { ...next, accounts: ["A"], routes: [seed("new").route] });
  await two.server.ready({ members: 2, timeout: 120_000 });
});

test("a new password alone ends the routes that had the old one", async (t) => {
  const one = await member(t, "n1", [], {
    cluster: { authorization: { user: USER, password: "old" } },
  });
  const two = await member(t, "n2", [{ ...one, route: dialled([one], "old")[0] ?? "" }]);
  await isMesh(one, two);
  await reload(one, { authorization: { user: USER, password: "new" } });
  await logged(two.log, /Authorization Violation/);
});

test("new certificates, one member after the other", async (t) => {
  const tls = (): object => {
    const { certFile, keyFile, timeout } = makeCertificate();
    return { certFile, keyFile, caFile: certFile, timeout, insecure: true };
  };
  const first = tls();
  const one = await member(t, "n1", [], { cluster: { tls: first } });
  const members = [one, await member(t, "n2", [one], { cluster: { tls: first } })];
  await isMesh(...members);
  const past = closings(members).length;
  const flow = await traffic(members);
  const second = tls();
  for (const each of members) await reload(each, { tls: second });
  await flow.end();
  assert.deepEqual(closings(members).slice(past), []);
  await isMesh(...members, await member(t, "n3", [one], { cluster: { tls: second } }));
});
