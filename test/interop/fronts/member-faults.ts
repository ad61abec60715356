/** Prepares a member for the faults that a signal cannot cause. Call these before the members start. */
import { equal } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { FaultProxy } from "../../../src/testing/servers/fault-proxy.ts";
import { Running } from "../servers.ts";
import type { FrontedFleet, Machine } from "./site.ts";

export interface Fault {
  begin(): void;
  end(): void;
}

/** A tmpfs takes only the memory that it uses. This size keeps the member from limiting the streams. */
const ROOM = "size=16T";

export const skipWithoutMounts = (): string | false =>
  spawnSync("unshare", ["-rm", "mount", "-t", "tmpfs", "disk", "/tmp"]).status !== 0 &&
  "unshare cannot make a mount namespace here";

/** Gives the member a disk of its own, in a mount namespace that outlasts its restarts. */
export async function fullDisk(t: TestContext, member: Machine): Promise<Fault> {
  const folder = join(member.site.dir, member.folder);
  mkdirSync(join(folder, "data"), { recursive: true });
  const script = `mount -t tmpfs -o ${ROOM} disk data; echo mounted; exec sleep infinity`;
  const holder = new Running(t, ["unshare", "-rm", "sh", "-ec", script], folder);
  await holder.said(/mounted/);
  const enter = ["-t", `${holder.child.pid}`, "-U", "-m", "-w", "--preserve-credentials"];
  member.program = { ...member.program, command: ["nsenter", ...enter, ...member.program.command] };
  const resize = (size: string): void => {
    const command = `mount --options-mode ignore -o remount,${size} data`;
    const { status, stderr } = spawnSync("nsenter", [...enter, "sh", "-ec", command]);
    equal(status, 0, String(stderr));
  };
  return {
    // The margin covers what the member writes meanwhile.
    begin: () => resize("size=$(($(df -k --output=used data | tail -1) + 64))k"),
    end: () => resize(ROOM),
  };
}

/**
 * Puts a proxy into each route between this member and the others, whichever end dials. Restart the
 * member before the fault: while all start together, it may learn the others' real addresses.
 */
export async function cutRoutes(
  t: TestContext,
  { site, members }: FrontedFleet,
  member: Machine,
): Promise<Fault> {
  const port = site.ports.clusterPort;
  const proxies: FaultProxy[] = [];
  for (const { host } of members) {
    const proxy = await FaultProxy.start({ host, port, passGossip: true });
    t.after(() => proxy.close());
    proxies.push(proxy);
    const address = new RegExp(`${host}:${port}"`, "g");
    for (const { folder } of host === member.host ? members : [member])
      site.edit(`${folder}/server.conf`, address, `127.0.0.1:${proxy.port}"`);
  }
  return {
    begin() {
      for (const proxy of proxies) {
        proxy.refuse(true);
        proxy.stall();
      }
    },
    end() {
      for (const proxy of proxies) {
        proxy.cut();
        proxy.refuse(false);
      }
    },
  };
}
