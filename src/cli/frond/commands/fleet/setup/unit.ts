/** The systemd unit that runs an installed archive: Frond's own, or one for nats-server. */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { Options } from "../../../../../config/index.ts";
import { printable } from "../../../../../core/index.ts";
import { writeAtomicallySync } from "../../../../../server/node/files/atomic-write.ts";
import { monitoringUrl, ownCertificate } from "../../../../own-address.ts";
import { getEndpoint } from "../../../client/monitoring.ts";
import { CliError } from "../../../errors.ts";
import { systemUser } from "../../doctor/service.ts";
import { DEVICE_CONF, MANIFEST, type Manifest, UNIT } from "../../../../../fleet/setup/archive.ts";
import { Layout } from "../../../../../fleet/setup/install/layout.ts";
import { NATS_SERVER_UNIT } from "../../../../../fleet/setup/templates.ts";

const [POLL, RELOAD_TIME, START_TIME] = [200, 10_000, 30_000];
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

export class ServerUnit {
  readonly name: "frond" | "nats-server";
  readonly layout: Layout;

  /** Throws if the machine lacks something. A single hub stays with nats-server if it was unpacked for it. */
  constructor({ kind }: Manifest) {
    if (process.platform !== "linux" || process.geteuid?.() !== 0)
      throw new CliError(`this needs root on Linux with systemd: use sudo, ${OR_FOLDER}`);
    const usesNats = kind === "member" || (kind === "hub" && existsSync(`/etc/nats/${MANIFEST}`));
    if (usesNats) prepareNatsServer();
    const name = usesNats ? "nats" : "frond";
    const user = systemUser(name);
    const gid = user?.groups[0];
    if (user === null || gid === undefined)
      throw new CliError(
        `this machine has no user ${name}. Install Frond's Debian package or its unit first (see docs/deployment.md), ${OR_FOLDER}`,
      );
    this.name = usesNats ? "nats-server" : "frond";
    this.layout = new Layout(`/etc/${name}`, {
      state: `/var/lib/${name}`,
      owner: { uid: user.uid, gid },
    });
  }

  /** Makes the server use the installed files, and says how. A reload keeps a hub's links. */
  async apply(options: Options, mayReload: boolean): Promise<string> {
    const { name } = this;
    // The archive's copy of the unit is never used, because a unit can run anything as root.
    if (name === "nats-server")
      writeAtomicallySync(`/etc/systemd/system/${UNIT}`, NATS_SERVER_UNIT, { mode: 0o644 });
    must("systemctl", "enable", name);
    run("sync", "--file-system", "/etc/systemd");
    if (!existsSync("/run/systemd/system"))
      return `systemd is not running, so ${name} starts at the next boot`;
    const before = mayReload && isActive(name) ? await loadTime(options) : null;
    if (
      before !== null &&
      run("systemctl", "reload", name).isOk &&
      (await hasLoaded(options, before, RELOAD_TIME))
    )
      return `Reloaded ${name}`;
    // Frond tells systemd when it is ready, and nats-server does not.
    const isWatched = name === "nats-server" && monitoringUrl(options) !== null;
    if (
      run("systemctl", "restart", name).isOk &&
      (!isWatched || (await hasLoaded(options, null, START_TIME)))
    )
      return `Restarted ${name}`;
    const log = run("journalctl", "--unit", name, "--lines=8", "--output=cat", "--no-pager").text;
    throw new CliError(
      `the files are installed, but ${name} does not start. Its log ends with:\n${log.replaceAll(/.+/g, (line) => `  ${printable(line)}`)}`,
    );
  }
}

function prepareNatsServer(): void {
  const { isOk, text } = run("nats-server", "--version");
  if (!isOk || /v2\.(\d|1[01])\./.test(text))
    throw new CliError(
      `this hub needs nats-server 2.12 or newer on the PATH, and found ${isOk ? text : "none"}`,
    );
  if (isActive("frond") && !existsSync(`/var/lib/frond/${DEVICE_CONF}`) && !isActive("nats-server"))
    throw new CliError(
      'Frond\'s own server runs on this machine, and may hold the ports of nats-server. Run "systemctl disable --now frond" first',
    );
  if (systemUser("nats") === null)
    must("useradd", "--system", "--user-group", "--shell=/usr/sbin/nologin", "nats");
}

/** When the server last loaded its configuration, or null if it does not answer. */
async function loadTime(options: Options): Promise<string | null> {
  const url = monitoringUrl(options);
  if (url === null) return null;
  const monitor = { url, tls: ownCertificate(options) };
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
