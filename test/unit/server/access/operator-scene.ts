/** Operator mode: a tenant `APP`, an account `AUTH` whose callout places guests in it, and a bystander. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import type { TestContext } from "node:test";
import type { StartOptions } from "../../../../src/server/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import type { Random } from "../../../../src/testing/simulator/random.ts";
import { Key } from "../../auth/fixtures.ts";
import { scopedToken, SECONDS, token, UNLIMITED, userToken } from "../../auth/tokens.ts";
import { PATIENT } from "../../../support/until.ts";
import { ALL_WAYS, type Site, startSite, withListeners } from "../login/admission-site.ts";
import { Operator, outcome } from "../operators.ts";
import { AccountModel, type Resolver, type Version } from "./account-model.ts";
import type { Login, Scene } from "./history.ts";
import type { Access } from "./links.ts";
import { type Client, connectAs, serveCallout, SIGNING_WAYS, TrustedProxy } from "./services.ts";

const operator = new Operator();
const KEYS = {
  APP: new Key("account"),
  AUTH: new Key("account"),
  OTHER: new Key("account"),
  SYS: operator.system,
};
const [SIGNER, ROLE] = [new Key("account"), new Key("account")];
const [USER, SPARED] = [new Key("user"), new Key("user")];
const WITHDRAWABLE = {
  APP: ["user", "signer", "tag", "default"],
  AUTH: ["user", "signer", "target"],
};
const LIMITS = { ...UNLIMITED, mem_storage: -1, disk_storage: -1, streams: -1, consumer: -1 };

type Label = keyof typeof KEYS;
type Tenant = keyof typeof WITHDRAWABLE;
const LABELS = Object.keys(KEYS) as Label[];

function claimsOf(label: Label, withdrawn: readonly string[]): Record<string, unknown> {
  if (label === "SYS") return {};
  const unless = (right: string, value: string): string[] =>
    withdrawn.includes(right) ? [] : [value];
  const template = {
    sub: { allow: ["t.{{account-tag(topic)}}"] },
    bearer_token: true,
    subs: -1,
    payload: -1,
  };
  const authorization = {
    auth_users: [SPARED.public],
    allowed_accounts: unless("target", KEYS.APP.public),
  };
  return {
    limits: LIMITS,
    revocations: withdrawn.includes("user") ? { [USER.public]: SECONDS } : {},
    signing_keys: [
      { kind: "user_scope", key: ROLE.public, role: "r", template },
      ...unless("signer", SIGNER.public),
    ],
    tags: ["topic:a", ...unless("tag", "topic:b"), `unused:${withdrawn.length}`],
    default_permissions: withdrawn.includes("default") ? { sub: { deny: ["t.b"] } } : {},
    ...(label === "AUTH" && { authorization }),
  };
}

const bearer = (label: Label, user: Key, signer = KEYS[label]): object => ({
  jwt: userToken(signer, user.public, { bearer_token: true, issuer_account: KEYS[label].public }),
});

export class OperatorScene implements Scene {
  readonly accounts = Object.fromEntries(LABELS.map((label) => [label, KEYS[label].public]));
  readonly #t: TestContext;
  readonly #random: Random;
  readonly #resolver: Resolver;
  readonly #models: Record<Label, AccountModel>;
  readonly #logins: readonly Login[];
  readonly #proxy = new TrustedProxy();
  readonly #dir = directory();
  #running: { site: Site; admin: Client; service: Client | null } | null = null;
  #url = "";
  #clock = SECONDS;
  #isAuthPinned = true;
  /** The value of `frond.save_revocations`, or null in a scene that never has it. */
  #saves: boolean | null;
  #tag = { before: true, now: true };

  constructor(t: TestContext, random: Random, resolver: Resolver, savesRevocations = false) {
    this.#saves = savesRevocations || null;
    [this.#t, this.#random, this.#resolver] = [t, random, resolver];
    const model = (label: Label) => new AccountModel(resolver, this.#issue(label, []));
    this.#models = {
      APP: model("APP"),
      AUTH: model("AUTH"),
      OTHER: model("OTHER"),
      SYS: model("SYS"),
    };
    this.#logins = this.#makeLogins();
  }

  get site(): Site {
    return this.#running?.site ?? assert.fail("not started");
  }

  get changes(): Scene["changes"] {
    const any = (): Tenant => this.#random.pick(["APP", "APP", "AUTH"]);
    const common = [
      () => this.#push("APP", "new"),
      () => this.#push("AUTH", "new"),
      () => this.#push(any(), "old"),
      () => this.#reload(this.#proxy.toggle(this.#random)),
      () => {
        this.#isAuthPinned = !this.#isAuthPinned || this.#random.chance(0.6);
        return this.#reload(`AUTH is pinned: ${this.#isAuthPinned}`);
      },
    ];
    if (this.#resolver === "url") return common;
    return [
      ...common,
      () => this.#preload(any(), "new"),
      () => this.#preload(any(), "old"),
      () => this.#delete(any()),
      ...(this.#saves === null ? [] : this.#fleetChanges(any)),
    ];
  }

  /** A new JWT without an earlier revocation is that of a restored office, and an old preload is an older archive. */
  #fleetChanges(any: () => Tenant): Scene["changes"] {
    return [
      () => this.#push(any(), "new"),
      () => this.#preload(any(), "new"),
      () => this.#force(any()),
      () => {
        this.#saves = this.#saves === false || this.#random.chance(0.6);
        return this.#reload(`pushes are saved: ${this.#saves}`);
      },
    ];
  }

  async start(): Promise<void> {
    await this.#running?.site.server.stop();
    if (this.#resolver === "url") this.#url ||= await this.#serveAccounts();
    const site = await startSite(this.#t, this.#options());
    const admin = await connectAs(site.server, bearer("SYS", SPARED));
    admin.subscribe("$SYS.REQ.ACCOUNT.*.CLAIMS.LOOKUP", {
      callback: (_, message) => void message.respond(this.#lookUp(message.subject)),
    });
    await admin.flush();
    this.#running = { site, admin, service: null };
    for (const model of Object.values(this.#models)) model.started();
  }

  async logins(): Promise<readonly Login[]> {
    const running = this.#running ?? assert.fail("not started");
    const { APP, AUTH } = this.#models;
    APP.lookedUp();
    this.#tag = { before: this.#tag.now, now: APP.grants("tag") };
    if (this.#isAuthPinned) AUTH.lookedUp();
    if (!this.#isAuthPinned || !AUTH.grants()) running.service = null;
    else if (running.service === null) {
      running.service = await connectAs(this.site.server, bearer("AUTH", SPARED));
      await serveCallout(running.service, KEYS.AUTH, (user, rights) =>
        userToken(KEYS.APP, user, rights),
      );
    }
    return this.#logins;
  }

  #makeLogins(): Login[] {
    const { APP, AUTH } = this.#models;
    const inApp = (isAdmitted: boolean, rightToB = "default"): Access =>
      isAdmitted && APP.grants() ? ["APP:a", ...(APP.grants(rightToB) ? ["APP:b"] : [])] : null;
    const login = (name: string, credentials: object, granted: () => Access): Login => ({
      name,
      kinds: ALL_WAYS,
      credentials,
      granted,
    });
    const guest = login("callout user", bearer("AUTH", USER, SIGNER), () =>
      inApp(this.#isAuthPinned && AUTH.grants("user", "signer", "target")),
    );
    const jwt = userToken(SIGNER, SPARED.public, { issuer_account: KEYS.APP.public });
    const signed = (nonce: string): object => ({ jwt, sig: SPARED.sign(nonce) });
    return [
      login("user", bearer("APP", USER), () => inApp(APP.grants("user"))),
      {
        ...login("signing key's user", signed, () => inApp(APP.grants("signer"))),
        kinds: SIGNING_WAYS,
      },
      {
        ...login("scoped user", { jwt: scopedToken(ROLE, KEYS.APP, SPARED.public) }, () =>
          inApp(true, "tag"),
        ),
        // A narrowed scope also closes the links from before it was widened.
        isTouched: () => this.#tag.before && !this.#tag.now,
      },
      login("bystander", bearer("OTHER", USER), () => ["OTHER:a", "OTHER:b"]),
      guest,
      this.#proxy.carry(guest),
    ];
  }

  #issue(label: Label, withdrawn: readonly string[]): Version {
    const issuedAt = ++this.#clock;
    return {
      jwt: operator.token(KEYS[label], claimsOf(label, withdrawn), { iat: issuedAt }),
      issuedAt,
      withdrawn,
    };
  }

  #choose(label: Tenant, age: "new" | "old"): [Version, description: string] {
    const { versions } = this.#models[label];
    const withdrawn = WITHDRAWABLE[label].filter(() =>
      this.#random.chance(label === "APP" ? 0.4 : 0.2),
    );
    const version = age === "new" ? this.#issue(label, withdrawn) : this.#random.pick(versions);
    if (age === "new") versions.push(version);
    return [
      version,
      `${age} ${label} v${versions.indexOf(version)} without [${version.withdrawn.join()}]`,
    ];
  }

  async #push(label: Tenant, age: "new" | "old"): Promise<string> {
    const [version, description] = this.#choose(label, age);
    const answer = await this.#ask(
      `$SYS.REQ.ACCOUNT.${KEYS[label].public}.CLAIMS.UPDATE`,
      version.jwt,
    );
    if (this.#saves === true) this.#models[label].saved(version);
    this.#models[label].pushed(version, /(?:skipped|account missing)$/.test(answer));
    return `push ${description}: ${answer}`;
  }

  #preload(label: Tenant, age: "new" | "old"): Promise<string> {
    const [version, description] = this.#choose(label, age);
    this.#models[label].preload(version);
    return this.#reload(`preload ${description}`);
  }

  #force(label: Tenant): Promise<string> {
    const file = join(this.#dir, "saved-revocations.json");
    if (existsSync(file)) {
      const saved = JSON.parse(readFileSync(file, "utf8")) as { accounts: object };
      const accounts = { ...saved.accounts, [KEYS[label].public]: undefined };
      writeFileSync(file, JSON.stringify({ ...saved, accounts }));
    }
    this.#models[label].forced();
    return this.#reload(`remove the saved revocations of ${label}`);
  }

  async #delete(label: Tenant): Promise<string> {
    const iat = ++this.#clock;
    this.#models[label].deleted(iat);
    if (this.#resolver === "memory") return this.#reload(`delete ${label}`);
    const request = token(
      operator.key,
      operator.key.public,
      { accounts: [KEYS[label].public] },
      { iat },
    );
    return `delete ${label}: ${await this.#ask("$SYS.REQ.CLAIMS.DELETE", request)}`;
  }

  async #ask(subject: string, jwt: string): Promise<string> {
    const { admin } = this.#running ?? assert.fail("not started");
    return outcome((await admin.request(subject, jwt, PATIENT)).string());
  }

  async #reload(description: string): Promise<string> {
    await this.site.server.reload(withListeners(this.#options()));
    return `reload: ${description}`;
  }

  #options(): StartOptions {
    const store = { dir: this.#dir, ...PATIENT };
    const resolvers = {
      memory: { type: "memory" },
      url: `URL(${this.#url})`,
      full: { type: "full", ...store, allowDelete: true },
      "full with hard_delete": { type: "full", ...store, allowDelete: true, hardDelete: true },
      cache: { type: "cache", ...store },
    } as const;
    const preload = LABELS.flatMap((label) => {
      const { preloaded } = this.#models[label];
      return preloaded === null ? [] : [[KEYS[label].public, preloaded.jwt] as const];
    });
    const pinned = LABELS.filter((label) => label !== "AUTH" || this.#isAuthPinned);
    return operator.options({
      ...this.#proxy.options,
      ...(this.#saves !== null && {
        storeDir: this.#dir,
        serverMetadata: { "frond.save_revocations": String(this.#saves) },
      }),
      jetstream: true,
      authorization: { timeout: 50_000 },
      resolver: resolvers[this.#resolver],
      resolverPreload: Object.fromEntries(preload),
      resolverPinnedAccounts: pinned.map((label) => KEYS[label].public),
    });
  }

  /** `request` is a subject or a URL that contains an account's key. */
  #lookUp(request: string): string {
    const label = LABELS.find((each) => request.includes(KEYS[each].public));
    return label === undefined ? "" : this.#models[label].published.jwt;
  }

  async #serveAccounts(): Promise<string> {
    const web = createServer(({ url = "" }, response) => response.end(this.#lookUp(url)));
    this.#t.after(() => web.close());
    await once(web.listen(0, "127.0.0.1"), "listening");
    return `http://127.0.0.1:${(web.address() as AddressInfo).port}/accounts`;
  }
}
