/**
 * Finds out why a reachable server does not complete a TLS connection.
 *
 * With TLS 1.3, a server rejects a client's certificate after the handshake, and the client library
 * only times out. This probe opens its own connection, does the handshake and reads the alert.
 */
import type { Socket } from "node:net";
import { connect as connectTcp } from "node:net";
import { connect as connectTls } from "node:tls";
import type { TlsOptions } from "@nats-io/transport-node";
import { nodeTlsOptions } from "../../../platform/clients/client-transport.ts";
import { tlsAlert } from "../../../transports/tls-alert.ts";

/** The reason this server refuses a TLS client with these files; undefined if it does not. */
export async function tlsRefusal(
  url: URL,
  tls: TlsOptions | undefined,
  waitMs: number,
): Promise<string | undefined> {
  const { host, socket } = dial(url, waitMs);
  let isReached = false;
  socket.once("connect", () => (isReached = true));
  try {
    if (tls?.handshakeFirst !== true) {
      const info = await firstLine(socket);
      // The client library reports an unreachable server by itself.
      if (!isReached) return undefined;
      if (info === undefined)
        return "no INFO from the server; if it wants TLS first, use --tlsfirst";
      if (!/"tls_(?:required|available)":true/.test(info)) return undefined;
    }
    return await alertOf(socket, host, tls);
  } finally {
    socket.destroy();
  }
}

/** Whether the server's INFO offers no TLS, and asks for no login. */
export async function isOpenPort(url: URL, waitMs: number): Promise<boolean> {
  const { socket } = dial(url, waitMs);
  const info = await firstLine(socket);
  socket.destroy();
  return info !== undefined && !/"(?:auth_required|tls_required|tls_available)":true/.test(info);
}

function dial(url: URL, waitMs: number): { host: string; socket: Socket } {
  const host = url.hostname.replace(/^\[|\]$/g, "");
  const socket = connectTcp({ host, port: Number(url.port || "4222") });
  socket.setTimeout(waitMs, () => {
    socket.destroy();
  });
  return { host, socket };
}

function firstLine(socket: Socket): Promise<string | undefined> {
  return new Promise((resolve) => {
    let text = "";
    const done = (): void => {
      resolve(text.includes("\n") ? text : undefined);
    };
    socket.on("data", (piece) => {
      text += piece.toString("latin1");
      if (text.includes("\n")) {
        socket.removeAllListeners("data");
        done();
      }
    });
    socket.on("error", done);
    socket.on("close", done);
  });
}

function alertOf(
  socket: Socket,
  host: string,
  tls: TlsOptions | undefined,
): Promise<string | undefined> {
  const secure = connectTls({ ...nodeTlsOptions(host, tls), socket });
  return new Promise((resolve) => {
    secure.on("error", (error) => {
      resolve(tlsAlert(error)?.error);
    });
    secure.on("close", () => {
      resolve(undefined);
    });
    secure.resume();
  });
}
