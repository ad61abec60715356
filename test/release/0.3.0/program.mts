/** A program written against this release. It must compile against every later one. */
import {
  type EventOptions,
  type LeafnodesFleetInput,
  type LinkError,
  type LinkFailedEvent,
  type LinkHealth,
  type ServerEvent,
  type SpoolHealth,
  type SpoolState,
  startServer,
} from "frond";
import { type LinkHealth as PageLinkHealth, startLeaf } from "frond/browser";
import type { LeafRemoteOptions, Options } from "frond/config";

const fleet: LeafnodesFleetInput = {
  name: "pump-1",
  subjects: "orders.{{name()}}.>",
  store: "file",
  dir: "commands",
  maxBytes: "1MB",
};
const server = await startServer({
  allowedAlgorithms: ["ed25519"],
  maxConnectLine: 65_536,
  leafnodes: {
    remotes: [
      { url: "tls://hub", fleet: true },
      { url: "tls://other", fleet },
    ],
  },
});

/** Programs build these types by hand in their own tests, so a new member must be optional. */
const error: LinkError = { code: "refused", text: "", detail: "" };
const spool: SpoolHealth = {
  msgs: 1,
  bytes: 2,
  oldestAge: 3,
  lost: 4,
  losses: [{ cause: "max_age", count: 4, text: "" }],
  isLosing: true,
  isFull: false,
  discardsIn: null,
  nextLimit: "",
  alarm: "",
};
const health: LinkHealth = { level: "up", text: "", connection: "", dropped: 0, error, spool };
export const inPage: PageLinkHealth = health;
export const parsed: LeafRemoteOptions["fleet"] = {
  name: null,
  subjects: [],
  store: "memory",
  dir: null,
  maxBytes: 1,
};
export const counters: Pick<SpoolState, "removed" | "warning" | "lastLossAge" | "nextDiscard"> = {
  removed: { filtered: 0, served: 0, unneeded: 0, purged: 0 },
  warning: "",
  lastLossAge: null,
  nextDiscard: { reason: "maxAge", delay: 1 },
};

/** Programs handle every member of these unions, so a new member must be opt-in. */
export const colours: Record<LinkHealth["level"], string> = {
  up: "green",
  warning: "yellow",
  down: "red",
  off: "grey",
};
const counts: Record<(ServerEvent | LinkFailedEvent)["type"], number> = {
  "client.connected": 0,
  "client.closed": 0,
  "link.up": 0,
  "link.down": 0,
  "link.failed": 0,
  denied: 0,
  slow: 0,
  "spool.full": 0,
  "spool.discarding": 0,
  "spool.drained": 0,
  reloaded: 0,
  missed: 0,
};

const options: EventOptions = { failures: true };
const leaf = await startLeaf({ remotes: [{ url: "wss://hub" }] });
for (const events of [server.events(options), leaf.events(options)]) {
  for await (const event of events) {
    counts[event.type]++;
    if (event.type === "link.failed") console.log(event.remoteId, event.error.code, event.wasUp);
  }
}
export const lineLimitOf = ({ maxConnectLine }: Options): number => maxConnectLine ?? 0;
