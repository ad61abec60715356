/** Everything that the dashboard collects over time, and the views that are made from it. */
import { gather, sorted, type Task, atOnce } from "../../core/index.ts";
import { accountName } from "../../monitoring/dashboard/account-names.ts";
import { devices } from "../../monitoring/dashboard/devices.ts";
import { explanation } from "../../monitoring/dashboard/explanation.ts";
import type { FleetServer } from "../../monitoring/dashboard/fleet.ts";
import { type BackgroundSamples, HISTORY } from "../../monitoring/dashboard/background-samples.ts";
import { LinkHistory } from "../../monitoring/dashboard/link-history.ts";
import { compareNames, isProblem, matching, pageOf } from "../../monitoring/dashboard/paging.ts";
import * as tables from "../../monitoring/dashboard/tables.ts";
import { topology } from "../../monitoring/dashboard/topology.ts";
import { KIND_NAMES, type ServerRow, type Views } from "../../monitoring/dashboard/views.ts";
import { MonitorError, type MonitorState, type Query } from "../../monitoring/index.ts";
import { inBackground } from "../../runtime/background-errors.ts";
import { date } from "../../runtime/clock.ts";
import type { EventSpool } from "../../runtime/program/events.ts";
import { FROND_VERSION } from "../../runtime/version.ts";
import { EventLog } from "./event-log.ts";
import { FleetPoller } from "./fleet-poller.ts";
import type { DashboardHost } from "./host.ts";

const MAX_LISTED_PROBLEMS = 3;

/** The other servers on the system account, or null if the request may not see them. */
type Others = readonly FleetServer[] | null;
type View<Name extends keyof Views> = (
  state: MonitorState,
  query: Query,
  others: Others,
) => Task<Views[Name]>;

export class Recording {
  readonly events = new EventLog();
  readonly poller: FleetPoller;
  readonly #host: DashboardHost;
  readonly #history = new LinkHistory();
  readonly #source: ReturnType<DashboardHost["events"]["read"]>;
  /** The last error of each link that is down, to list each new cause once. */
  #errors = new Map<string, string>();
  /** Resolves when there is a first sample. */
  readonly ready: Promise<void>;

  readonly views: { readonly [Name in keyof Views]: View<Name> } = {
    status: (state, _, others) => atOnce(() => this.#status(state, others)),
    overview: (state, query, others) => this.#overview(state, query, others),
    topology: (state, _, others) => topology(this.#self(state), others ?? []),
    links: (_, query) => this.#links(query),
    link: (_, query) => atOnce(() => this.#link(query)),
    servers: (state, query, others) => this.#servers(state, query, others),
    events: (_, query) => this.#events(query),
    devices,
    commands: (_, query) => this.#commands(query),
    clients: tables.clients,
    subscriptions: tables.subscriptions,
    accounts: tables.accounts,
    streams: tables.streams,
    explain: (state, query) => explanation(state, query, this.#history.rows),
  };

  constructor(host: DashboardHost, background: BackgroundSamples | null) {
    this.#host = host;
    this.poller = new FleetPoller(host);
    this.#source = host.events.read();
    inBackground(host.log.bind(host), "dashboard", this.#readEvents(), () => {});
    const state = host.monitorState();
    host.slices.add(this.#recallClosed(state));
    if (background !== null) host.slices.add(this.#history.recall(background, state.now));
    this.ready = this.sample();
  }

  async sample(): Promise<void> {
    await this.#host.roster.current();
    this.#host.slices.add(this.#sample());
    return this.#host.slices.caughtUp();
  }

  /** The name that the links have on the page: the hub's last known name, or else `peer`. */
  peerName({ remoteId, peer }: Pick<EventSpool, "remoteId" | "peer">): string {
    if (remoteId === null) return peer;
    // A link that has just come up is not in the last sample yet.
    const link = this.#host.remotes.all.find(({ id }) => id === remoteId)?.link;
    const sampled = this.#history.rows.find((row) => row.remoteId === remoteId);
    return link?.leaf?.remoteName || sampled?.name || peer;
  }

  stop(): void {
    void this.#source.return?.();
    this.poller.stop();
  }

  async #readEvents(): Promise<void> {
    const { engine } = this.#host;
    for await (const event of this.#source)
      this.events.addEvent(
        event,
        "connection" in event ? accountName(engine, event.connection.account) : "",
        "spool" in event ? this.peerName(event.spool) : "",
      );
  }

  /** Lists the connections that closed shortly before the recording began. */
  *#recallClosed({ closed, now }: MonitorState): Task {
    yield* gather(closed.entries, (entry) => {
      const { kind, cid, name, account, nameTag, ip, stop, reason, isCheck } = entry;
      if (stop === null || now - stop > HISTORY) return;
      const purpose = isCheck === true && { purpose: "check" as const };
      const connection = { id: cid, name, account, address: ip, user: "", ...purpose };
      const facts = { at: date(stop), reason: reason ?? "" };
      this.events.addEvent(
        kind === "Leafnode"
          ? { type: "link.down", connection: { ...connection, kind: "leaf" }, ...facts }
          : { type: "client.closed", connection: { ...connection, kind: "client" }, ...facts },
        nameTag,
      );
    });
  }

  *#sample(): Task {
    yield* this.#history.sample(this.#host.monitorState());
    const errors = new Map<string, string>();
    for (const { key, kind, level, name, error, isErrorOld } of this.#history.rows) {
      if (level !== "down" || kind === "leaf" || error === "" || isErrorOld === true) continue;
      errors.set(key, error);
      if (this.#errors.get(key) !== error)
        this.events.add(date(), "link", "down", `The ${kind} ${name} is down: ${error}`);
    }
    this.#errors = errors;
  }

  #self(state: MonitorState): FleetServer {
    const { options, counters } = state.engine;
    return {
      id: options.serverId,
      name: options.serverName,
      cluster: options.route === null && options.gateway === null ? "" : options.clusterName,
      version: options.version,
      clients: counters.clients,
      memory: state.process.memory,
      rates: this.#history.traffic.rates,
      links: this.#history.rows,
    };
  }

  #status(state: MonitorState, others: Others): Views["status"] {
    const { name, cluster, clients, memory, rates, links: rows } = this.#self(state);
    const links = { up: 0, warning: 0, down: 0, off: 0 };
    for (const { level } of rows) links[level]++;
    const alarms = { losing: 0, full: 0, failing: 0 };
    for (const { spool } of rows) if (spool?.alarm) alarms[spool.alarm]++;
    const sum = (member: "msgs" | "bytes" | "lost"): number =>
      rows.reduce((total, { spool }) => total + (spool?.[member] ?? 0), 0);
    return {
      name,
      version: FROND_VERSION,
      cluster,
      fleetNames: this.#host.fleet.devices?.all.map((device) => device.name) ?? [],
      uptime: state.now - state.start,
      memory,
      clients,
      rates,
      links,
      spooled:
        state.spools.length === 0
          ? null
          : { msgs: sum("msgs"), bytes: sum("bytes"), lost: sum("lost") },
      alarms,
      problems: rows.slice(0, MAX_LISTED_PROBLEMS).filter(isProblem),
      problemsElsewhere: (others ?? []).reduce(
        (total, server) => total + server.links.filter(isProblem).length,
        0,
      ),
      hidesOthers: others === null && state.engine.options.systemAccount !== "",
      allowsActions: this.#host.options.ui.token !== null,
      showsMessages: this.#host.options.ui.messages,
    };
  }

  *#overview(state: MonitorState, query: Query, others: Others): Task<Views["overview"]> {
    // All three read the rows before the first yield, at which a new sample may replace them.
    const status = this.#status(state, others);
    const self = this.#self(state);
    const links = yield* this.#links(query);
    return { status, links, topology: yield* topology(self, others ?? []) };
  }

  *#links(query: Query): Task<Views["links"]> {
    const found = yield* matching(
      this.#history.rows,
      query,
      (row) =>
        [row.name, row.kind, row.address, row.account, row.accountName, row.status].join(" "),
      (row) => KIND_NAMES[row.kind],
    );
    const page = pageOf(found, query);
    const rows: Views["links"]["rows"][number][] = [];
    for (const row of page.rows) {
      rows.push({ ...row, trend: this.#history.trend(row.key) });
      yield;
    }
    return { ...page, rows };
  }

  #link(query: Query): Views["link"] {
    const link = this.#history.rows.find(({ key }) => key === query.get("key"));
    if (link === undefined) throw new MonitorError(404, "this server no longer has that link");
    return this.#history.chart(link, date);
  }

  *#servers(state: MonitorState, query: Query, others: Others): Task<Views["servers"]> {
    const self = this.#self(state);
    const all = yield* gather([self, ...(others ?? [])], (server): ServerRow => {
      const { id, name, cluster, version, clients, memory, rates, links } = server;
      const problems = links
        .filter(isProblem)
        .slice(0, MAX_LISTED_PROBLEMS)
        .map((link) => ({ name: link.name, status: link.status }));
      const isSelf = server === self;
      return {
        id,
        name,
        isSelf,
        cluster,
        version,
        clients,
        memory,
        rates,
        links: links.length,
        problems,
      };
    });
    const found = yield* matching(
      all,
      query,
      (one) => `${one.name} ${one.cluster} ${one.version}`,
      (one) => one.problems.map(({ name, status }) => `${name} ${status}`).join(" "),
    );
    const order = (a: ServerRow, b: ServerRow): number =>
      b.problems.length - a.problems.length || compareNames(a.name, b.name);
    return pageOf(yield* sorted(found, order), query);
  }

  *#commands(query: Query): Task<Views["commands"]> {
    const rows = this.#host.fleet.devices?.all.flatMap((device) => device.commandRows()) ?? [];
    const found = yield* matching(rows, query, (row) => `${row.id} ${row.subject} ${row.status}`);
    return pageOf(found, query);
  }

  *#events(query: Query): Task<Views["events"]> {
    const found = yield* matching(this.events.rows, query, (row) => `${row.topic} ${row.text}`);
    return pageOf(found, query);
  }
}
