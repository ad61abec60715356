/** Engines that are members of one cluster, joined by wires that deliver at once, and clients and leaf nodes of theirs. */
import {
  Engine,
  type Link,
  type LinkId,
  type RouteOptions,
  type RouteSpec,
} from "../../../../../src/core/index.ts";
import {
  type EngineOptionsInput,
  engineOptions,
  nullOutlet,
  routeOptions,
  TableAuthenticator,
  testWorld,
} from "../../../../../src/testing/fixtures.ts";
import { Random } from "../../../../../src/testing/simulator/random.ts";

const USERS = {
  "": { account: "$G" },
  a: { account: "A" },
  b: { account: "B" },
  /** May not have everything that it subscribes to. */
  denied: {
    account: "$G",
    permissions: {
      publish: { allow: [], deny: [] },
      subscribe: { allow: [">"], deny: ["no"] },
      responses: null,
    },
  },
};

export interface MemberInput extends Omit<EngineOptionsInput, "route"> {
  readonly route?: Partial<RouteOptions>;
}

interface End {
  readonly to: Member;
  readonly id: LinkId;
}

export class Member {
  readonly engine: Engine;
  readonly log: string[] = [];
  readonly #mesh: Mesh;
  readonly #text = new Map<LinkId, string>();
  readonly ends = new Map<LinkId, End>();

  readonly name: string;
  readonly input: MemberInput;

  constructor(mesh: Mesh, name: string, input: MemberInput, id = `N${name}`) {
    const { route, ...others } = input;
    this.#mesh = mesh;
    this.name = name;
    this.input = input;
    const options = engineOptions({
      clusterName: "C",
      serverId: id,
      serverName: name,
      ...others,
      route: routeOptions(route),
    });
    const write = (id: LinkId, frame: Uint8Array): number => {
      const end = this.ends.get(id);
      const text = Buffer.from(frame).toString("latin1");
      const sent = mesh.spoil === null ? frame.slice() : Buffer.from(mesh.spoil(text), "latin1");
      if (end !== undefined) mesh.queue.push({ ...end, bytes: sent });
      // Clients and leaf nodes are alive.
      if (end === undefined && text.includes("PING\r\n"))
        mesh.queue.push({ to: this, id, bytes: Buffer.from("PONG\r\n") });
      this.#text.set(id, (this.#text.get(id) ?? "") + text);
      return 0;
    };
    const outlet = nullOutlet({
      write,
      writev: (id, frames) => frames.reduce((sum, frame) => sum + write(id, frame), 0),
      close: (id) => {
        const end = this.ends.get(id);
        this.ends.delete(id);
        if (end !== undefined) mesh.queue.push({ ...end, bytes: null });
      },
    });
    const world = testWorld(new Random(mesh.members.length + 1), ({ text }) => this.log.push(text));
    this.engine = new Engine(options, world, outlet, new TableAuthenticator(USERS), {
      routeWanted: (link, account) => {
        const end = this.ends.get(link.id);
        if (end !== undefined) mesh.later.push(() => mesh.dial(this, end.to, account));
      },
    });
    for (const account of ["A", "B"]) this.engine.account(account);
  }

  /** The other end of a link is there: it is given what was written before. */
  join(link: Link, to: Member, end: Link): void {
    this.ends.set(link.id, { to, id: end.id });
    const bytes = Buffer.from(this.#text.get(link.id) ?? "", "latin1");
    this.#mesh.queue.push({ to, id: end.id, bytes });
  }

  client(text: string = "", user: string = ""): Link {
    const place = { host: "127.0.0.1", port: 1, connectionType: "STANDARD" } as const;
    const link = this.engine.open("client", place, this.#mesh.now);
    this.send(
      link,
      `CONNECT {"verbose":false,"headers":true,"no_responders":true,"user":"${user}"}\r\n${text}`,
    );
    return link;
  }

  leaf(cluster: string, text: string = "", isolate = false): Link {
    const place = { host: "127.0.0.1", port: 2, connectionType: "LEAFNODE" } as const;
    const link = this.engine.open("leaf", place, this.#mesh.now);
    const names = `"name":"${cluster}1","server_id":"N${cluster}","cluster":"${cluster}"`;
    this.send(
      link,
      `CONNECT {${names},"headers":true,"protocol":1,"isolate":${isolate}}\r\n${text}`,
    );
    return link;
  }

  send(link: Link, text: string): void {
    this.feed(link, text);
    this.#mesh.settle();
  }

  /** The same without waiting for what comes of it. */
  feed(link: Link, text: string): void {
    this.engine.receive(link.id, Buffer.from(text, "latin1"), this.#mesh.now);
  }

  /** Everything that was written to a link and not taken yet. */
  sentTo({ id }: Link): string {
    return this.#text.get(id) ?? "";
  }

  /** What was written to a link since the last call, but for INFO and pings. */
  taken({ id }: Link): string {
    const text = this.#text.get(id) ?? "";
    this.#text.delete(id);
    return text.replaceAll(/^(INFO .*|PING|PONG)\r\n/gm, "");
  }
}

interface Parcel extends End {
  /** Null: the connection ends. */
  readonly bytes: Uint8Array | null;
}

export class Mesh {
  readonly members: Member[] = [];
  readonly queue: Parcel[] = [];
  /** What members want done outside the call in which they ask for it. */
  readonly later: (() => void)[] = [];
  now = 1_000_000;
  /** A fault on purpose: changes what members say to each other. */
  spoil: ((text: string) => string) | null = null;
  /** With it, connections overtake each other, and bytes come in any pieces. */
  readonly #random: Random | null;

  constructor(random: Random | null = null) {
    this.#random = random;
  }

  /** Members that have all found each other. */
  static of(count: number, input: MemberInput = {}): Member[] {
    const mesh = new Mesh();
    for (let i = 0; i < count; i++) {
      const member = mesh.member(`S${i + 1}`, input);
      for (const other of mesh.members) if (other !== member) mesh.dial(member, other);
    }
    return mesh.members;
  }

  member(name: string, input: MemberInput = {}): Member {
    const member = new Member(this, name, input);
    this.members.push(member);
    return member;
  }

  /** A member crashes, and another process takes its place: nobody is told but by the ends of connections. */
  restart(member: Member): Member {
    for (const { id, to } of member.ends.values()) this.queue.push({ to, id, bytes: null });
    member.ends.clear();
    this.queue.splice(0, Infinity, ...this.queue.filter(({ to }) => to !== member));
    const again = new Member(this, member.name, member.input, `N${member.name}${this.now}`);
    this.members[this.members.indexOf(member)] = again;
    return again;
  }

  /** Time passes for all. */
  wait(millis: number): void {
    this.now += millis;
    for (const { engine } of this.members) engine.advance(this.now);
  }

  /** Returns the ends of the connection, the dialling one first. */
  dial(from: Member, to: Member, account: string = ""): [Link, Link] {
    const place = { host: "127.0.0.1", port: 3, connectionType: "STANDARD" } as const;
    const spec: RouteSpec = {
      address: "127.0.0.1:6222",
      isExplicit: true,
      account,
      gossipMode: 0,
      user: "",
      pass: "",
    };
    // Each end writes before it knows the other: what it says first is handed over then.
    const accepted = to.engine.open("route", place, this.now);
    const dialled = from.engine.open("route", place, this.now, spec);
    to.join(accepted, from, dialled);
    from.join(dialled, to, accepted);
    this.settle();
    return [dialled, accepted];
  }

  /** Ends all connections between two members. */
  cut(one: Member, other: Member): void {
    for (const [id, end] of one.ends)
      if (end.to === other) one.engine.closed(id, "Client Closed", this.now);
    this.settle();
  }

  /** Delivers until nothing is under way; with `most`, so many parcels at most. */
  settle(most: number = Infinity): void {
    for (let i = 0; i < most; i++) {
      const parcel = this.#next();
      if (parcel === undefined) {
        const task = this.later.shift();
        if (task === undefined) return;
        task();
      } else if (parcel.bytes === null)
        parcel.to.engine.closed(parcel.id, "Client Closed", this.now);
      else parcel.to.engine.receive(parcel.id, parcel.bytes, this.now);
    }
  }

  #next(): Parcel | undefined {
    const random = this.#random;
    if (random === null || this.queue.length === 0) return this.queue.shift();
    const chosen = this.queue[random.below(this.queue.length)] as Parcel;
    const at = this.queue.findIndex(({ to, id }) => to === chosen.to && id === chosen.id);
    const parcel = this.queue[at] as Parcel;
    const { bytes } = parcel;
    // What clients and leaf nodes say comes whole: a test may say more in between.
    const isOfMember = parcel.to.ends.has(parcel.id);
    if (isOfMember && bytes !== null && bytes.length > 1 && random.below(4) === 0) {
      const cut = 1 + random.below(bytes.length - 1);
      this.queue[at] = { ...parcel, bytes: bytes.subarray(cut) };
      return { ...parcel, bytes: bytes.slice(0, cut) };
    }
    this.queue.splice(at, 1);
    return parcel;
  }
}
