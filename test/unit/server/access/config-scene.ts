/** Configured users, and guests that an auth callout or the `authenticate` hook places in `GUESTS`. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import type { StartOptions } from "../../../../src/server/index.ts";
import type { Random } from "../../../../src/testing/simulator/random.ts";
import { Key } from "../../auth/fixtures.ts";
import { userToken } from "../../auth/tokens.ts";
import { ALL_WAYS, type Site, startSite, withListeners } from "../login/admission-site.ts";
import type { Login, Scene } from "./history.ts";
import { type Access, isLeaf } from "./links.ts";
import { connectAs, serveCallout, TrustedProxy } from "./services.ts";

const ISSUER = new Key("account");
const FLAGS = ["new password", "removed", "moved", "denied", "no guests"] as const;
type Flag = (typeof FLAGS)[number] | "banned";

export class ConfigScene implements Scene {
  readonly accounts = { A: "A", B: "B", GUESTS: "GUESTS", G: "$G" };
  readonly changes: Scene["changes"];
  readonly #t: TestContext;
  readonly #hasCallout: boolean;
  readonly #proxy = new TrustedProxy();
  readonly #flags = new Set<Flag>();
  readonly #logins: readonly Login[];
  #site: Site | null = null;
  #haveUsersChanged = false;

  constructor(t: TestContext, random: Random, decider: "callout" | "hook") {
    this.#t = t;
    this.#hasCallout = decider === "callout";
    this.#logins = this.#makeLogins();
    this.changes = [
      ...FLAGS.map(
        (flag) => () => this.#reload(this.#toggle(flag), flag !== "denied" && flag !== "no guests"),
      ),
      () => this.#reload("no change"),
      async () => {
        if (this.#hasCallout) return this.#reload(this.#proxy.toggle(random));
        const description = this.#toggle("banned");
        await this.site.server.update({});
        return `update: ${description}`;
      },
    ];
  }

  get site(): Site {
    return this.#site ?? assert.fail("not started");
  }

  async start(): Promise<void> {
    await this.#site?.server.stop();
    this.#site = await startSite(this.#t, this.#options());
    if (!this.#hasCallout) return;
    const service = await connectAs(this.#site.server, { user: "service", pass: "pw" });
    await serveCallout(service, ISSUER, (user, rights) =>
      userToken(ISSUER, user, rights, { aud: "GUESTS" }),
    );
  }

  logins(): Promise<readonly Login[]> {
    return Promise.resolve(this.#logins);
  }

  #makeLogins(): Login[] {
    const flags = this.#flags;
    const login = (user: string, pass: string, granted: () => Access): Login => ({
      name: `${user}:${pass}`,
      kinds: ALL_WAYS,
      credentials: { user, pass },
      granted,
    });
    const ann = (pass: string): Login =>
      login("ann", pass, () => {
        if (flags.has("removed") || flags.has("new password") !== (pass === "new")) return null;
        return (flags.has("denied") ? ["a"] : ["a", "b"]).map(
          (topic) => `${flags.has("moved") ? "B" : "A"}:${topic}`,
        );
      });
    const guest: Login = {
      ...login("guest", "pw", () =>
        flags.has("no guests") || flags.has("banned") ? null : ["GUESTS:a", "GUESTS:b"],
      ),
      // As in nats-server, a callout's clients must log in again after a change of the listed users.
      isTouched: (kind) => this.#hasCallout && this.#haveUsersChanged && !isLeaf(kind),
    };
    const proxied = this.#hasCallout ? [this.#proxy.carry(guest)] : [];
    return [ann("old"), ann("new"), login("bob", "pw", () => ["A:a", "A:b"]), guest, ...proxied];
  }

  #toggle(flag: Flag): string {
    if (!this.#flags.delete(flag)) this.#flags.add(flag);
    return `${flag} is ${this.#flags.has(flag)}`;
  }

  async #reload(description: string, changesUsers = false): Promise<string> {
    this.#haveUsersChanged = changesUsers;
    await this.site.server.reload(withListeners(this.#options()));
    return `reload: ${description}`;
  }

  readonly #hook = ({ user }: { readonly user: string }) =>
    user === "guest" && !this.#flags.has("banned") && { account: "GUESTS" };

  #options(): StartOptions {
    const flags = this.#flags;
    const ann = {
      user: "ann",
      password: flags.has("new password") ? "new" : "old",
      ...(flags.has("denied") && { permissions: { subscribe: { deny: ["t.b"] } } }),
    };
    const annIf = (isHere: boolean) => (isHere && !flags.has("removed") ? [ann] : []);
    const authUsers = ["service", "ann", "bob"];
    const authCallout = { issuer: ISSUER.public, account: "AUTH", authUsers };
    return {
      ...this.#proxy.options,
      accounts: {
        A: {
          jetstream: true,
          users: [{ user: "bob", password: "pw" }, ...annIf(!flags.has("moved"))],
        },
        B: { jetstream: true, users: annIf(flags.has("moved")) },
        AUTH: { users: [{ user: "service", password: "pw" }] },
        ...(!flags.has("no guests") && { GUESTS: { jetstream: true } }),
      },
      authorization: { timeout: 50_000, ...(this.#hasCallout && { authCallout }) },
      ...(!this.#hasCallout && { authenticate: this.#hook }),
    };
  }
}
