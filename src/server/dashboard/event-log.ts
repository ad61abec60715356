/** The dashboard's list of recent events, in words. */
import { snakeCase } from "../../config/tables/rows.ts";
import type { EventRow, Level } from "../../monitoring/dashboard/views.ts";
import type { EventConnection, ServerEvent } from "../../runtime/program/events.ts";

/** Each topic has its own limit, so that busy clients do not evict the events of links. */
const MAX_EVENTS_PER_TOPIC = 200;
const MAX_TEXT_LENGTH = 400;

type Topic = EventRow["topic"];

export class EventLog {
  readonly #topics: Record<Topic, EventRow[]> = { link: [], client: [], server: [] };
  #lastId = 0;

  /** Newest first. */
  get rows(): EventRow[] {
    return Object.values(this.#topics)
      .flat()
      .sort((a, b) => b.at - a.at || b.id - a.id);
  }

  add(at: number, topic: Topic, level: Level, fullText: string): void {
    const text = fullText.slice(0, MAX_TEXT_LENGTH);
    const rows = this.#topics[topic];
    const count = rows.at(-1)?.text === text ? (rows.pop()?.count ?? 0) + 1 : 1;
    rows.push({ id: ++this.#lastId, at, level, topic, text, count });
    if (rows.length > MAX_EVENTS_PER_TOPIC) rows.shift();
  }

  /** `account` is the name of the connection's account, or "" if it has not logged in. `peer` names the other end of a spool. */
  addEvent(event: ServerEvent, account: string, peer = ""): void {
    if (event.type === "link.up" && event.connection.purpose === "check") return;
    this.add(
      event.at,
      ...describe(
        event,
        "connection" in event ? nameOf(event.connection, account) : `The spool for ${peer}`,
      ),
    );
  }
}

function describe(event: ServerEvent, who: string): [Topic, Level, string] {
  switch (event.type) {
    case "client.connected":
      return ["client", "up", `${who} connected`];
    case "client.closed":
      return ["client", "off", `${who} disconnected: ${event.reason}`];
    case "link.up":
      return ["link", "up", `${who} came up`];
    case "link.down":
      // After a push, every device checks its login. That must not evict the events of real links.
      if (event.connection.purpose === "check")
        return ["client", "off", `${who} ended: ${event.reason}`];
      return ["link", "down", `${who} went down: ${event.reason}`];
    case "denied": {
      const verb = { publish: "publish to", deliver: "receive", subscribe: "subscribe to" };
      return ["client", "warning", `${who} may not ${verb[event.operation]} ${event.subject}`];
    }
    case "slow":
      return ["server", "warning", `${who} is a slow consumer`];
    case "spool.full":
      return ["link", "warning", `${who} is full`];
    case "spool.discarding":
      return ["link", "warning", `${who} discards messages (${snakeCase(event.reason)})`];
    case "spool.drained":
      return ["link", "up", `${who} has sent its backlog`];
    case "reloaded":
      return ["server", "off", "The configuration was reloaded"];
    case "missed":
      return ["client", "off", `${event.count} events came too fast to be listed`];
  }
}

function nameOf({ kind, name, id, address, purpose }: EventConnection, account: string): string {
  const login = account === "" ? "not logged in" : `account ${account}`;
  if (purpose === "check") return `A login check from ${address} (${login})`;
  const label = kind === "leaf" ? `The link to ${name || address}` : `Client ${name || id}`;
  return `${label} (${login})`;
}
