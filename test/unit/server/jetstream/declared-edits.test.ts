/**
 * Random series of edits, reloads, restarts and API calls. No edit of a file deletes a stream or
 * lowers a limit that `accept_loss` does not repeat, and an entry either applies or changes nothing.
 */
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { Random } from "../../../../src/testing/simulator/random.ts";
import { seedsOf } from "../../../support/seeds.ts";
import { slowTest } from "../../../support/slow.ts";
import { DeclaredSite } from "./declared-site.ts";

type Loose = ReturnType<typeof JSON.parse>;

const STEPS = 50;
const ROOM = 30_000;
const HOUR = 3600e9;
const NAMES = ["A", "B", "C", "KV_k"];
const SUBJECTS = ["a.*", "b.*", "c.*", "d.*"];
/** 0 is unlimited. No age is short enough to end during a run. */
const LIMITS: Record<string, readonly Loose[]> = {
  max_msgs: [0, 2, 5, 50],
  max_bytes: [0, 150, 9000, 20_000],
  max_msgs_per_subject: [0, 1, 3],
  max_age: [0, 10 * HOUR, 99 * HOUR],
  discard: ["old", "new"],
};
const BUCKET_OPTIONS: Record<string, string> = {
  max_bytes: "max_bytes",
  max_msgs_per_subject: "history",
  max_age: "ttl",
};

interface Entry {
  name: string;
  subjects: string[];
  storage: string;
  retention: string;
  isMirror: boolean;
  limits: Record<string, Loose>;
  accepted: Record<string, Loose>;
}

interface Stored {
  config: Loose;
  created: string;
  state: Loose;
}

const isBucket = (name: string) => name.startsWith("KV_");
const plain = (value: Loose) => (value === -1 ? 0 : value);
const isLower = (was: Loose, is: Loose) =>
  typeof is === "string" ? was === "new" && is === "old" : is > 0 && (was <= 0 || is < was);

function textOf({ name, subjects, storage, retention, isMirror, limits, accepted }: Entry): string {
  const lines = (values: Record<string, Loose>) =>
    Object.entries(values).map(([key, value]) => {
      const option = isBucket(name) ? BUCKET_OPTIONS[key] : key;
      return `${option}: ${key === "max_age" ? `${value / HOUR}h` : value}`;
    });
  const own = isMirror ? ["mirror { name: X, domain: hub }"] : [];
  if (!isBucket(name)) own.push(`retention: ${retention}`);
  if (!isBucket(name) && !isMirror) own.push(`subjects: ${JSON.stringify(subjects)}`);
  const all = [`name: ${name.replace("KV_", "")}`, `storage: ${storage}`, ...own, ...lines(limits)];
  return `{ ${all.join(", ")}, accept_loss { ${lines(accepted).join(", ")} } }`;
}

function fileOf(entries: readonly Entry[]): string {
  const list = (ofBuckets: boolean) =>
    entries.filter(({ name }) => isBucket(name) === ofBuckets).map(textOf);
  return `max_file_store: ${ROOM}, streams: [${list(false).join()}], buckets: [${list(true).join()}]`;
}

/** Why the specification refuses an entry, whatever the other streams are. */
function conflictOf(entry: Entry, { config }: Stored): RegExp | null {
  const { storage, retention, isMirror, limits, accepted } = entry;
  if (storage !== config.storage || retention !== config.retention) return /cannot change/;
  if (isMirror !== (config.mirror !== undefined)) return /mirror cannot change/;
  const isRefused = (key: string) => isLower(config[key], limits[key]) && !(key in accepted);
  return Object.keys(limits).some(isRefused) ? /accept_loss|sealed/ : null;
}

class Run {
  entries: Entry[] = [];
  readonly site: DeclaredSite;
  readonly random: Random;

  constructor(site: DeclaredSite, seed: number) {
    this.site = site;
    this.random = new Random(seed);
  }

  async step(): Promise<void> {
    const { random, site } = this;
    const kind = random.below(10);
    if (kind < 2) return this.#callApi();
    for (let edits = random.below(4); edits > 0; edits--) this.#edit();
    const before = await this.#stored();
    if (kind === 2) await this.#reloadWithTypo(before);
    site.write(fileOf(this.entries));
    await (kind === 3 ? site.restart() : site.reload());
    // A restart ends the memory streams.
    for (const [name, { config }] of kind === 3 ? before : [])
      if (config.storage === "memory") before.delete(name);
    const after = await this.#stored();
    this.#checkMessages(before, after);
    this.#checkEntries(before, after, await site.errors());
    await this.#publish(after);
  }

  #edit(): void {
    const { random } = this;
    const name = random.pick(NAMES);
    const entry = this.entries.find((one) => one.name === name) ?? this.#add(name);
    const kind = random.below(20);
    if (kind === 0) this.entries = this.entries.filter((one) => one !== entry);
    else if (kind === 1) entry.storage = random.pick(["file", "file", "memory"]);
    else if (kind === 2) entry.isMirror = random.chance(0.3);
    else if (kind === 3 && !isBucket(name)) entry.retention = random.pick(["limits", "workqueue"]);
    else if (kind === 4) this.entries = random.shuffle(this.entries);
    else if (kind < 9 && !isBucket(name)) this.#takeSubject(entry);
    else {
      const key = random.pick(Object.keys(entry.limits));
      entry.limits[key] = random.pick(LIMITS[key] ?? []);
      if (isBucket(name)) entry.limits["max_msgs_per_subject"] ||= 1;
      const others = Object.entries(entry.accepted).filter(([other]) => other !== key);
      entry.accepted = Object.fromEntries(random.chance(0.5) ? others : []);
      if (random.chance(0.5)) entry.accepted[key] = entry.limits[key];
    }
  }

  #add(name: string): Entry {
    const { random } = this;
    const keys = Object.keys(isBucket(name) ? BUCKET_OPTIONS : LIMITS);
    const limits = Object.fromEntries(keys.map((key) => [key, LIMITS[key]?.[0]]));
    if (isBucket(name)) limits["max_msgs_per_subject"] = 3;
    const free = SUBJECTS.filter((one) => !this.entries.some((it) => it.subjects.includes(one)));
    const subjects = [isBucket(name) ? "$KV.k.>" : random.pick(free)];
    const storage = random.chance(0.2) ? "memory" : "file";
    const entry = { name, subjects, storage, retention: "limits", isMirror: false, limits };
    this.entries.push({ ...entry, accepted: {} });
    return this.entries.at(-1) as Entry;
  }

  /** The entry that had the subject gets this one's. */
  #takeSubject(entry: Entry): void {
    const subject = this.random.pick(SUBJECTS);
    const other = this.entries.find((one) => one.subjects.includes(subject));
    if (other !== undefined) other.subjects = entry.subjects;
    entry.subjects = [subject];
  }

  /** A forgotten `accept_loss` covers no other value. */
  async #reloadWithTypo(before: Map<string, Stored>): Promise<void> {
    const typo = (entry: Entry) => ({
      ...entry,
      limits: { ...entry.limits, max_bytes: 1 },
      accepted: { max_bytes: 150 },
    });
    if (this.entries.length === 0) return;
    this.site.write(fileOf(this.entries.map(typo)));
    await rejects(this.site.reload(), /accept_loss/);
    deepEqual(await this.#stored(), before);
  }

  /** The server may refuse any of these. */
  async #callApi(): Promise<void> {
    const { random } = this;
    const { client } = this.site;
    const name = random.pick(NAMES);
    const config = (await this.#stored()).get(name)?.config;
    const key = random.pick(Object.keys(LIMITS));
    const change = random.chance(0.8)
      ? { [key]: random.pick(LIMITS[key] ?? []) }
      : random.pick([{ sealed: true }, { retention: "interest" }, { description: "mine" }]);
    const subjects = [isBucket(name) ? "$KV.k.>" : random.pick(SUBJECTS)];
    if (config === undefined)
      await client.call(`STREAM.CREATE.${name}`, { name, subjects, ...change });
    else if (random.chance(0.3)) await client.call(`STREAM.DELETE.${name}`);
    else await client.call(`STREAM.UPDATE.${name}`, { ...config, ...change });
  }

  /** Each stream must answer on its subjects, even if it is full. */
  async #publish(stored: Map<string, Stored>): Promise<void> {
    const put = async (name: string, subject: string) =>
      equal((await this.site.client.put(subject, "x"))["stream"], name);
    await Promise.all(
      [...stored].flatMap(([name, { config }]) =>
        (config.subjects ?? []).flatMap((subject: string) =>
          [1, 2].map(() => put(name, subject.replace(/[*>]/, this.random.pick(["x", "y"])))),
        ),
      ),
    );
  }

  async #stored(): Promise<Map<string, Stored>> {
    const stored = new Map<string, Stored>();
    for (const name of NAMES) {
      const request = { deleted_details: true };
      const { config, created, state, error }: Loose = await this.site.client.call(
        `STREAM.INFO.${name}`,
        request,
      );
      if (error === undefined) stored.set(name, { config, created, state });
    }
    return stored;
  }

  #checkMessages(before: Map<string, Stored>, after: Map<string, Stored>): void {
    const messagesOf = ({ state }: Stored) => [state.messages, state.bytes, state.deleted];
    for (const [name, old] of before) {
      const [now, entry] = [after.get(name), this.entries.find((one) => one.name === name)];
      ok(now, `${name} is gone`);
      deepEqual([now.created, now.state.last_seq], [old.created, old.state.last_seq], name);
      const lowered = Object.keys(LIMITS).filter((key) =>
        isLower(old.config[key], now.config[key]),
      );
      for (const key of lowered) equal(entry?.accepted[key], now.config[key], `${name} ${key}`);
      if (lowered.length === 0) deepEqual(messagesOf(now), messagesOf(old), name);
      if (entry === undefined) deepEqual(now.config, old.config, name);
    }
    const configs = [...after.values()].map(({ config }) => config);
    const subjects = configs.flatMap((config) => config.subjects ?? []);
    equal(new Set(subjects).size, subjects.length, "two streams overlap");
    const files = configs.filter(({ storage }) => storage === "file");
    ok(
      files.reduce((sum, config) => sum + plain(config.max_bytes), 0) <= ROOM,
      "too much is reserved",
    );
  }

  #checkEntries(
    before: Map<string, Stored>,
    after: Map<string, Stored>,
    errors: Record<string, string>,
  ): void {
    for (const entry of this.entries) {
      const { name, subjects, limits, isMirror } = entry;
      const [old, config, error] = [before.get(name), after.get(name)?.config, errors[name]];
      const conflict = old && conflictOf(entry, old);
      if (conflict || error !== undefined) {
        match(error ?? "", conflict ?? /overlap|insufficient storage|sealed/, name);
        deepEqual(config, old?.config, name);
        continue;
      }
      deepEqual(config.subjects, isMirror ? undefined : subjects, name);
      for (const [key, value] of Object.entries(limits)) equal(plain(config[key]), value, name);
      equal(config.description, old?.config.description, name);
    }
  }
}

for (const [i, seed] of seedsOf(20).entries())
  (i === 0 ? test : slowTest)(
    `no edit of a file loses a message without accept_loss, seed ${seed}`,
    async (t: TestContext) => {
      const run = new Run(await DeclaredSite.start(t, fileOf([])), seed);
      for (let step = 1; step <= STEPS; step++)
        await run.step().catch((cause: unknown) => {
          const replay = `FROND_SEED=${seed} FROND_SCALE=0, step ${step}`;
          throw new Error(`${replay}: ${fileOf(run.entries)}`, { cause });
        });
      deepEqual(
        run.site.log.filter((line) => line.includes("Internal error")),
        [],
      );
    },
  );
