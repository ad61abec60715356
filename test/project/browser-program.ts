/** What `browser.test.ts` runs without Node: a server and its program in one page, which sends itself a message. */
import { optionsFromObject } from "../../src/config/index.ts";
import { anyone, Engine, wallTime, type Link } from "../../src/core/index.ts";
import { now } from "../../src/server/clock.ts";
import { Connection, ConnectionHub } from "../../src/server/connection.ts";
import { engineOptions } from "../../src/server/engine-options.ts";
import { ProgramClient } from "../../src/server/program/client.ts";
import type { Wire } from "../../src/transports/wire.ts";

const WORLD = {
  random: Math.random,
  randomBytes: (length: number) => crypto.getRandomValues(new Uint8Array(length)),
  allocate: (length: number) => new Uint8Array(length),
  date: () => wallTime(Date.now()),
  log: () => {},
};

const EVERYONE = {
  required: () => false,
  advertised: () => false,
  admitsWithoutConnect: () => true,
  needsNonce: () => false,
  authenticate: () => anyone(null),
};

export function sendOne(text: string): Promise<string> {
  const { options } = optionsFromObject({ serverName: "page", noSystemAccount: true });
  const bound = { clientPort: 0, leafPort: 0, websocketPort: 0, address: () => null };
  const hub = new ConnectionHub();
  const engine = new Engine(engineOptions("N", options, bound), WORLD, hub, EVERYONE);
  hub.engine = engine;
  const place = { host: "page", port: 0, connectionType: "IN_PROCESS", tlsOptional: true } as const;
  const open = (wire: Wire): Link => {
    const connection = new Connection(wire, hub);
    wire.handler = connection;
    const link = hub.open(connection, () => engine.open("client", place, now()));
    wire.resume();
    return link;
  };
  const host = {
    open,
    isStopping: false,
    isBusy: false,
    maxControlLine: 4096,
    maxPending: 1024,
    newInbox: () => "_INBOX.1",
  };
  const client = new ProgramClient(host);
  return new Promise((resolve) => {
    client.subscribe("greet.*", (message) => resolve(`${message.subject}: ${message.string()}`));
    client.publish("greet.me", text);
  });
}
