/** Connects the official client for browsers. A bundler loads this file at the first `connect()`. */
import {
  type ConnectionOptions,
  type NatsConnection,
  NatsConnectionImpl,
  ProtocolHandler,
  setTransportFactory,
} from "@nats-io/nats-core/internal";
import { connectWith, type InProcessConnector } from "../server/program/in-process.ts";

export function connect(
  node: InProcessConnector,
  options: ConnectionOptions,
): Promise<NatsConnection> {
  return connectWith({ NatsConnectionImpl, ProtocolHandler, setTransportFactory }, node, options);
}
