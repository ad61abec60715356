/** Reaches Node's private `_handle`. It is not a public API, so callers check each member they use. */

export function memberOf(handle: unknown, name: string): unknown {
  return typeof handle === "object" && handle !== null ? Reflect.get(handle, name) : undefined;
}

/** The native handle of a socket, a server or a zlib stream. */
export function handleOf(owner: object): unknown {
  return (owner as { _handle?: unknown })._handle;
}

interface StreamHandle {
  readonly _parent?: StreamHandle;
  readonly bytesRead?: unknown;
  readonly writeQueueSize?: unknown;
}

/**
 * HOT PATH. The TCP handle of a socket. Under TLS it is the parent of the socket's own handle.
 * It avoids `memberOf`, because `Reflect.get` is slower than a plain property access.
 */
export function tcpHandleOf(socket: object): StreamHandle | null | undefined {
  const handle = handleOf(socket) as StreamHandle | null | undefined;
  return handle?._parent ?? handle;
}

/** Takes the handle away from a socket, so that destroying the socket leaves it open. */
export function detachHandle(socket: object): void {
  Reflect.set(socket, "_handle", null);
}
