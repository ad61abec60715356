/**
 * Sends clients a new INFO when the cluster changes or this server enters lame duck mode. Clients
 * of protocol 0 cannot handle it and are skipped.
 */
import { asyncInfo, type Engine, KIND_CLIENT } from "../core/index.ts";

export function sendInfoToClients(engine: Engine, isLameDuck: boolean): void {
  for (const link of engine.links.values()) {
    if (link.kind !== KIND_CLIENT || link.login.protocol < 1 || !link.login.firstPongSent) continue;
    engine.sendUtf8(link, asyncInfo(engine, link, isLameDuck));
  }
}
