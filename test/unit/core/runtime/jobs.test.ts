/** No call of a driver works through all subscriptions of an account, whatever happens to its links and its definition. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type AccountSpec,
  defineAccounts,
  emptySpec,
  type Engine,
  type Link,
  type Task,
} from "../../../../src/core/index.ts";
import { countWork } from "../../../../src/testing/index.ts";
import { type Member, Mesh } from "../links/route/mesh.ts";
import { Rig } from "../rig.ts";
import { slowTest } from "../../../support/slow.ts";

const MANY = 40_000;
/** A thousand things of a turn, each of which a few loops look at. */
const MAX = 20_000;

/** Two members of a cluster; two clients of one have subscribed to much. */
class Crowd {
  readonly mesh = new Mesh();
  readonly here: Member = this.mesh.member("here");
  readonly there: Member = this.mesh.member("there");
  readonly client: Link;
  readonly other: Link;
  #most = 0;

  constructor() {
    const lines = (name: string): string =>
      Array.from({ length: MANY }, (_, i) => `SUB ${name}.${i} ${i}\r\n`).join("");
    this.client = this.here.client(lines("many"));
    this.other = this.here.client(lines("more"));
    for (const { engine } of [this.here, this.there]) this.#watch(engine);
  }

  #watch(engine: Engine): void {
    for (const name of ["open", "receive", "closed", "advance", "at"] as const) {
      const call = engine[name].bind(engine) as (...args: unknown[]) => unknown;
      const counted = (...args: unknown[]): unknown => {
        let made: unknown;
        const looks = countWork(() => (made = call(...args)));
        this.#most = Math.max(this.#most, looks);
        return made;
      };
      Object.assign(engine, { [name]: counted });
    }
  }

  /** The most that a call looks at, from here on until all is quiet. */
  during(work: () => void): number {
    this.#most = 0;
    work();
    for (let i = 0; i < 200; i++) {
      this.mesh.wait(1);
      this.mesh.settle();
    }
    return this.#most;
  }
}

const imports = (name: string, ...accounts: string[]): AccountSpec => ({
  ...emptySpec(name),
  imports: accounts.map((account) => ({
    kind: "stream",
    account,
    subject: ">",
    to: ">",
    allowTrace: false,
  })),
});

slowTest(
  "no single call scans all subscriptions when a link opens or closes, or an account changes",
  () => {
    const crowd = new Crowd();
    const { here, there, mesh, client, other } = crowd;
    const { engine } = here;
    const define = (spec: AccountSpec) => (): void =>
      engine.at(mesh.now, () => defineAccounts(engine, [spec]));
    let leaf: Link | null = null;
    const wants = Array.from({ length: MANY }, (_, i) => `LS+ far.${i}\r\n`).join("");
    const big = here.leaf("B", wants);
    crowd.during(() => {});
    const steps: Record<string, () => void> = {
      "a leaf becomes one of another cluster": () =>
        here.send(big, 'CONNECT {"cluster":"other"}\r\n'),
      "a member joins": () => mesh.dial(here, there),
      "the member leaves": () => mesh.cut(there, here),
      "a leaf joins": () => (leaf = here.leaf("L", "LS+ wanted\r\n")),
      "a leaf leaves": () => engine.closed(leaf?.id ?? 0, "Client Closed", mesh.now),
      "the account imports": define(imports("$G", "A")),
      "the account imports something else": define(imports("$G", "A", "B")),
      "the account imports nothing": define(imports("$G")),
      "a client becomes another user": () => here.send(other, 'CONNECT {"user":"a"}\r\n'),
      "the client leaves": () => engine.closed(client.id, "Client Closed", mesh.now),
    };
    for (const [what, step] of Object.entries(steps)) {
      const most = crowd.during(step);
      // Subscriptions of whoever goes are marked at once, so that nothing is delivered there; all else comes later.
      const marked = what === "the member leaves" ? 2 * MANY : MANY;
      const allowed = /(client|member) leaves|becomes/.test(what) ? marked * 1.1 : MAX;
      assert.ok(most < allowed, `${what}: ${most} looks in one call`);
    }
    assert.equal(engine.global.sublist.count, 0);
    assert.deepEqual([big.state, big.leaf?.remoteCluster], ["active", "other"]);
  },
);

test("removing subscriptions is sliced by the number of their import shadows", () => {
  const rig = new Rig();
  const exporters = Array.from({ length: 200 }, () => "S");
  defineAccounts(rig.engine, [imports("$G", ...exporters)]);
  const client = rig.client(Array.from({ length: 50 }, (_, i) => `SUB > ${i}\r\n`).join(""));
  const { sublist } = rig.engine.account("S");
  assert.equal(sublist.count, 10_000);
  rig.engine.closed(client.id, "Client Closed", rig.now);
  assert.ok(sublist.count >= 8000, `${sublist.count} are left after the first turn`);
  rig.takeTurns();
  assert.equal(sublist.count, 0);
});

test("an account's job is not delayed more when another account has more jobs", () => {
  const { engine, now } = new Rig();
  const steps = { busy: 0, other: 0 };
  function* work(of: keyof typeof steps): Task {
    for (let i = 0; i < 80; i++) yield void steps[of]++;
  }
  for (let i = 0; i < 400; i++) engine.scheduler.jobs.add(engine.account("busy"), work("busy"));
  assert.ok(steps.busy < 420, `${steps.busy} steps at once`);
  steps.busy = 0;
  engine.scheduler.jobs.add(engine.account("other"), work("other"));
  while (steps.other < 80) engine.advance(now);
  assert.ok(steps.busy <= 100, `${steps.busy} steps went first`);
  while (!engine.scheduler.jobs.isEmpty) engine.advance(now);
  assert.ok(steps.busy > 400 * 78);
});

test("a flood of messages to thousands of receivers holds up neither one to others, nor a route", () => {
  const mesh = new Mesh();
  const [here, there] = [mesh.member("here"), mesh.member("there")];
  const { engine } = here;
  const [flooded, other] = ["flooded", "other"].map((subject) =>
    here.client(Array.from({ length: 5000 }, (_, i) => `SUB ${subject} ${i}\r\n`).join("")),
  ) as [Link, Link];
  mesh.dial(here, there);
  mesh.settle();
  const route = [...engine.links.values()].find(
    (link) => link.route?.isDedicated === false,
  ) as Link;
  const senders = Array.from({ length: 101 }, () => here.client(""));
  const send = ({ id }: Link, text: string): void =>
    engine.receive(id, Buffer.from(text), mesh.now);
  for (const link of senders.slice(1)) send(link, "PUB flooded 0\r\n\r\n");
  send(senders[0] as Link, "PUB other 0\r\n\r\n");
  send(route, "RMSG $G flooded 0\r\n\r\n");
  assert.ok(engine.scheduler.jobs.hasFor(route));
  while (other.outMsgs < 5000 || engine.scheduler.jobs.hasFor(route)) engine.advance(mesh.now);
  assert.ok(flooded.outMsgs < 5 * 5000, `${flooded.outMsgs} went first`);
});
