/** Programs that publish faster than a client reads: they are told, can wait, and hold a bounded amount. */
import assert from "node:assert/strict";
import { connect, type Socket } from "node:net";
import { test, type TestContext } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { MessageError, type Server, startServer } from "../../../../src/server/index.ts";
import { until } from "../../server/peers.ts";

const MAX_PENDING = 4 * 1024 * 1024;
const DATA = new Uint8Array(10_000);
const FRAME = "MSG a 1 10000\r\n".length + DATA.length + 2;

/** A subscriber over TCP that reads when it is told to. */
class Reader {
  #bytes = 0;
  readonly #socket: Socket;

  private constructor(socket: Socket) {
    this.#socket = socket;
  }

  static async open(t: TestContext, server: Server): Promise<Reader> {
    const socket = connect(Number(new URL(server.clientUrl).port), "127.0.0.1");
    t.after(() => socket.destroy());
    const reader = new Reader(socket);
    let text = "";
    socket.write('CONNECT {"verbose":false}\r\nSUB a 1\r\nPING\r\n');
    socket.on("data", (chunk) => {
      if (text.includes("PONG\r\n")) reader.#bytes += chunk.length;
      else text += chunk.toString("latin1");
    });
    await until("PONG", () => text.includes("PONG\r\n"));
    socket.pause();
    return reader;
  }

  /** Messages; the server's PINGs are less than one. */
  get got(): number {
    return Math.floor(this.#bytes / FRAME);
  }

  read(): void {
    this.#socket.resume();
  }
}

interface Publisher {
  publish(): void;
  flush(): Promise<void>;
}

const PUBLISHERS: Record<string, (server: Server) => Promise<Publisher>> = {
  "server.publish()": (server) =>
    Promise.resolve({
      publish: () => void server.publish("a", DATA),
      flush: () => server.flush(),
    }),
  "a client of server.connect()": async (server) => {
    const client = await server.connect();
    return { publish: () => client.publish("a", DATA), flush: () => client.flush() };
  },
};

for (const [name, open] of Object.entries(PUBLISHERS)) {
  test(`${name}: a program that never waits is stopped at maxPending, and what it sent arrives`, async (t) => {
    const server = await startServer({ maxPending: MAX_PENDING, writeDeadline: 0 });
    t.after(() => server.stop());
    const reader = await Reader.open(t, server);
    const publisher = await open(server);
    let sent = 0;
    const publishes = async (): Promise<void> => {
      for (; sent < 100_000; sent++) {
        publisher.publish();
        if (sent % 10 === 0) await turn();
      }
    };
    await assert.rejects(publishes(), (error) => {
      assert.ok(error instanceof MessageError);
      return error.code === "MAX_PENDING";
    });
    // One bound for the program, one for the reader, and what both kernels hold.
    assert.ok(sent * FRAME < 4 * MAX_PENDING + 16 * 1024 * 1024, `${sent} messages`);
    const flushed = publisher.flush();
    reader.read();
    await flushed;
    await until("all messages", () => reader.got >= sent);
    assert.equal(reader.got, sent);
    publisher.publish();
  });

  test(`${name}: flush() waits for a slower reader, and nothing is lost`, async (t) => {
    const server = await startServer({ maxPending: MAX_PENDING });
    t.after(() => server.stop());
    const reader = await Reader.open(t, server);
    const publisher = await open(server);
    reader.read();
    const count = 5000;
    for (let i = 1; i <= count; i++) {
      publisher.publish();
      if (i % 100 === 0) await publisher.flush();
    }
    await publisher.flush();
    await until("all messages", () => reader.got >= count);
    assert.equal(reader.got, count);
  });
}
