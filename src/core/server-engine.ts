/** The engine of a full server, which has a protocol for every kind of link. */
import type { Authenticator, Outlet, World } from "./contract/contract.ts";
import type { EngineOptions } from "./contract/options.ts";
import { BaseEngine } from "./engine.ts";
import { CLUSTERING } from "./links/clustering.ts";
import { type Protocols, protocolsOf } from "./links/protocols.ts";
import type { EngineObserver } from "./model/observer.ts";
import { acceptTraced, mayAskForTrace, traceOversized } from "./routing/trace/trace-request.ts";

export class Engine extends BaseEngine<Protocols> {
  constructor(
    options: EngineOptions,
    world: World,
    outlet: Outlet,
    authenticator: Authenticator,
    observer: EngineObserver = {},
  ) {
    super(options, world, outlet, authenticator, observer, {
      protocolsOf,
      clustering: CLUSTERING,
      tracing: { acceptTraced, mayAskForTrace, traceOversized },
    });
  }
}
