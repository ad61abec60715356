/** The mirror or the sources of one stream: one follower for each, kept in step with the config. */
import { effort, type JsonObject, omitEmpty, type Task } from "../../core/index.ts";
import { formatTimestamp, parseTime } from "../base/time.ts";
import type { SourcingStatus } from "../stream/attachments.ts";
import { Follower, FOLLOWER_EFFORT } from "./follower.ts";
import { Origin } from "./origin.ts";
import {
  exportPosition,
  forgetPosition,
  loadPosition,
  NewestCopies,
  newPosition,
  type Position,
} from "./position.ts";
import { consumerName } from "./consumer-name.ts";
import type { SourcingTarget } from "./target.ts";

export class Sourcing {
  /** New followers wait meanwhile, because their start positions depend on what is stored. */
  isUpdating = false;
  readonly #target: SourcingTarget;
  /** By the key of their origin, in the order of the config. */
  readonly #byKey = new Map<string, Follower>();
  #isStopped = false;

  constructor(target: SourcingTarget) {
    this.#target = target;
  }

  /**
   * Starts the origins that are new and stops those that are gone. The others keep their position,
   * and ask for a new consumer if their config has changed.
   */
  *update(): Task {
    const { mirror, sources } = this.#target.config();
    const { store } = this.#target;
    const origins = new Map<string, Origin>();
    const countByName = new Map<string, number>();
    this.isUpdating = true;
    for (const config of mirror ? [mirror] : (sources ?? [])) {
      const origin = new Origin(mirror ? "mirror" : "source", config);
      origins.set(origin.key, origin);
      countByName.set(config.name, (countByName.get(config.name) ?? 0) + 1);
      yield;
    }
    for (const [key, follower] of this.#byKey) {
      if (origins.get(key)?.kind === follower.origin.kind) continue;
      this.#byKey.delete(key);
      follower.stop(true);
      forgetPosition(store, key);
      yield;
    }
    let started = 0;
    const copies = new NewestCopies(store);
    for (const [key, origin] of origins) {
      let follower = this.#byKey.get(key);
      const stored = follower?.position ?? (yield* loadPosition(this.#target, origin, copies));
      if (this.#isStopped) break;
      if (follower?.origin.isSameAs(origin) !== true) {
        follower?.stop(false);
        const position = stored ?? this.#firstPosition(origin);
        // The name is stored, so that a later source does not orphan a durable consumer.
        position.consumer ||= consumerName(
          this.#target,
          origin,
          countByName.get(origin.config.name) !== 1,
        );
        follower = new Follower(this.#target, origin, position, stored === null, started++);
        effort.steps += FOLLOWER_EFFORT;
      }
      this.#byKey.delete(key);
      this.#byKey.set(key, follower);
      yield;
    }
    this.isUpdating = false;
  }

  linkUp(): void {
    for (const follower of this.#followers) follower.linkUp();
  }

  /** `isDeleted`: the stream is gone for good, and the origins may delete their consumers. */
  *stop(isDeleted: boolean): Task {
    this.#isStopped = true;
    for (const [key, follower] of this.#byKey) {
      this.#byKey.delete(key);
      follower.stop(isDeleted);
      if (!isDeleted) follower.save(true);
      yield;
    }
  }

  /** The members `mirror` and `sources` of stream info. */
  info(): { mirror: JsonObject | undefined; sources: JsonObject[] | undefined } {
    const infos = this.#followers.map((follower) => this.#infoOf(follower));
    const isMirror = this.#followers[0]?.origin.kind === "mirror";
    return {
      mirror: isMirror ? infos[0] : undefined,
      sources: isMirror || infos.length === 0 ? undefined : infos,
    };
  }

  exportPositions(): string[][] {
    const sources = this.#followers.filter(({ origin }) => origin.kind === "source");
    return sources.map(({ origin, position }) =>
      exportPosition(this.#target.store, origin.key, position),
    );
  }

  status(): SourcingStatus[] {
    return this.#followers.map(
      ({ origin, state, inactiveSince, position, pending, heardAt, lastError, divergence }) => ({
        kind: origin.kind,
        origin: origin.config.name,
        api: origin.api,
        domain: origin.domain,
        filters: origin.filters,
        state,
        inactiveSince,
        divergence: divergence?.message ?? "",
        originSeq: position.seq,
        lag: pending,
        heardAt,
        lastError,
      }),
    );
  }

  get #followers(): Follower[] {
    return [...this.#byKey.values()];
  }

  /**
   * A source that is added to a stream with history starts at the stream's last time. That time is
   * fixed now, so an origin that is offline for a while loses nothing.
   */
  #firstPosition({ kind, config }: Origin): Position {
    const { store } = this.#target;
    const last = kind === "source" ? store.lastTime() : null;
    const start = parseTime(config.opt_start_time ?? "");
    const position = newPosition(0, store.lastSeq);
    if (last === null || (start === null ? store.firstSeq <= 1 : start.time >= last.time)) {
      return position;
    }
    return { ...position, since: formatTimestamp(last) };
  }

  #infoOf({ origin, position, pending, heardAt, apiError, divergence }: Follower): JsonObject {
    const { name, external, filter_subject, subject_transforms } = origin.config;
    const transforms = (subject_transforms ?? []).map(({ src, dest }) => ({ src, dest }));
    return {
      name,
      external: external ? { api: external.api, deliver: external.deliver } : undefined,
      // nats-server shows one message fewer than are pending.
      lag: Math.max(0, pending - 1),
      seq: origin.kind === "source" ? omitEmpty(position.seq) : undefined,
      active: heardAt === null ? -1 : Math.round((this.#target.host.now() - heardAt) * 1e6),
      error: (divergence ?? apiError)?.toWire(),
      filter_subject: omitEmpty(filter_subject ?? ""),
      subject_transforms: transforms.length === 0 ? undefined : transforms,
    };
  }
}
