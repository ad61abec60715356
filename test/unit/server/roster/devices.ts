/** Hubs, and leaf nodes that are only a socket, for the tests of the roster. */
import { once } from "node:events";
import fs from "node:fs";
import { connect } from "node:net";
import type { TestContext } from "node:test";
import type { Server, StartOptions } from "../../../../src/server/index.ts";
import { start, until } from "../peers.ts";

export const LEAFNODES = { host: "127.0.0.1", port: -1, authorization: { timeout: 600_000 } };

export const startHub = (t: TestContext, options: StartOptions = {}): ReturnType<typeof start> =>
  start(t, { serverName: "hub", httpPort: -1, leafnodes: LEAFNODES, debug: false, ...options });

interface FakeLeaf {
  send(text: string): Promise<void>;
  leave(): Promise<void>;
}

let servers = 0;

/** Logs in with these members of CONNECT. Without a `name`, it sends its ID, as real servers do. */
export async function logIn(hub: Server, members: object = {}): Promise<FakeLeaf> {
  const id = `NSERVER${++servers}`;
  const socket = connect(Number(new URL(hub.leafUrl).port), "127.0.0.1").on("error", () => {});
  let received = "";
  socket.on("data", (chunk) => (received += chunk));
  const send = async (text: string) => {
    received = "";
    socket.write(`${text}PING\r\n`);
    while (!received.includes("PONG\r\n")) await once(socket, "data");
  };
  const fields = { server_id: id, name: id, version: "2.11.4", remote_account: "$G", ...members };
  await send(`CONNECT ${JSON.stringify(fields)}\r\n`);
  const link = [...hub.inner.engine.links.values()].findLast(
    (one) => one.leaf?.remoteId === fields.server_id,
  );
  return {
    send,
    async leave() {
      socket.end();
      await until("the link's end", () => link?.state === "closed");
    },
  };
}

export const visit = async (hub: Server, members: object): Promise<void> =>
  (await logIn(hub, members)).leave();

export const states = async (hub: Server): Promise<string[]> =>
  (await hub.fleet.list())
    .map(({ name, online }) => `${name} ${online ? "online" : "offline"}`)
    .sort();

export const untilStates = (hub: Server, ...wanted: string[]): Promise<unknown> =>
  until(wanted.join(), async () => (await states(hub)).join() === wanted.join());

export const get = async (hub: Server, path: string): Promise<ReturnType<typeof JSON.parse>> =>
  JSON.parse(await (await fetch(hub.monitoringUrl + path)).text());

/** No file of a spool can be deleted until the returned function is called. */
export function failDeletions(t: TestContext): () => void {
  const error = Object.assign(new Error("operation not permitted"), { code: "EPERM" });
  const { mock } = t.mock.method(fs.promises, "unlink", () => Promise.reject(error));
  return () => mock.restore();
}
