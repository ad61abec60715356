/**
 * Applies a new configuration to a running server, completely or not at all. The option table
 * decides what may change and provides the log lines. This file updates the open links and the
 * remotes.
 */
import {
  calloutInputsChanged,
  diffOptions,
  keepPorts,
  monitoringHostChange,
  needsNewLink,
  remoteIdentity,
  remoteName,
  type LeafRemoteOptions,
  type Options,
  type OptionsOrigin,
} from "../config/index.ts";
import { KIND_CLIENT, type Link, type Engine, type LogLevel, type Task } from "../core/index.ts";
import { serverSubscriptions } from "../core/registry/link-limits.ts";
import { checkReloadedAdvertise } from "../runtime/advertise.ts";
import { type HookRecheck, recheckLogins } from "./login/recheck.ts";
import type { PinnedCerts } from "./listen/pinned-certs.ts";
import type { Authenticate } from "./program/authenticate.ts";
import { StartError } from "../runtime/start-error.ts";
import { reshapeLinks } from "../runtime/remotes/shaping.ts";
import { operatorSettings } from "./accounts/operator-settings.ts";
import type { LeafRemotes } from "../runtime/remotes/leaf-remotes.ts";
import type { Remote } from "../runtime/remotes/remote.ts";
import type { FeatureSlot } from "../runtime/feature-slot.ts";
import type { SpoolSlot } from "../runtime/spool/slot.ts";
import type { Listeners } from "./listen/listeners.ts";
import type { Authentication } from "./login/authentication.ts";
import type { NodeCrypto } from "../platform/crypto/crypto.ts";
import type { FolderRetries } from "./spool/folder-retries.ts";
import type { Routes } from "./routes/routes.ts";
import type { Slices } from "./sliced-tasks.ts";
import type { System } from "./system/system.ts";

/** What a reload needs of its server. */
interface ReloadHost {
  readonly options: Options;
  readonly engine: Engine;
  readonly crypto: NodeCrypto;
  readonly slices: Slices;
  readonly authentication: Authentication;
  readonly listeners: Listeners;
  readonly pinnedCerts: PinnedCerts;
  readonly remotes: LeafRemotes;
  readonly routes: Routes;
  readonly system: System;
  readonly features: readonly FeatureSlot[];
  readonly spools: SpoolSlot;
  readonly folderRetries: FolderRetries;
  log(level: LogLevel, label: string, text: string): void;
  drive(work: () => void): void;
  checkRunning(): void;
  monitorsOn(host: string): Promise<boolean>;
  useOptions(options: Options, origin: OptionsOrigin | null, check: Authenticate | null): void;
}

export async function applyReload(
  server: ReloadHost,
  wanted: Options,
  origin: OptionsOrigin | null,
  check: Authenticate | null,
  hook: HookRecheck,
): Promise<void> {
  const before = server.options;
  const options = keepPorts(wanted, before);
  const diff = diffOptions(before, options);
  const refusal = diff.refusals[0];
  if (refusal !== undefined) throw new StartError("NEEDS_RESTART", refusal);
  const moved = monitoringHostChange(before, options);
  if (moved !== null && !(await server.monitorsOn(moved.host)))
    throw new StartError("NEEDS_RESTART", moved.refusal);
  checkReloadedAdvertise(options);
  operatorSettings(options, server.crypto, before.operator);
  // `useOptions` reads the certificates first, so that a bad file changes nothing.
  const certificates = fingerprints(server);
  await server.routes.askToPin(options);
  await server.spools.reload(options, () => {
    server.checkRunning();
    server.useOptions(options, origin, check);
    if (hook !== "keep") server.authentication.program.round++;
    if (before.jetstream.enabled !== options.jetstream.enabled) redefineLoadedAccounts(server);
    const lines = diff.changes.flatMap((change) => change.log);
    const renewed = "Reloaded: tls = enabled";
    const isRenewed =
      before.tls !== null && options.tls !== null && certificates !== fingerprints(server);
    if (isRenewed && !lines.includes(renewed)) lines.unshift(renewed);
    for (const line of lines) server.log("notice", "", line);
    // `update` passes the same list, so that remotes which a program removed stay so.
    if (options.leafnodes.remotes !== before.leafnodes.remotes) reloadRemotes(server, options);
    // Every remote dials with the listener's pins, including those that a program has added.
    if (String(before.leafnodes.tls?.pinnedCerts) !== String(options.leafnodes.tls?.pinnedCerts))
      for (const remote of server.remotes.all) remote.replaceOptions(remote.options);
    server.drive(() => server.pinnedCerts.reloaded(before));
    server.drive(() => reshapeLinks(server));
    for (const remote of server.remotes.all) remote.retryIfRefused();
  });
  server.routes.reloaded(before.cluster);
  server.listeners.warnOfOpenPorts(server.authentication.admissions);
  if (server.authentication.operator !== null) await waitForTokens(server);
  const logins = recheckLogins(server, {
    hook,
    callout: calloutInputsChanged(before, options),
  });
  server.drive(() => refreshLeafLimits(server.engine));
  await finish(server, logins);
  closeAboveLimit(server, options.maxConnections);
  for (const feature of server.features) await feature.reloaded?.();
  await server.folderRetries.tryNow();
  if (selfDescription(before) !== selfDescription(options)) server.system.events.serverChanged();
}

/** The reloadable options that other servers and tools learn from STATSZ. */
function selfDescription({ jetstream, serverTags, serverMetadata }: Options): string {
  return JSON.stringify([jetstream.enabled, serverTags, serverMetadata]);
}

/**
 * Waits for two rounds of sliced work: re-reading the JWTs, then applying them to open links. Both
 * must precede re-authentication, so that a revoked user gets the revocation error, not a login
 * failure.
 */
async function waitForTokens(server: ReloadHost): Promise<void> {
  await server.slices.caughtUp();
  await server.slices.caughtUp();
  server.checkRunning();
}

/** An operator's accounts have other mappings and imports when JetStream is switched. */
function redefineLoadedAccounts(server: ReloadHost): void {
  server.drive(() => server.authentication.operator?.applyAll());
}

/** The fingerprints of the client listener's certificates. */
function fingerprints({ listeners }: ReloadHost): string {
  const identities = listeners.tls("clients")?.identities ?? [];
  return identities.map(({ certificate }) => certificate.fingerprint256).join();
}

function reloadRemotes(server: ReloadHost, options: Options): void {
  const wanted = new Map(
    options.leafnodes.remotes.map((remote) => [remoteIdentity(remote), remote]),
  );
  const removed: Remote[] = [];
  for (const remote of server.remotes.all.slice()) {
    const { identity } = remote;
    const given = wanted.get(identity);
    wanted.delete(identity);
    if (given === undefined) {
      if (remote.addedByProgram) continue;
      server.remotes.remove(remote);
      removed.push(remote);
      continue;
    }
    const next = withStateOf(remote, given);
    remote.isConfiguredOff = given.disabled;
    if (next.disabled !== remote.options.disabled) {
      remote.replaceOptions(next);
      if (next.disabled) remote.stop("Client Closed", false);
      else remote.start();
    } else {
      const anew = needsNewLink(remote.options, next);
      remote.replaceOptions(next);
      if (anew) remote.redial();
    }
  }
  const replaced = predecessors([...wanted.values()], removed);
  for (const given of wanted.values()) {
    // The new remote may be another hub, so an earlier `enable` does not override its `disabled`.
    const next = given.disabled ? given : withStateOf(replaced.get(given), given);
    server.remotes.add(next).isConfiguredOff = given.disabled;
    if (next.disabled && !given.disabled)
      server.log("notice", "", `LeafNode Remote ${remoteName(given)} stays disabled`);
  }
}

/** `disable` and `enable` outlast a reload, unless it changes `disabled`. */
function withStateOf(remote: Remote | undefined, given: LeafRemoteOptions): LeafRemoteOptions {
  if (remote?.isConfiguredOff !== given.disabled) return given;
  return { ...given, disabled: remote.options.disabled };
}

/**
 * Another URL or login makes a new remote. It replaces a removed one of its account: one with which it
 * shares an address, or else the first.
 */
function predecessors(
  added: readonly LeafRemoteOptions[],
  removed: readonly Remote[],
): Map<LeafRemoteOptions, Remote> {
  const found = new Map<LeafRemoteOptions, Remote>();
  const free = new Set(removed);
  const sharesAddress = (a: LeafRemoteOptions, b: LeafRemoteOptions): boolean =>
    a.urls.some(({ host, port }) => b.urls.some((url) => url.host === host && url.port === port));
  for (const fits of [sharesAddress, () => true]) {
    for (const given of added.filter((one) => !found.has(one))) {
      const remote = [...free].find(
        ({ options }) => options.account === given.account && fits(options, given),
      );
      if (remote !== undefined && free.delete(remote)) found.set(given, remote);
    }
  }
  return found;
}

/** Runs the first step at once, and any others in slices. */
async function finish(server: ReloadHost, task: Task): Promise<void> {
  let isDone = false;
  server.drive(() => {
    isDone = task.next().done === true;
  });
  if (isDone) return;
  server.slices.add(task);
  await server.slices.caughtUp();
  server.checkRunning();
}

function refreshLeafLimits(engine: Engine): void {
  for (const link of engine.links.values()) {
    if (link.leaf?.solicited === false) engine.refreshLimits(link);
    else if (link.leaf !== null) {
      link.maxPayload = engine.options.maxPayload;
      link.maxSubscriptions = serverSubscriptions(engine.options.maxSubscriptions);
    }
  }
}

function closeAboveLimit(server: ReloadHost, limit: number): void {
  const { engine } = server;
  const clients = [...engine.links.values()].filter((link) => link.kind === KIND_CLIENT);
  const excess: Link[] = limit < 0 ? clients : clients.slice(limit);
  if (excess.length === 0) return;
  for (const link of excess) {
    engine.limits.report("max_connections", link.account.name);
    engine.refuse(link, "maxConnections");
  }
  server.log("notice", "", `Closed ${excess.length} connections to fall within max_connections`);
  engine.flush();
}
