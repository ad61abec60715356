/**
 * A reload ignores no member of `Options` silently. The test changes each member in turn on a running
 * server, which must refuse the reload, warn, reconnect a remote, or read the new value. Any other member
 * needs an entry in `explained-members.ts`, and is not changed. Those that are read at each use follow a reload only if no old block is kept.
 */
import { deepEqual, equal } from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { diffOptions, needsNewLink, type Options } from "../../../../src/config/index.ts";
import { StartError } from "../../../../src/server/index.ts";
import { FrondServer } from "../../../../src/server/server.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { reservePorts } from "../../../support/ports.ts";
import { slowTest } from "../../../support/slow.ts";
import { until } from "../../../support/until.ts";
import { EXPLAINED, UNUSED_BLOCKS } from "./explained-members.ts";
import { type Member, optionMembers } from "./option-members.ts";
import { type Scene, scenes, startScene } from "./scenes.ts";

type Block = Record<string, unknown>;

const isBlock = (value: unknown): value is Block => typeof value === "object" && value !== null;

/** The block that holds the member. In a list, it prefers the first entry that has the member. */
function holderOf(value: unknown, [name = "", ...rest]: readonly string[]): Block | undefined {
  if (Array.isArray(value)) {
    const found = value.map((entry) => holderOf(entry, [name, ...rest])).filter(isBlock);
    return found.find((block) => (rest.at(-1) ?? name) in block) ?? found[0];
  }
  if (!isBlock(value)) return undefined;
  return rest.length === 0 ? value : holderOf(value[name], rest);
}

/** Reports each read of the member, except for the comparisons and copies of `src/config`. */
function watch(options: Options, path: readonly string[], onRead: () => void): void {
  const [holder = {}, name = ""] = [holderOf(options, path), path.at(-1)];
  if (Object.getOwnPropertyDescriptor(holder, name)?.get !== undefined) return;
  const value = holder[name];
  const get = (): unknown => {
    const reader = new Error().stack?.split("\n").find((line) => /\/src\//.test(line)) ?? "";
    if (/\/src\/(?!config\/reload\/)/.test(reader)) onRead();
    return value;
  };
  Object.defineProperty(holder, name, { get, enumerable: true, configurable: true });
}

/** The server must dial only this test's port, and write only into its folders. */
function safeValues({ path, values }: Member, current: unknown, port: number): readonly unknown[] {
  if (/\.(urls|routes)$/.test(path))
    return [
      (current as Block[]).map((url) => ({ ...url, user: "u", text: `${String(url["text"])}/` })),
    ];
  if (path.endsWith(".url")) return [`http://127.0.0.1:${port}/other`];
  if (path === "httpHost") return ["127.0.0.2"];
  return /dir$/i.test(path) ? [directory()] : values;
}

/** "refused", "reconnects", "warned", "read", or "" if the reload has done nothing about the change. */
async function outcomeOf(scene: Scene, member: Member, port: number): Promise<string> {
  const { server, options: base, log } = scene;
  const [path, next] = [member.path.split("."), structuredClone(base)];
  const [holder, name = ""] = [holderOf(next, path), path.at(-1)];
  if (holder === undefined) return "";
  const old = JSON.stringify(holder[name]);
  const values = safeValues(member, holder[name], port);
  holder[name] = values.find((one) => JSON.stringify(one) !== old) ?? {};
  if (diffOptions(base, next).refusals.length > 0) return "refused";
  const [remote, nextRemote] = [base, next].map(({ leafnodes }) => leafnodes.remotes[0]);
  if (remote && nextRemote && needsNewLink(remote, nextRemote)) return "reconnects";
  let isRead = false;
  const onRead = (): void => void (isRead = true);
  if (path.length > 1) watch(next, path, onRead);
  // The reload copies the upper blocks before it uses them.
  server.useOptions = (options, ...rest) => {
    watch(options, path, onRead);
    FrondServer.prototype.useOptions.call(server, options, ...rest);
  };
  log.length = 0;
  const failure: unknown = await server.reload(next, null).catch((error: unknown) => error);
  Reflect.deleteProperty(server, "useOptions");
  const isWarned = log.some((line) => /^warn .*(restart|cannot start)/.test(line));
  const outcome =
    failure instanceof StartError ? "refused" : isWarned ? "warned" : isRead ? "read" : "";
  await server.reload(structuredClone(base), null);
  return outcome;
}

/** An unchanged URL keeps its object, and a changed resolver causes a warning. */
const MAY_STAY = /\.(urls|routes)\.\d+$|^options\.resolver$/;

function blocksIn(value: unknown, path = "options"): [string, WeakRef<object>][] {
  if (!isBlock(value)) return [];
  const nested = Object.entries(value).flatMap(([name, one]) => blocksIn(one, `${path}.${name}`));
  return [[path, new WeakRef(value)], ...nested];
}

slowTest("a reload refuses, reports or applies the change of each member of Options", async (t) => {
  const [port = 0] = await reservePorts(1);
  const members = optionMembers();
  const removed = [...EXPLAINED].filter((path) => !members.some((one) => one.path === path));
  deepEqual(removed, []);
  const left = new Set(
    members.filter(({ path }) => !EXPLAINED.has(path) && !UNUSED_BLOCKS.test(path)),
  );
  const ignored: string[] = [];
  for (const [pattern, input] of await scenes(t, port)) {
    const scene = await startScene(t, input);
    for (const member of [...left].filter(({ path }) => pattern.test(path))) {
      left.delete(member);
      if ((await outcomeOf(scene, member, port)) === "") ignored.push(member.path);
    }
    equal(await outcomeOf(scene, { path: "future", values: [1] }, port), "");
    await scene.server.stop();
  }
  deepEqual(ignored, [], `apply, refuse or explain the change of ${ignored.join(", ")}`);
});

slowTest(
  "after a reload, the server keeps no block of the options that it started with",
  async (t) => {
    setFlagsFromString("--expose-gc");
    const collect = runInNewContext("gc") as () => void;
    const [port = 0] = await reservePorts(1);
    for (const [, input] of await scenes(t, port)) {
      const { server, options } = await startScene(t, input);
      const blocks = blocksIn(server.options);
      await server.reload(structuredClone(options), null);
      let kept: string[] = [];
      // A dial that is under way still has the old options.
      await until(
        () => `the release of ${kept.join(", ")}`,
        async () => {
          // A weak reference holds its target until the current job has ended.
          await sleep(200);
          collect();
          kept = blocks.flatMap(([path, block]) =>
            block.deref() && !MAY_STAY.test(path) ? path : [],
          );
          return kept.length === 0;
        },
      );
      await server.stop();
    }
  },
);
