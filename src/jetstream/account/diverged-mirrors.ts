/** Replaces mirrors that have diverged by empty ones with the same configuration. */
import { counted, finish, messageOf } from "../../core/index.ts";
import { decodeStreamMeta } from "../stream/meta.ts";
import type { Stream } from "../stream/stream.ts";
import type { JetStreamAccount } from "./account.ts";

/** `text` is for the person who has asked. */
export type Recreated = (isDone: boolean, text: string) => void;

const hasDiverged = ({ config, sourcing }: Stream): boolean =>
  config.mirror !== undefined &&
  sourcing?.status().some(({ divergence }) => divergence !== "") === true;

/**
 * The stored metadata of each diverged mirror. `name` is that of a stream or a bucket, or "" for all.
 * Null if it names no mirror.
 */
export function divergedMirrors(account: JetStreamAccount, name: string): string[] | null {
  const named = account.streams.get(name) ?? account.streams.get(`KV_${name}`);
  if (name !== "" && named?.config.mirror === undefined) return null;
  const streams = named ? [named] : [...account.streams.values()];
  return streams.filter(hasDiverged).map(({ store }) => store.meta);
}

/**
 * Creates each of these mirrors that is missing, or with `mayDelete` that has diverged.
 * `done` runs when they are on the disk.
 */
export function recreateMirrors(
  account: JetStreamAccount,
  metas: readonly string[],
  mayDelete: boolean,
  done: Recreated,
): void {
  const [names, faults] = [[] as string[], [] as string[]];
  let left = metas.length + 1;
  const ended = (): void => {
    if (--left === 0)
      done(faults.length === 0, faults.join("; ") || `created ${names.join(", ")} again`);
  };
  for (const meta of metas) {
    let name = "a mirror";
    const saved = (error: unknown): void => {
      if (error !== null) faults.push(`${name}: ${messageOf(error)}`);
      ended();
    };
    try {
      const { config } = decodeStreamMeta(meta);
      names.push((name = config.name));
      recreate(account, config, mayDelete).store.sync(saved);
    } catch (error) {
      saved(error);
    }
  }
  ended();
}

/** Its messages and consumers go, because they refer to sequences that the origin has reused. */
function recreate(account: JetStreamAccount, config: Stream["config"], mayDelete: boolean): Stream {
  const stream = account.streams.get(config.name);
  if (stream !== undefined) {
    if (!mayDelete || !hasDiverged(stream)) return stream;
    const lost = `${counted(stream.store.messages, "message")} and ${counted(stream.consumers.size, "consumer")}`;
    finish(stream.delete());
    account.host.log(
      "warn",
      `Deleted the diverged mirror '${stream.label}' with ${lost}, to create it again`,
    );
  }
  return finish(account.startStream(account.createStore(stream?.config ?? config)));
}
