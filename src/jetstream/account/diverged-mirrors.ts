/** Replaces mirrors that have diverged by empty ones with the same configuration. */
import { counted, finish, messageOf } from "../../core/index.ts";
import type { Stream } from "../stream/stream.ts";
import type { JetStreamAccount } from "./account.ts";

/** `text` is for the person who has asked. */
export type Recreated = (isDone: boolean, text: string) => void;

const hasDiverged = ({ sourcing }: Stream): boolean =>
  sourcing?.status().some(({ divergence }) => divergence !== "") === true;

/** `name` is that of a stream or a bucket, or "" for all. `done` runs when the new mirrors are saved. */
export function recreateMirrors(account: JetStreamAccount, name: string, done: Recreated): void {
  const named = account.streams.get(name) ?? account.streams.get(`KV_${name}`);
  if (name !== "" && named?.config.mirror === undefined)
    return done(false, `there is no mirror ${name}`);
  const diverged = (named ? [named] : [...account.streams.values()]).filter(hasDiverged);
  if (diverged.length === 0) return done(true, "no mirror has diverged, so nothing was deleted");
  const faults: string[] = [];
  let left = diverged.length;
  for (const stream of diverged) {
    const saved = (error: unknown): void => {
      if (error !== null) faults.push(`${stream.name}: ${messageOf(error)}`);
      if (--left > 0) return;
      const names = diverged.map((one) => one.name).join(", ");
      done(faults.length === 0, faults.join("; ") || `created ${names} again`);
    };
    try {
      recreate(account, stream).store.whenCommitted(saved);
    } catch (error) {
      saved(error);
    }
  }
}

/** Its messages and consumers go, because they refer to sequences that the origin has reused. */
function recreate(account: JetStreamAccount, stream: Stream): Stream {
  const { config, label } = stream;
  const lost = `${counted(stream.store.messages, "message")} and ${counted(stream.consumers.size, "consumer")}`;
  finish(stream.delete());
  account.host.log(
    "warn",
    `Deleted the diverged mirror '${label}' with ${lost}, to create it again`,
  );
  return finish(account.startStream(account.createStore(config)));
}
