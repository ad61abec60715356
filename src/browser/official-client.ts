/** Connects the official client for browsers. `startLeaf` loads this file in the background. */
import {
  type ConnectionOptions,
  type NatsConnection,
  NatsConnectionImpl,
  ProtocolHandler,
  setTransportFactory,
} from "@nats-io/nats-core/internal";
import { connectWith, type InProcessConnector } from "../runtime/program/in-process.ts";

export function connect(
  node: InProcessConnector,
  options: ConnectionOptions,
): Promise<NatsConnection> {
  return connectWith({ NatsConnectionImpl, ProtocolHandler, setTransportFactory }, node, options);
}
