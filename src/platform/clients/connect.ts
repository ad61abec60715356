/**
 * Connects the official Node client to a server of this process.
 *
 * The client comes from `@nats-io/transport-node`, which pins its own `nats-core`: a second
 * dependency on `nats-core` could resolve to another copy, with other types and error classes.
 */
import {
  type ConnectionOptions,
  type NatsConnection,
  NatsConnectionImpl,
  ProtocolHandler,
  setTransportFactory,
} from "@nats-io/transport-node";
import { connectWith, type InProcessConnector } from "../../runtime/program/in-process.ts";

export function connectInProcess(
  server: InProcessConnector,
  options: ConnectionOptions,
): Promise<NatsConnection> {
  return connectWith({ NatsConnectionImpl, ProtocolHandler, setTransportFactory }, server, options);
}
