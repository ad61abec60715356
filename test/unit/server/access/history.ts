/** Runs a generated history against a real server, and checks the access of all links after each change. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import type { Random } from "../../../../src/testing/simulator/random.ts";
import type { Site } from "../login/admission-site.ts";
import { type Access, type Credentials, type Kind, publishTopics, TestLink } from "./links.ts";

export interface Login {
  readonly name: string;
  readonly kinds: readonly Kind[];
  readonly credentials: Credentials;
  /** What the operator's changes so far grant to a new login. */
  granted(): Access;
  /** What an open link may have, if a documented exception makes that differ. */
  kept?(): Access;
  /** Whether the last change may close a link although it has lost no right. */
  isTouched?(kind: Kind): boolean;
}

/** A server, the changes that its operator can make, and a model of their effect. */
export interface Scene {
  readonly site: Site;
  /** The accounts' names by label. */
  readonly accounts: Readonly<Record<string, string>>;
  /** Each change resolves with its description. */
  readonly changes: readonly (() => Promise<string>)[];
  /** Starts the server, or restarts it. */
  start(): Promise<void>;
  /** The logins to try now. */
  logins(): Promise<readonly Login[]>;
}

interface Held {
  readonly login: Login;
  readonly link: TestLink;
  /** What the link had at the last check. Null until its first one. */
  had: Access;
}

/** A check of a signature or hash may close a link after the reload has returned. */
const MAX_ROUND_TRIPS = 500;

/** Each round makes every change and one restart, in a random order. */
export async function runHistory(
  t: TestContext,
  scene: Scene,
  random: Random,
  rounds: number,
): Promise<void> {
  const history = ["start"];
  await scene.start();
  let held = await check(t, scene, [], random, history);
  for (let round = 0; round < rounds; round++)
    for (const change of random.shuffle([...scene.changes, null])) {
      if (change === null) {
        await scene.start();
        held = [];
      }
      history.push(change === null ? "restart" : await change());
      // Without logins, the next change meets accounts that are not loaded.
      if (change === null && random.chance(0.7)) continue;
      held = await check(t, scene, held, random, history);
    }
}

/** Returns the links to check after the next change. */
async function check(
  t: TestContext,
  scene: Scene,
  old: readonly Held[],
  random: Random,
  history: readonly string[],
): Promise<Held[]> {
  await scene.site.server.inner.slices.caughtUp();
  const fresh = (await scene.logins()).map((login): Held => {
    const unused = login.kinds.filter(
      (kind) => !old.some((one) => one.login === login && one.link.kind === kind),
    );
    const kind = random.pick(unused.length > 0 ? unused : login.kinds);
    return { login, link: new TestLink(t, scene.site, kind), had: null };
  });
  await Promise.all(fresh.map(({ login, link }) => link.logIn(login.credentials)));
  const all = [...old, ...fresh];
  for (let trip = 1; ; trip++) {
    publishTopics(scene.site.server, scene.accounts);
    const found = await Promise.all(all.map(({ link }) => link.access()));
    const faults = all.flatMap((one, i) => {
      const fault = faultOf(one, found[i] ?? null);
      return fault === null ? [] : `${one.login.name} (${one.link.kind}): ${fault}`;
    });
    if (faults.length === 0) {
      assert.deepEqual(
        scene.site.log.filter((line) => line.includes("Internal error")),
        [],
      );
      for (const [i, one] of all.entries()) one.had = found[i] ?? null;
      return all.filter(({ had }) => had !== null);
    }
    const mayPass = trip < MAX_ROUND_TRIPS && faults.every((fault) => fault.includes(EXCESS));
    assert.ok(mayPass, `${faults.join("\n")}\nafter:\n  ${history.join("\n  ")}`);
  }
}

const EXCESS = "an open link keeps";

function faultOf({ login, link, had }: Held, has: Access): string | null {
  const [shown, granted] = [JSON.stringify(has), login.granted()];
  if (had === null) {
    const expected = JSON.stringify(granted);
    return shown === expected ? null : `a new login gets ${shown} instead of ${expected}`;
  }
  const allowed = login.kept === undefined ? granted : login.kept();
  if (!isWithin(has, allowed))
    return `${EXCESS} ${shown}, but only ${JSON.stringify(allowed)} is granted`;
  const isUntouched = isWithin(had, allowed) && login.isTouched?.(link.kind) !== true;
  return isUntouched && !isWithin(had, has) ? `an untouched link has only ${shown}` : null;
}

const isWithin = (part: Access, whole: Access): boolean =>
  part === null || (whole !== null && part.every((right) => whole.includes(right)));
