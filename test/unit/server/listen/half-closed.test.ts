/** Who has said its last word still hears: a peer that sends no more gets all that waits for it. */
import assert from "node:assert/strict";
import { connect as connectTcp, type Socket } from "node:net";
import { test } from "node:test";
import { connect as connectTls } from "node:tls";
import { WebSocket } from "ws";
import type { Server, StartOptions } from "../../../../src/server/index.ts";
import { makeCertificate, start, until } from "../peers.ts";

/** More than a kernel takes for somebody who does not read. */
const MESSAGES = 1500;
const PAYLOAD = "x".repeat(8000);
/** No deadline of the server is met, however busy the machine is. */
const LONG = 600_000;
const MESSAGE_BYTES = `MSG a 1 ${PAYLOAD.length}\r\n${PAYLOAD}\r\n`.length;

/** A peer that can stop to read, and that can end what it sends. */
interface Half {
  send(text: string): void;
  pause(): void;
  resume(): void;
  end(): void;
}

type Heard = (chunk: Buffer) => void;
type Ports = Pick<Server["inner"], "clientPort" | "websocketPort">;

const WHERE = { host: "127.0.0.1", allowHalfOpen: true };

function overSocket(socket: Socket, heard: Heard): Half {
  socket.on("error", () => {}).on("data", heard);
  return {
    send: (text) => void socket.write(text),
    pause: () => void socket.pause(),
    resume: () => void socket.resume(),
    end: () => void socket.end(),
  };
}

function overWebSocket(port: number, heard: Heard): Half {
  const socket = new WebSocket(`ws://127.0.0.1:${port}`, { perMessageDeflate: false });
  const open = new Promise<void>((resolve) => {
    socket.once("open", resolve);
  });
  socket
    .on("error", () => {})
    .on("message", (data) => {
      if (Buffer.isBuffer(data)) heard(data);
    });
  return {
    send: (text) => void open.then(() => socket.send(Buffer.from(text))),
    pause: () => socket.pause(),
    resume: () => socket.resume(),
    end: () => void open.then(() => socket.close()),
  };
}

const WAYS = [
  {
    name: "TCP",
    skip: false,
    options: (): StartOptions => ({}),
    dial: ({ clientPort }: Ports, heard: Heard) =>
      overSocket(connectTcp({ ...WHERE, port: clientPort }), heard),
  },
  {
    name: "TLS",
    options: (): StartOptions => ({
      tls: { ...makeCertificate(), handshakeFirst: true, timeout: LONG },
    }),
    dial: ({ clientPort }: Ports, heard: Heard) => {
      const socket = connectTcp({ ...WHERE, port: clientPort });
      const secure = connectTls({ socket, rejectUnauthorized: false });
      secure.allowHalfOpen = true;
      return overSocket(secure, heard);
    },
  },
  {
    name: "WebSocket",
    skip: false,
    options: (): StartOptions => ({ websocket: { port: -1, noTls: true } }),
    dial: ({ websocketPort }: Ports, heard: Heard) => overWebSocket(websocketPort, heard),
  },
];

for (const { name, skip, options, dial } of WAYS) {
  test(
    `over ${name}, a half-closed client still receives its pending messages`,
    { skip },
    async (t) => {
      const { server } = await start(t, { port: -1, writeDeadline: LONG, ...options() });
      let bytes = 0;
      let last = "";
      const half = dial(server.inner, (chunk) => {
        bytes += chunk.length;
        last = (last + chunk.toString("latin1")).slice(-"PONG\r\nPING\r\n".length);
      });
      half.send("CONNECT {}\r\nSUB a 1\r\nPING\r\n");
      await until("the first PONG", () => last.includes("PONG\r\n"));
      half.pause();
      const before = bytes;
      last = "";
      let answer = "";
      const publisher = dial(server.inner, (chunk) => (answer += chunk.toString("latin1")));
      publisher.send("CONNECT {}\r\n");
      publisher.send(`PUB a ${PAYLOAD.length}\r\n${PAYLOAD}\r\n`.repeat(MESSAGES));
      publisher.send("PING\r\n");
      await until("the publisher's PONG", () => answer.includes("PONG\r\n"));
      half.send("PING\r\n");
      half.end();
      // The server knows of the end while most still waits.
      await until("the server's word", () =>
        [...server.inner.engine.links.values()].some(
          ({ shutdown }) => shutdown.transport === "flushing",
        ),
      );
      half.resume();
      await until("the last PONG", () => last.includes("PONG\r\n"));
      const surplus = bytes - before - (MESSAGES * MESSAGE_BYTES + "PONG\r\n".length);
      // On a busy machine the server's first PING comes in between, or right behind a PONG.
      assert.ok(surplus === 0 || surplus === "PING\r\n".length, `${surplus} bytes too many`);
    },
  );
}
