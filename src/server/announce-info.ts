/** INFO in the middle of a connection: servers came or went, or this one is about to. Old clients do not take it. */
import { asyncInfo, type Engine, KIND_CLIENT } from "../core/index.ts";

export function tellClients(engine: Engine, isLameDuck: boolean): void {
  for (const link of engine.links.values()) {
    if (link.kind !== KIND_CLIENT || link.login.protocol < 1 || !link.login.firstPongSent) continue;
    engine.sendUtf8(link, asyncInfo(engine, link, isLameDuck));
  }
}
