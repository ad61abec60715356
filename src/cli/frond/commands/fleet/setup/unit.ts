/** The systemd unit that runs an installed archive: Frond's own, or one for nats-server. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Options } from "../../../../../config/index.ts";
import { atLeast, printable } from "../../../../../core/index.ts";
import { writeAtomicallySync } from "../../../../../platform/files/atomic-write.ts";
import { removeDurably } from "../../../../../platform/files/durable-folders.ts";
import { monitoringUrl, ownCertificate } from "../../../../own-address.ts";
import { getEndpoint } from "../../../client/monitoring.ts";
import { CliError } from "../../../errors.ts";
import { warn } from "../../../text/output.ts";
import { systemUser } from "../../doctor/service.ts";
import {
  DEVICE_CONF,
  isFront,
  MANIFEST,
  type Manifest,
  UNIT,
} from "../../../../../office/setup/archive.ts";
import { installedIn } from "../../../../../office/setup/install/plan.ts";
import type { Service } from "../../../../../office/setup/install/install.ts";
import { hasPrivilegedPort } from "../../../../../office/setup/install/listeners.ts";
import { Layout } from "../../../../../office/setup/install/layout.ts";
import {
  FRONTS_NATS_VERSION,
  NATS_SERVER_UNIT,
  PRIVILEGED_PORTS,
} from "../../../../../office/setup/templates.ts";

const [POLL, RELOAD_TIME, START_TIME, SETTLE_TIME] = [200, 10_000, 30_000, 2000];
const OR_FOLDER = "or install into a folder with --dir FOLDER";

function run(program: string, ...args: string[]): { isOk: boolean; text: string } {
  const { status, stdout, stderr, error } = spawnSync(program, args, { encoding: "utf8" });
  return { isOk: status === 0, text: error?.message ?? (stdout + stderr).trim() };
}

function must(program: string, ...args: string[]): void {
  const { isOk, text } = run(program, ...args);
  if (!isOk) throw new CliError(`${[program, ...args].join(" ")} failed: ${text}`);
}

const isActive = (unit: string): boolean => run("systemctl", "is-active", unit).isOk;

export class ServerUnit implements Service {
  readonly name: "frond" | "nats-server";
  readonly layout: Layout;
  readonly state: Service["state"];
  readonly neighbour: ReturnType<typeof installedIn>;
  readonly #wasStarting: boolean;
  /** The earlier texts of the unit's files. Null until `start` has run. */
  #replaced: Map<string, string | null> | null = null;

  /** Throws if the machine lacks something. A single hub stays with nats-server if it was unpacked for it. */
  constructor(manifest: Manifest, options: Options) {
    if (process.platform !== "linux" || process.geteuid?.() !== 0)
      throw new CliError(`this needs root on Linux with systemd: use sudo, ${OR_FOLDER}`);
    const isSingleHub = manifest.kind === "hub" && !isFront(manifest);
    const usesNats =
      manifest.kind === "member" || (isSingleHub && existsSync(`/etc/nats/${MANIFEST}`));
    if (usesNats) prepareNatsServer(options);
    const name = usesNats ? "nats" : "frond";
    const user = systemUser(name);
    if (user === null)
      throw new CliError(
        `this machine has no user ${name}. Install Frond's Debian package or its unit first (see docs/operating/deployment.md), ${OR_FOLDER}`,
      );
    this.name = usesNats ? "nats-server" : "frond";
    const [dir, state] = [`/etc/${name}`, `/var/lib/${name}`];
    this.layout = new Layout(dir, { state, workingDirectory: usesNats ? dir : state, owner: user });
    this.neighbour = installedIn(usesNats ? "/etc/frond" : "/etc/nats");
    const { isOk, text } = run("systemctl", "is-active", this.name);
    this.state = existsSync("/run/systemd/system") ? (isOk ? "running" : "stopped") : "offline";
    this.#wasStarting = text === "activating";
  }

  /** A reload keeps a hub's links. */
  async start(options: Options, mayReload: boolean): Promise<string> {
    const { name } = this;
    this.#replaced = new Map();
    // The archive's copy of the unit is never used, because a unit can run anything as root.
    if (name === "nats-server") this.#replace(UNIT, NATS_SERVER_UNIT);
    this.#replace(
      `${name}.service.d/fleet-ports.conf`,
      hasPrivilegedPort(options) ? PRIVILEGED_PORTS : null,
    );
    if (this.state === "offline")
      return `systemd is not running, so ${name} starts at the next boot`;
    must("systemctl", "daemon-reload");
    const before = mayReload && isActive(name) ? await loadTime(options) : null;
    if (
      before !== null &&
      run("systemctl", "reload", name).isOk &&
      (await hasLoaded(options, before, RELOAD_TIME))
    )
      return `Reloaded ${name}`;
    await this.#restart(options);
    return `Restarted ${name}`;
  }

  enable(): void {
    must("systemctl", "enable", this.name);
    run("sync", "--file-system", "/etc/systemd");
  }

  async undo(options: Options | null, mustRun: boolean): Promise<void> {
    if (this.#replaced === null) return;
    // A unit that kept trying would take another program's port as soon as that is free.
    if (this.state !== "offline") run("systemctl", "stop", this.name);
    for (const [path, text] of this.#replaced) setUnitFile(path, text);
    if (this.state === "offline") return;
    run("systemctl", "daemon-reload");
    if (mustRun || this.state === "running") await this.#restart(options);
    else if (this.#wasStarting) run("systemctl", "start", "--no-block", this.name);
  }

  #replace(name: string, text: string | null): void {
    const path = `/etc/systemd/system/${name}`;
    this.#replaced?.set(path, existsSync(path) ? readFileSync(path, "utf8") : null);
    setUnitFile(path, text);
  }

  async #restart(options: Options | null): Promise<void> {
    const { name } = this;
    // Frond tells systemd when it is ready, and nats-server does not.
    if (
      run("systemctl", "restart", name).isOk &&
      (name === "frond" || (await natsServerStarts(options)))
    )
      return;
    const log = run("journalctl", "--unit", name, "--lines=8", "--output=cat", "--no-pager").text;
    throw new CliError(
      `${name} does not start. Its log ends with:\n${log.replaceAll(/.+/g, (line) => `  ${printable(line)}`)}`,
    );
  }
}

function setUnitFile(path: string, text: string | null): void {
  if (text === null) return removeDurably(path, { force: true });
  mkdirSync(dirname(path), { recursive: true });
  writeAtomicallySync(path, text, { mode: 0o644 });
}

/** It opens its monitoring port first, and can still fail at its store or another port. */
async function natsServerStarts(options: Options | null): Promise<boolean> {
  const isWatched = options !== null && monitoringUrl(options) !== null;
  if (isWatched && !(await hasLoaded(options, null, START_TIME))) return false;
  for (const end = performance.now() + SETTLE_TIME; isActive("nats-server"); await sleep(POLL))
    if (performance.now() > end) return true;
  return false;
}

/** Throws unless the output of `nats-server --version` shows a server that accepts the options. Null stands for none. */
export function checkNatsVersion(text: string | null, { jetstream }: Options): void {
  const [oldest, reason] =
    jetstream.limits.defaultMaxConsumers < 0
      ? [FRONTS_NATS_VERSION, ". Older versions do not start with default_max_consumers"]
      : ["2.12", ""];
  const version = /v(\d+\.\d+\.\d+)/.exec(text ?? "")?.[1];
  if (text === null || (version !== undefined && !atLeast(version, `${oldest}.0`)))
    throw new CliError(
      `this hub needs nats-server ${oldest} or newer on the PATH, and found ${text ?? "none"}${reason}`,
    );
}

function prepareNatsServer(options: Options): void {
  const { isOk, text } = run("nats-server", "--version");
  checkNatsVersion(isOk ? text : null, options);
  if (/v2\.12\.[0-6]\b/.test(text))
    warn(`${text} has security faults: upgrade it to 2.12.7 or newer`);
  if (isActive("frond") && !existsSync(`/var/lib/frond/${DEVICE_CONF}`) && !isActive("nats-server"))
    warn(
      'Frond\'s own server runs on this machine, and may hold the ports of nats-server. "systemctl disable --now frond" stops it',
    );
  if (systemUser("nats") === null)
    must("useradd", "--system", "--user-group", "--shell=/usr/sbin/nologin", "nats");
}

/** When the server last loaded its configuration, or null if it does not answer. */
async function loadTime(options: Options): Promise<string | null> {
  const url = monitoringUrl(options);
  if (url === null) return null;
  const monitor = { url, tls: url.startsWith("https") ? ownCertificate(options) : {} };
  const varz = await getEndpoint<Record<string, string>>(monitor, "varz", {}, RELOAD_TIME).catch(
    () => null,
  );
  return (varz?.["server_name"] === options.serverName && varz["config_load_time"]) || null;
}

/** nats-server reports a refused reload only in its log. */
async function hasLoaded(options: Options, before: string | null, limit: number): Promise<boolean> {
  for (const end = performance.now() + limit; performance.now() < end; await sleep(POLL)) {
    const time = await loadTime(options);
    if (time !== null && time !== before) return true;
  }
  return false;
}
