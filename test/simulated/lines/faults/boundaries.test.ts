/**
 * Whatever state one stream, consumer, spool, command queue or account is in, the server starts, serves
 * the rest, deletes nothing, and says what is wrong.
 *
 * A run without a fault lists the operations on each file and folder. Each case then fails one of
 * them from the start on. `FROND_FAULT=TEXT` runs only the cases whose description has that text,
 * and a whole description also prints the servers' log.
 */
import { deepEqual, equal, ok } from "node:assert/strict";
import { mkdtempSync, readFileSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, mock, test } from "node:test";
import { repoPath } from "../../../support/root.ts";
import { FIRST_SEED } from "../../../support/seeds.ts";
import { slowTest } from "../../../support/slow.ts";
import { SECOND } from "../site.ts";
import { run, runUntil, seedMathRandom } from "../virtual-time.ts";
import { ERRORS, type Fault, type Files, isWithin } from "./card.ts";
import { ACCOUNTS, configOf, consumerOf, CONSUMERS, Plant, STREAMS } from "./plant.ts";

const { folderName } = await import("../../../../src/storage/index.ts");
const { FolderRetries } = await import("../../../../src/server/spool/folder-retries.ts");

// The wait at the start takes real time, so each case gets one round of it.
mock.method(FolderRetries.prototype, "atStart", function (this: { tryNow(): Promise<void> }) {
  return this.tryNow();
});

const MAX_FAILURES = 30;
const READ_ERRORS = ["an unreadable sector", "a failed open"];
const STORE = "pump/jetstream/frond.store";
const [NOT_FOUND, STREAM_OFFLINE, CONSUMER_OFFLINE] = [10059, 10194, 10195];

const root = realpathSync(mkdtempSync(join(tmpdir(), "frond-faults-")));
after(() => rmSync(root, { recursive: true, force: true }));
const plant = new Plant(root);

/** Whether the manual's table has this fault. Its first column names paths below `store_dir`. */
function mayStopAStart({ path, error }: Fault): boolean {
  const page = readFileSync(repoPath("docs/operating/operations.md"), "utf8");
  const table = /^## What stops a start\n(.*?)^## /ms.exec(page)?.[1] ?? "";
  const faults = [...table.matchAll(/^\|([^|]*)\|/gm)].map(([, cell]) => cell).join();
  if (/^pump\/(spool|queue)/.test(path))
    return error === "a lack of descriptors" && faults.includes("descriptor");
  return faults.includes(`\`${path.slice("pump/".length)}\``);
}

const streamFolder = (account: string, stream: string): string =>
  `${STORE}/streams/${folderName(account)}/${folderName(stream)}`;
const isDerived = ({ path }: Fault): boolean => /\/(mark|index|index\.tmp|[^/]*\.idx)$/.test(path);
const numbers = (count: number): string[] => Array.from({ length: count }, (_, i) => `${i + 1}`);

/** One case: a start with the fault, and another after it has gone. */
class Trial {
  readonly #fault: Fault | null;
  /** The streams that have acknowledged the message `new`. */
  readonly #acknowledged = new Set<string>();
  readonly #commands = new Map(ACCOUNTS.map((account) => [account, [] as string[]]));
  #hasStarted = false;

  constructor(fault: Fault | null) {
    this.#fault = fault;
  }

  async run(files: Files): Promise<void> {
    const { card } = plant;
    seedMathRandom(FIRST_SEED);
    plant.log = [];
    card.files = files;
    await plant.startHub();
    try {
      card.fault = this.#fault;
      if (await this.#starts()) await this.#whileRunning(() => this.#withFault());
      card.fault = null;
      await plant.startDevice();
      await this.#whileRunning(() => this.#afterwards());
    } finally {
      card.fault = null;
      await plant.stop(plant.hub);
    }
  }

  async #starts(): Promise<boolean> {
    try {
      await plant.startDevice();
      return (this.#hasStarted = true);
    } catch (error) {
      ok(this.#fault !== null && mayStopAStart(this.#fault), `no start: ${String(error)}`);
      return false;
    }
  }

  async #whileRunning(check: () => Promise<void>): Promise<void> {
    for (const [account, got] of this.#commands) {
      const program = plant.client(plant.device, account);
      program.subscribe("commands.pump.>", (message) => void got.push(message.string()));
    }
    try {
      await check();
    } finally {
      await plant.stop(plant.device);
    }
  }

  /** Whether the fault may cost the item in this folder something. A derived file costs nothing. */
  #hits(folder: string): boolean {
    const fault = this.#fault;
    if (fault === null) return false;
    if (isWithin(folder, fault.path)) return true;
    // Without descriptors, the server does not know that a file is bad.
    if (isDerived(fault) && fault.error !== "a lack of descriptors") return false;
    return isWithin(fault.path, folder) && !fault.path.startsWith(`${folder}/consumers/`);
  }

  /** The messages in a bad sector are lost, and are counted. `storage/bad-disks` tests that. */
  #destroys(folder: string): boolean {
    return this.#fault?.error === "an unreadable sector" && this.#hits(folder);
  }

  async #withFault(): Promise<void> {
    for (const account of ACCOUNTS) {
      for (const stream of STREAMS) await this.#useStream(account, stream);
      plant.client(plant.device, account).publish("t", "new");
      plant.client(plant.hub, account).publish("commands.pump.x", "new");
    }
    await run(15 * SECOND);
    for (const account of ACCOUNTS) {
      const readings = await plant.bodies(plant.hub, account, "T");
      if (!this.#hits(`pump/spool-${account}`)) deepEqual(readings, ["old", "new"], "readings");
      else if (!readings.includes("old")) this.#isReported();
      const commands = this.#commands.get(account) ?? [];
      if (!this.#hits(`pump/queue-${account}`)) deepEqual(commands, ["old", "new"], "commands");
      else if (!commands.includes("old")) this.#isReported();
    }
  }

  #isReported(): void {
    const { text } = plant.monitor("/linkz");
    ok(/injected fault|"damaged": *[1-9]/.test(text), `/linkz lacks the fault: ${text}`);
  }

  async #useStream(account: string, stream: (typeof STREAMS)[number]): Promise<void> {
    const { name, count } = stream;
    const [folder, label] = [streamFolder(account, name), `${account} > ${name}`];
    const api = (subject: string, body?: object) => plant.api(plant.device, account, subject, body);
    const isHit = this.#hits(folder);
    const { error } = await api(`STREAM.INFO.${name}`);
    // Programs create their streams and consumers at each start.
    const created = await api(`STREAM.CREATE.${name}`, configOf(stream));
    if (error !== undefined) {
      ok(isHit, `${label}: ${error.description}`);
      // A running stream cannot answer while the time of its first message is unreadable.
      if (error.err_code !== STREAM_OFFLINE)
        return ok(error.err_code !== NOT_FOUND && created.state?.messages !== 0);
      equal(created.error?.err_code, STREAM_OFFLINE);
      return equal(plant.monitor("/healthz").status, 503);
    }
    for (const consumer of CONSUMERS) {
      const info = await api(`CONSUMER.INFO.${name}.${consumer}`);
      await api(`CONSUMER.CREATE.${name}.${consumer}`, consumerOf(name, consumer));
      if (info.error === undefined) continue;
      ok(this.#hits(`${folder}/consumers/${folderName(consumer)}`), `${label} > ${consumer}`);
      equal(info.error.err_code, CONSUMER_OFFLINE);
    }
    const ack = JSON.parse((await plant.ask(plant.device, account, name, "new")) ?? "{}");
    if (ack.seq > 0 && ack.error === undefined) this.#acknowledged.add(label);
    if (!isHit)
      deepEqual(await plant.bodies(plant.device, account, name), [...numbers(count), "new"], label);
  }

  async #afterwards(): Promise<void> {
    equal(plant.monitor("/healthz").status, 200);
    for (const account of ACCOUNTS) {
      for (const { name, count } of STREAMS) {
        if (this.#destroys(streamFolder(account, name))) continue;
        const bodies = await plant.bodies(plant.device, account, name);
        const expected = [
          ...numbers(count),
          ...(this.#acknowledged.has(`${account} > ${name}`) ? ["new"] : []),
        ];
        deepEqual(bodies.slice(0, expected.length), expected, `${account} > ${name} afterwards`);
        for (const consumer of CONSUMERS) {
          const info = await plant.api(plant.device, account, `CONSUMER.INFO.${name}.${consumer}`);
          equal(info.num_pending, bodies.length, `${account} > ${name} > ${consumer} afterwards`);
        }
      }
    }
    const sent = this.#hasStarted ? ["new", "old"] : ["old"];
    const kept = (folder: string): string[] =>
      this.#destroys(folder) && this.#fault?.path.endsWith(".log") ? ["new"] : sent;
    const hasAll = (got: string[]): boolean => sent.every((one) => got.includes(one));
    await runUntil(() => [...this.#commands.values()].every(hasAll), 120 * SECOND);
    await run(5 * SECOND);
    for (const [account, got] of this.#commands) {
      const readings = await plant.bodies(plant.hub, account, "T");
      deepEqual(readings.toSorted(), kept(`pump/spool-${account}`), "readings afterwards");
      // A queue that cannot write does not remember which commands have run.
      const commands = this.#hits(`pump/queue-${account}`) ? [...new Set(got)] : got;
      deepEqual(commands.toSorted(), kept(`pump/queue-${account}`), "commands afterwards");
    }
  }
}

/** Each operation that a healthy run makes on the device's files and folders, with each error. */
async function faultsOf(files: Files): Promise<Fault[]> {
  plant.card.tried.clear();
  await new Trial(null).run(files);
  return [...plant.card.tried]
    .filter(([path]) => path.startsWith("pump/"))
    .flatMap(([path, operations]) =>
      [...operations, "all" as const].flatMap((operation) =>
        (Object.keys(ERRORS) as Fault["error"][])
          .filter((error) => operation === "read" || !READ_ERRORS.includes(error))
          .map((error) => ({ path, operation, error })),
      ),
    );
}

async function tryFaults(ending: "stop" | "kill", stride: number): Promise<void> {
  seedMathRandom(FIRST_SEED);
  const files = await plant.build(ending);
  const wanted = process.env["FROND_FAULT"];
  const failures: string[] = [];
  let count = 0;
  for (const [i, fault] of (await faultsOf(files)).entries()) {
    const title = `${fault.operation} of ${fault.path} fails with ${fault.error}`;
    if (wanted === undefined ? (i + FIRST_SEED) % stride !== 0 : !title.includes(wanted)) continue;
    // A server that has not stopped keeps its locks, and fails all later cases.
    if (failures.length >= MAX_FAILURES) break;
    count++;
    await new Trial(fault).run(files).catch((error: unknown) => {
      failures.push(`${title}: ${String(error)}`);
      if (title === wanted) failures.push(...plant.log);
    });
  }
  ok(count > 0);
  equal(failures.length, 0, `${count} cases:\n${failures.join("\n")}`);
}

test("a sample of faults stays with its item", () => tryFaults("kill", 67));

slowTest("each fault stays with its item, after a kill", () => tryFaults("kill", 1));
slowTest("a fifth of the faults stay with their items, after a stop", () => tryFaults("stop", 5));
