/** The parts that JetStream is assembled from, beyond the streams themselves. */
import { atOnce, type Task } from "../core/index.ts";
import { ACCOUNT_ROUTES, CLUSTER_ROUTES } from "./api/account-routes.ts";
import type { ApiRoute } from "./api/call.ts";
import { STREAM_ROUTES } from "./api/stream-routes.ts";
import { CONSUMER_ROUTES, recoverConsumers } from "./consumer/index.ts";
import { BACKUP_ROUTES } from "./migration/routes.ts";
import { attachSourcing } from "./sourcing/index.ts";
import type { Stream } from "./stream/stream.ts";

export interface Feature {
  readonly routes?: readonly ApiRoute[];
  /**
   * Called once for each created, restored or recovered stream, in the order of the features.
   * At recovery, all streams of the account exist by then.
   */
  readonly attach?: (stream: Stream) => Task;
}

export const FEATURES: readonly Feature[] = [
  { routes: ACCOUNT_ROUTES },
  { routes: STREAM_ROUTES },
  { routes: BACKUP_ROUTES },
  { routes: CLUSTER_ROUTES },
  // Before the consumers, because recovery may shorten a mirror.
  { attach: attachSourcing },
  { routes: CONSUMER_ROUTES, attach: (stream) => atOnce(() => recoverConsumers(stream)) },
];
