/**
 * The answers to direct gets. Their header block begins with whatever a device has published, which
 * may be malformed or look like a status of the hub.
 */
import type { Msg, NatsConnection } from "@nats-io/transport-node";
import { HeaderBlock, headerBlockOf } from "./stored.ts";

/** The subscription on which the client receives the answers to all requests. */
interface Inbox {
  callback: (error: Error | null, msg: Msg | undefined) => void;
}

interface ClientInternals {
  readonly protocol?: { readonly subscriptions?: { readonly mux?: Inbox | null } };
}

const protectedInboxes = new WeakSet<Inbox>();

/** The headers that the hub has appended to a stored message. Null for a status of the hub. */
export function locationOf({ text }: HeaderBlock): HeaderBlock | null {
  // The publisher's last line may lack its end. A subject has no space, so it cannot match.
  const at = text.lastIndexOf("Nats-Stream: ");
  return at < 0 ? null : new HeaderBlock(`\n${text.slice(at)}`);
}

/**
 * The client parses the headers of an empty answer in its read loop, which a malformed header ends
 * for good. This hides such headers from it. Call it after sending a request, which creates the inbox.
 * An inbox of our own would need no internals, but the hub would announce it to every device.
 */
export function protectInbox(nc: NatsConnection): void {
  const inbox = (nc as ClientInternals).protocol?.subscriptions?.mux;
  if (!inbox || protectedInboxes.has(inbox)) return;
  protectedInboxes.add(inbox);
  const { callback } = inbox;
  inbox.callback = (error, msg) => {
    if (error === null && msg?.data.length === 0 && hasMisleadingHeaders(msg))
      Object.defineProperty(msg, "headers", { value: undefined });
    callback(error, msg);
  };
}

function hasMisleadingHeaders(msg: Msg): boolean {
  try {
    return Boolean(msg.headers?.code) && locationOf(headerBlockOf(msg)) !== null;
  } catch {
    return true;
  }
}
