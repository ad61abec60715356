/** The passwords and permissions of accepted routes and gateways. Passwords are numbered, and never reused. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { hashSync } from "bcryptjs";
import type { StartOptions } from "../../../../src/server/index.ts";
import type { Random } from "../../../../src/testing/simulator/random.ts";
import { type Site, startSite, withListeners } from "../login/admission-site.ts";
import type { Login, Scene } from "./history.ts";
import type { Access } from "./links.ts";

interface Password {
  /** The text in the configuration, which may be a hash. */
  readonly configured: string;
  /** The password that a rotation has replaced with this one. */
  readonly rotatedFrom: Password | null;
}

const descendsFrom = (password: Password | null, ancestor: Password): boolean =>
  password !== null && (password === ancestor || descendsFrom(password.rotatedFrom, ancestor));

export class ClusterScene implements Scene {
  readonly accounts = { G: "$G" };
  readonly #t: TestContext;
  readonly #random: Random;
  readonly #routeLogins: Login[] = [];
  #site: Site | null = null;
  #current: Password;
  #previous: Password | null = null;
  #isDenied = false;
  /** Only a restart changes the gateway's password. */
  #gatewayPassword = "odd";

  readonly #gatewayLogins = ["odd", "even"].map((pass): Login => ({
    name: pass,
    kinds: ["gateway"],
    credentials: { user: "peer", pass },
    granted: () => (pass === this.#gatewayPassword ? [] : null),
  }));

  readonly changes: Scene["changes"] = [
    () => this.#reload("begin a rotation", this.#newPassword(this.#current), this.#current),
    () => this.#reload("begin a rotation", this.#newPassword(this.#current), this.#current),
    () => this.#reload("end any rotation", this.#current, null),
    () => this.#reload("abandon any rotation", this.#previous ?? this.#current, null),
    () => this.#reload("replace the password", this.#newPassword(null), null),
    () => {
      this.#isDenied = !this.#isDenied;
      return this.#reload(`t.b is denied: ${this.#isDenied}`, this.#current, this.#previous);
    },
    async () => {
      await assert.rejects(this.site.server.reload(this.#options("other")), {
        code: "NEEDS_RESTART",
      });
      return "refused reload of the gateway's password";
    },
  ];

  constructor(t: TestContext, random: Random) {
    [this.#t, this.#random] = [t, random];
    this.#current = this.#newPassword(null);
  }

  get site(): Site {
    return this.#site ?? assert.fail("not started");
  }

  async start(): Promise<void> {
    await this.#site?.server.stop();
    this.#gatewayPassword = this.#gatewayPassword === "odd" ? "even" : "odd";
    this.#site = await startSite(this.#t, this.#options());
  }

  logins(): Promise<readonly Login[]> {
    return Promise.resolve([...this.#routeLogins.slice(-6), ...this.#gatewayLogins]);
  }

  #newPassword(rotatedFrom: Password | null): Password {
    const pass = `password-${this.#routeLogins.length / 2}`;
    const password = {
      configured: this.#random.chance(0.2) ? hashSync(pass, 4) : pass,
      rotatedFrom,
    };
    for (const kind of ["route", "halfRoute"] as const) {
      const rights = (): Access =>
        kind === "route" ? ["G:a", ...(this.#isDenied ? [] : ["G:b"])] : [];
      this.#routeLogins.push({
        name: pass,
        kinds: [kind],
        credentials: { user: "peer", pass, cluster: "C" },
        granted: () => ([this.#current, this.#previous].includes(password) ? rights() : null),
        kept: () => (descendsFrom(this.#current, password) ? rights() : null),
      });
    }
    return password;
  }

  async #reload(
    description: string,
    current: Password,
    previous: Password | null,
  ): Promise<string> {
    [this.#current, this.#previous] = [current, previous];
    await this.site.server.reload(this.#options());
    return `reload: ${description}`;
  }

  #options(gatewayPassword = this.#gatewayPassword): StartOptions {
    const listener = (password: string) => ({
      name: "C",
      host: "127.0.0.1",
      port: -1,
      authorization: { user: "peer", password, timeout: 50_000 },
    });
    return withListeners({
      mqtt: null,
      accounts: { SYS: {} },
      systemAccount: "SYS",
      gateway: listener(gatewayPassword),
      cluster: {
        ...listener(this.#current.configured),
        poolSize: -1,
        previousPassword: this.#previous?.configured,
        ...(this.#isDenied && { permissions: { export: { deny: ["t.b"] } } }),
      },
    });
  }
}
