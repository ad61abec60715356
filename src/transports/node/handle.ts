/** Reaches Node's private `_handle`. It is not a public API, so callers check each member they use. */

export function memberOf(handle: unknown, name: string): unknown {
  return typeof handle === "object" && handle !== null ? Reflect.get(handle, name) : undefined;
}

/** The native handle of a socket, a server or a zlib stream. */
export function handleOf(owner: object): unknown {
  return Reflect.get(owner, "_handle");
}

/** The TCP handle of a socket. Under TLS it is the parent of the socket's own handle. */
export function tcpHandleOf(socket: object): unknown {
  const handle = handleOf(socket);
  return memberOf(handle, "_parent") ?? handle;
}

/** Takes the handle away from a socket, so that destroying the socket leaves it open. */
export function detachHandle(socket: object): void {
  Reflect.set(socket, "_handle", null);
}
