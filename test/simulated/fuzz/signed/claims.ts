/** Valid claims of each kind, and their seeded mutations. */
import assert from "node:assert/strict";
import { claimsOf, type ClaimsKind } from "../../../../src/auth/claims/schemas.ts";
import { string, type JsonStruct, type JsonType } from "../../../../src/core/bytes/json-struct.ts";
import { RawJson, writeJson, type Json, type JsonObject } from "../../../../src/core/bytes/json.ts";
import type { Random } from "../../../../src/testing/simulator/random.ts";
import { JsonValues, type Hints } from "../json-values.ts";
import {
  CALLOUT,
  OPERATOR,
  PARTNER,
  ROLE,
  SERVICE,
  SYSTEM,
  TENANT,
  USER,
  type Signer,
} from "./keys.ts";

export const TARGETS = ["account", "scope", "activation", "user", "answer"] as const;
export type Target = (typeof TARGETS)[number];

const UNLIMITED = { subs: -1, data: -1, payload: -1 };
const LIMITS = { ...UNLIMITED, imports: -1, exports: -1, conn: -1, leaf: -1, wildcards: true };
const ALL_DAY = [
  { start: "00:00:00", end: "13:00:00" },
  { start: "12:00:00", end: "01:00:00" },
];
const RIGHTS = {
  ...UNLIMITED,
  pub: { allow: [">"], deny: ["secret.>"] },
  sub: { allow: [">"], deny: ["secret.* queue"] },
  resp: { max: 1, ttl: 1e9 },
  src: ["127.0.0.0/8"],
  times: ALL_DAY,
  times_location: "UTC",
};
const TEMPLATE = { ...RIGHTS, pub: { allow: [">", "a.{{tag(site)}}"], deny: ["b.{{name()}}"] } };
const LATENCY = { sampling: 100, results: "latency" };
const EXPORTS = [
  { type: "stream", subject: "a.>" },
  { type: "service", subject: "own.*", service_latency: LATENCY, allow_trace: true },
];

/** The members of an account that hold most of its fields. */
const NESTED = [
  "imports",
  "exports",
  "mappings",
  "limits",
  "trace",
  "signing_keys",
  "default_permissions",
];

const SUBJECT_VALUE = /(?<="(?:subject|local_subject|results|dest)":)"[^"]*"/g;
const ACCOUNTS = [TENANT, PARTNER, SYSTEM, CALLOUT, ROLE].map(({ id }) => id);
const SUBJECTS = [
  "a.>",
  "a.*",
  "own.*",
  "ask.*",
  "news.*",
  "map.*",
  "b",
  ">",
  "$JS.API.>",
  "$SYS.>",
];
const FUNCTIONS = [
  "wildcard",
  "partition",
  "random",
  "split",
  "splitFromLeft",
  "sliceFromRight",
  "left",
  "right",
  "account-hash",
];
const PLACEHOLDERS = [
  "name()",
  "subject()",
  "account-name()",
  "tag(site)",
  "account-tag(site)",
  "tag()",
];
const TIMES = ["00:00:00", "23:59:59", "24:00:00", "9:00:00", "09:00", "12:00:00.5"];

function hintsFor(random: Random): Hints {
  const argument = (): string => random.pick(["1", "1", "0", "-1", "2", "4294967296", "", "-"]);
  const call = (): string =>
    `${random.pick(FUNCTIONS)}(${Array.from({ length: random.below(3) }, argument).join(",")})`;
  const plain = new JsonValues(random);
  const subject = (): string =>
    random.pick([
      random.pick(SUBJECTS),
      `a.{{${call()}}}`,
      `${random.pick(["a", "ask", "news"])}.${plain.text()}${random.pick(["", ".*"])}`,
      // The JWT library refuses only spaces, although these characters also split a protocol line.
      // U+010A does so if it is truncated to one byte.
      `${random.pick(["a", "ask", "news"])}.x${random.pick(["\t", "\n", "\r\n", "\u010A"])}y`,
    ]);
  const rule = (): string =>
    random.chance(0.5) ? subject() : `a.{{${random.pick(PLACEHOLDERS)}}}`;
  const each = (names: string, hint: Hints[string]): Hints =>
    Object.fromEntries(names.split(" ").map((name) => [name, hint]));
  return {
    ...each("subject local_subject to results dest mappings.key", subject),
    ...each("allow deny", rule),
    ...each("account issuer_account allowed_accounts key public_key aud", ACCOUNTS),
    ...each("start end", TIMES),
    ...each("type kind", ["stream", "service"]),
    "revocations.key": ["*", USER.id, PARTNER.id],
    "tiered_limits.key": ["R1", "R3"],
    // Any other user would send the tenant's logins to a callout that never answers.
    auth_users: [USER.id],
    signing_keys: [ROLE.id, { kind: "user_scope", key: PARTNER.id }],
    times_location: ["Local", "Europe/Berlin", "Europe/Nowhere", "Etc/GMT+12", "+01:00"],
    src: ["0.0.0.0/0", "::/0", "127.0.0.1/33", "::ffff:127.0.0.1/128", "127.0.0.1"],
    allowed_connection_types: ["STANDARD", "LEAFNODE", "mqtt"],
    response_type: ["Singleton", "Stream", "Chunked"],
    cluster_traffic: ["system", "owner"],
    info_url: ["https://example.com", "http://[", "a://%"],
    tags: () => `site:${plain.text()}`,
  };
}

/** The schema at a path of members. The path may lead through the items of a list. */
function schemaAt(kind: ClaimsKind, ...path: readonly string[]): JsonType<unknown> {
  return path.reduce<JsonType<unknown>>(
    (outer, name) => {
      const inner = ((outer.item ?? outer) as JsonStruct).members[name];
      assert.ok(inner, `the schema has no member ${name}`);
      return inner;
    },
    claimsOf(kind, 2),
  );
}

export class Claims {
  /** The kinds of claims that are mutated. All others are valid. */
  targets: readonly Target[] = [];
  /** The mutated claims since the list was last emptied, for the report of a failure. */
  readonly mutated: string[] = [];
  readonly #random: Random;
  readonly #values: JsonValues;
  #issued = 1_700_000_000;

  constructor(random: Random) {
    this.#random = random;
    this.#values = new JsonValues(random, hintsFor(random));
  }

  operator(): string {
    return this.#sign(null, "operator", OPERATOR, OPERATOR.id, { system_account: SYSTEM.id });
  }

  /** The JWTs with which a server starts, by account. */
  preload(): Record<string, string> {
    const account = ({ id }: Signer, nats: JsonObject): Record<string, string> => ({
      [id]: this.#sign(null, "account", OPERATOR, id, { limits: LIMITS, ...nats }),
    });
    return {
      [TENANT.id]: this.tenant(),
      ...account(SYSTEM, {}),
      ...account(CALLOUT, { authorization: { auth_users: [SERVICE.id], allowed_accounts: ["*"] } }),
      ...account(PARTNER, {
        exports: [
          { type: "stream", subject: "news.>" },
          { type: "stream", subject: "b" },
          { type: "service", subject: "a.*" },
          { type: "service", subject: "ask.>", token_req: true, service_latency: LATENCY },
        ],
        imports: EXPORTS.map(({ type, subject }) => ({ type, subject, account: TENANT.id })),
      }),
    };
  }

  /** A tenant of the account service signs its account itself. */
  tenant(issuer = OPERATOR): string {
    const granted = { kind: "service", subject: "ask.>" };
    const token = this.#sign("activation", "activation", PARTNER, TENANT.id, granted);
    let template: Json = TEMPLATE;
    if (this.targets.includes("scope")) {
      template = this.#values.mutate(
        TEMPLATE,
        schemaAt("account", "nats", "signing_keys", "template"),
      );
      this.mutated.push(`scope ${writeJson(template)}`);
    }
    return this.#sign("account", "account", issuer, TENANT.id, {
      limits: { ...LIMITS, mem_storage: -1, disk_storage: -1, streams: -1, consumer: -1 },
      signing_keys: [{ kind: "user_scope", key: ROLE.id, role: "role", template }],
      exports: EXPORTS,
      imports: [
        { type: "stream", account: PARTNER.id, subject: "news.*", local_subject: "in.*" },
        { type: "service", account: PARTNER.id, subject: "ask.*", token, share: true },
        { type: "stream", account: PARTNER.id, subject: "b", local_subject: "renamed" },
        { type: "service", account: PARTNER.id, subject: "a.open", local_subject: "b" },
      ],
      mappings: { "map.*": [{ subject: "a.{{wildcard(1)}}", weight: 100 }] },
      trace: { dest: "traces", sampling: 100 },
      tags: ["site:north"],
    });
  }

  /** A user without restrictions, which is never mutated. */
  plainUser(account: Signer, user: Signer): string {
    return this.#sign(null, "user", account, user.id, UNLIMITED);
  }

  user(issuer: Signer, id: string): string {
    const rights = this.#random.chance(0.7) ? RIGHTS : UNLIMITED;
    const nats = issuer === ROLE ? { issuer_account: TENANT.id } : rights;
    return this.#sign(
      "user",
      "user",
      issuer,
      id,
      { ...nats, tags: ["site:a", "site:b"] },
      TENANT.id,
    );
  }

  answer(issuer: Signer, user: string, server: string): string {
    const nats = { jwt: this.user(issuer, user) };
    return this.#sign("answer", "authorization_response", CALLOUT, user, nats, server);
  }

  /** Usually restores the members that identify the claims, because a change there ends the case early. */
  #mutate(valid: JsonObject & { nats: JsonObject }, kind: ClaimsKind, version: number): Json {
    const random = this.#random;
    if (kind === "account" && random.chance(0.3)) return this.#withOtherSubject(valid);
    if (kind === "account" && random.chance(0.6)) {
      const name = random.pick(NESTED);
      const changed = this.#values.mutate(
        valid.nats[name] ?? {},
        schemaAt(kind, "nats", name),
        random.between(1, 2),
      );
      return { ...valid, nats: { ...valid.nats, [name]: changed } };
    }
    const isOuter = random.chance(kind === "account" || kind === "user" ? 0.25 : 0.6);
    const schema = isOuter ? claimsOf(kind, version) : schemaAt(kind, "nats");
    const before = isOuter ? valid : valid.nats;
    const after = { ...(this.#values.mutate(before, schema) as JsonObject) };
    const kept = isOuter ? ["iss", "sub", "nats"] : ["type", "version"];
    // After a push from the future, the resolver refuses the rest of the round as outdated.
    if (isOuter && kind === "account") kept.push("iat");
    for (const name of kept) if (random.chance(0.9)) after[name] = before[name];
    return isOuter ? after : { ...valid, nats: after };
  }

  /** Subjects get extra cases, because the server writes them into protocol lines. */
  #withOtherSubject(valid: Json): Json {
    const text = writeJson(valid);
    const { 0: old, index } = this.#random.pick([...text.matchAll(SUBJECT_VALUE)]);
    const subject = writeJson(this.#values.of(string, "subject"));
    return new RawJson(text.slice(0, index) + subject + text.slice(index + old.length));
  }

  #sign(
    target: Target | null,
    kind: ClaimsKind,
    signer: Signer,
    sub: string,
    members: JsonObject,
    aud?: string,
  ): string {
    const iat = ++this.#issued;
    const common = { jti: String(iat), iat, iss: signer.id, name: "name", sub, aud };
    const nats = { ...members, type: kind, version: 2 };
    if (target === null || !this.targets.includes(target)) return signer.jwt({ ...common, nats });
    const version = this.#random.chance(0.1) ? 1 : 2;
    const valid =
      version === 1
        ? { ...common, type: kind, nats: { ...members, type: members["kind"] } }
        : { ...common, nats };
    const claims = this.#mutate(valid, kind, version);
    this.mutated.push(`${target} ${writeJson(claims)}`);
    return signer.jwt(claims, version);
  }
}
