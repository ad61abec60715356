/** Adapts a server to the interface that authentication uses. */
import { SavedRevocations } from "../../auth/index.ts";
import type { Options } from "../../config/index.ts";
import { type Engine, type LogLevel, messageOf, stopSharing } from "../../core/index.ts";
import { buildClientTls } from "../../transports/node/index.ts";
import { applyAccount } from "../accounts/accounts.ts";
import type { ConnectionHub } from "../../runtime/connection.ts";
import { StartError } from "../../runtime/start-error.ts";
import type { GatedHost, LoginGate } from "./authentication.ts";
import type { JetStreamSlot } from "../jetstream/slot.ts";
import type { Slices } from "../sliced-tasks.ts";
import type { System } from "../system/system.ts";
import type { NodeCrypto } from "../../platform/crypto/crypto.ts";
import type { MqttSlot } from "../mqtt/slot.ts";
import { JwtDirectory } from "../accounts/resolver-files.ts";
import { revocationFile } from "../accounts/revocation-file.ts";
import { accountGet } from "../accounts/resolver-http.ts";

/**
 * The parts of the server that are used. They are read lazily, because the engine is created later.
 */
interface Served {
  readonly engine: Engine;
  readonly options: Options;
  readonly crypto: NodeCrypto;
  readonly hub: ConnectionHub;
  readonly slices: Slices;
  readonly system: System;
  readonly front: { readonly jwts: LoginGate };
  readonly jetstream: JetStreamSlot;
  readonly mqtt: MqttSlot;
  readonly sharedTokens: string | null;
  log(level: LogLevel, label: string, text: string): void;
}

export function authenticationHost(server: Served): GatedHost {
  return {
    get engine() {
      return server.engine;
    },
    get options() {
      return server.options;
    },
    crypto: server.crypto,
    gate: server.front.jwts,
    slices: server.slices,
    log: (level, link, text) => {
      const label = link === null ? "" : (server.engine.links.get(link)?.label ?? "");
      server.log(level, label, text);
    },
    accountGet: () => {
      const { resolverTls, bounds } = server.options;
      return accountGet(buildClientTls(resolverTls, bounds));
    },
    openDirectory: (path) => new JwtDirectory(path, server.sharedTokens),
    openRevocations() {
      try {
        return new SavedRevocations(revocationFile(() => server.options));
      } catch (error) {
        throw new StartError("BAD_OPTIONS", messageOf(error), error);
      }
    },
    serverInfo: () => server.system.bus.info(),
    applyAccount(view) {
      applyAccount(server.engine, view, server.options);
      server.jetstream.service?.accountChanged(view.name);
    },
    accountDeleted(key) {
      server.jetstream.service?.accountChanged(key, true);
      stopSharing(server.engine, server.engine.account(key));
      server.mqtt.service?.broker.accountDeleted(key);
    },
    afterCall: () => server.hub.afterCall(),
  };
}
