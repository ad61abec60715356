/** Keeps what other servers answered on the system account: their statistics and their links. */
import {
  bool,
  int,
  type JsonType,
  listOf,
  readStruct,
  string,
  struct,
} from "../../core/bytes/json-struct.ts";
import { gather, type Millis, type Task } from "../../core/index.ts";
import {
  type FullReport,
  flowOf,
  type LinkSample,
  linkSamples,
  plainSample,
} from "./link-samples.ts";
import { RateMeter } from "./rates.ts";
import type { Flow, LinkRow } from "./views.ts";

/** Only Frond answers LINKZ. For nats-server, the other two list the links that are up. */
export const FLEET_REQUESTS = ["STATSZ", "LINKZ", "LEAFZ"] as const;
export type FleetRequest = (typeof FLEET_REQUESTS)[number];

const MAX_SERVERS = 10_000;

export interface FleetServer {
  readonly id: string;
  readonly name: string;
  readonly cluster: string;
  readonly version: string;
  readonly clients: number;
  readonly memory: number;
  readonly rates: Flow | null;
  readonly links: readonly LinkRow[];
}

const COUNTS = struct("counts", { msgs: int, bytes: int });
const TRAFFIC = { name: string, sent: COUNTS, received: COUNTS };
const PEER = { name: string, state: string, since: string, in: COUNTS, out: COUNTS };
const LEAF = {
  account: string,
  since: string,
  rtt: struct("rtt", { last: string }),
  in: COUNTS,
  out: COUNTS,
  link: struct("link", { id: int, remote_server: string }),
  spool: struct("spool", {
    msgs: int,
    bytes: int,
    full: bool,
    error: string,
    oldest_age: string,
    discarded: struct("discarded", {
      max_bytes: int,
      max_msgs: int,
      max_age: int,
      no_interest: int,
    }),
    damaged: int,
    last_loss_age: string,
    next_discard: struct("next_discard", { reason: string, in: string }),
  }),
};
const DIAL = { attempts: int, last_error: string };
const REMOTE = {
  id: int,
  last_error_text: string,
  last_error_at: string,
  suspect_since: string,
  silent_since: string,
  state: string,
  changed: string,
  url: string,
  duplicate_name: bool,
};
const DEVICE = {
  name: string,
  account: string,
  since: string,
  close_reason: string,
  refusal: string,
  refused_at: string,
  server: string,
  ip: string,
  port: int,
};
const ANSWER = struct("answer", {
  server: struct("server", { id: string, name: string, cluster: string, ver: string }),
  statsz: struct("statsz", {
    ...TRAFFIC,
    connections: int,
    mem: int,
    routes: listOf(struct("route", TRAFFIC)),
    gateways: listOf(struct("gateway", TRAFFIC)),
  }),
  data: struct("data", {
    now: string,
    remotes: listOf(struct("remote", { ...LEAF, ...DIAL, ...REMOTE })),
    accepted: listOf(struct("accepted", { ...LEAF, duplicate_name: struct("other", {}) })),
    offline: listOf(struct("device", DEVICE)),
    cluster: struct("cluster", {
      members: listOf(struct("member", PEER)),
      dialled: listOf(struct("dial", { ...DIAL, address: string })),
    }),
    gateways: listOf(struct("gateway", { ...PEER, ...DIAL, urls: listOf(string) })),
    leafs: listOf(
      struct("leaf", {
        name: string,
        account: string,
        is_spoke: bool,
        in_msgs: int,
        out_msgs: int,
        in_bytes: int,
        out_bytes: int,
      }),
    ),
  }),
});

type Answer = typeof ANSWER extends JsonType<infer T> ? T : never;

/** The links that one kind of request reported. */
class LinkList {
  rows: readonly LinkRow[] = [];
  #meters = new Map<string, RateMeter>();

  *read(samples: readonly LinkSample[], now: Millis): Task {
    const meters = new Map<string, RateMeter>();
    this.rows = yield* gather(samples, ({ totals, ...sample }) => {
      // The connections of a route's pool have the same name.
      let { key } = sample;
      if (meters.has(key)) key += meters.size;
      const meter = this.#meters.get(key) ?? new RateMeter();
      meters.set(key, meter);
      return { ...sample, details: [], rates: meter.read(totals, now) };
    });
    this.#meters = meters;
  }
}

class Peer implements FleetServer {
  readonly id: string;
  name = "";
  cluster = "";
  version = "";
  clients = 0;
  memory = 0;
  seen: Millis = 0;
  readonly traffic = new RateMeter();
  readonly lists: Partial<Record<FleetRequest, LinkList>> = {};

  constructor(id: string) {
    this.id = id;
  }

  get rates(): Flow | null {
    return this.traffic.rates;
  }

  get links(): readonly LinkRow[] {
    const { STATSZ, LINKZ, LEAFZ } = this.lists;
    return LINKZ?.rows ?? [...(STATSZ?.rows ?? []), ...(LEAFZ?.rows ?? [])];
  }
}

export class Fleet {
  readonly #peers = new Map<string, Peer>();

  get servers(): readonly FleetServer[] {
    return [...this.#peers.values()];
  }

  /** Takes one answer, and ignores it if it is malformed. */
  *read(request: FleetRequest, text: string, now: Millis): Task {
    const read = readStruct(text, ANSWER);
    if (!read.ok) return;
    const { id, name, cluster = "", ver = "" } = read.value.server ?? {};
    if (!id || (!this.#peers.has(id) && this.#peers.size >= MAX_SERVERS)) return;
    let samples: LinkSample[];
    try {
      samples = yield* samplesOf(request, read.value);
    } catch (error) {
      // The types of all members were checked, but a required one can be missing.
      if (error instanceof TypeError) return;
      throw error;
    }
    const peer = this.#peers.get(id) ?? new Peer(id);
    this.#peers.set(id, Object.assign(peer, { name: name || id, cluster, version: ver }));
    peer.seen = now;
    const { statsz } = read.value;
    if (statsz !== undefined) {
      peer.clients = statsz.connections ?? 0;
      peer.memory = statsz.mem ?? 0;
      peer.traffic.read(flowOf(statsz.received, statsz.sent), now);
    }
    yield* (peer.lists[request] ??= new LinkList()).read(samples, now);
  }

  /** Forgets the servers that have not answered since `time`. */
  forgetBefore(time: Millis): void {
    for (const [id, { seen }] of this.#peers) if (seen < time) this.#peers.delete(id);
  }
}

function* samplesOf(request: FleetRequest, { statsz, data }: Answer): Task<LinkSample[]> {
  if (request === "LINKZ") return yield* linkSamples(data as unknown as FullReport);
  if (request === "LEAFZ") {
    return yield* gather(data?.leafs ?? [], (leaf) => ({
      ...plainSample(leaf.is_spoke === true ? "remote" : "leaf", leaf.name ?? "", leaf.account),
      totals: flowOf(
        { msgs: leaf.in_msgs, bytes: leaf.in_bytes },
        { msgs: leaf.out_msgs, bytes: leaf.out_bytes },
      ),
    }));
  }
  return (["route", "gateway"] as const).flatMap((kind) =>
    (statsz?.[`${kind}s`] ?? []).map(({ name = "", received, sent }) => ({
      ...plainSample(kind, name),
      totals: flowOf(received, sent),
    })),
  );
}
