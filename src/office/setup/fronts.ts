/** Checks a change of a fleet's fronts, and the edits of its files that matter only with fronts. */
import { FRONT, type Options } from "../../config/index.ts";
import { messageOf, printable } from "../../core/index.ts";
import type { StreamDevice } from "../../fleet/contract/rows.ts";
import type { Managed } from "../../server/fleet/config-rules.ts";
import { BEHIND_FRONTS_TAG, recordFronts } from "../manager/fronts.ts";
import type { FleetManager } from "../manager/index.ts";
import { someOf } from "../manager/words.ts";
import type { Warn } from "./errors.ts";
import type { FleetFolder } from "./folder.ts";
import { History } from "./groups/history.ts";
import type { FleetAccount } from "./office.ts";
import { deviceUrls, type Hub, hubName, linkMachinesOf, machinesOf, type Plan } from "./plan.ts";
import { MAX_OPEN_BATCHES } from "./templates.ts";

/** Asks the hub of the folder's fleet. */
export type ListDevices = (folder: FleetFolder) => Promise<readonly StreamDevice[]>;

const hostsOf = (machines: readonly { host: string }[]): string[] =>
  machines.map(({ host }) => host.toLowerCase().replace(/\.$/, ""));

/** The hosts that take the devices' links before a change, and not after it. */
function closedHosts(before: Plan, now: Plan): string[] {
  const open = hostsOf(linkMachinesOf(now));
  return hostsOf(linkMachinesOf(before)).filter((host) => !open.includes(host));
}

/**
 * The reasons why a device might never find the hub of `next`. Only the URLs of its `device.conf` count,
 * because after a restart it remembers at most one advertised address.
 */
export async function strandedDevices(
  folder: FleetFolder,
  next: Plan,
  listDevices: ListDevices,
): Promise<string[]> {
  const closed = closedHosts(folder.record, next);
  if (next.fronts === undefined || folder.record.config === undefined || closed.length === 0)
    return [];
  const open = hostsOf(linkMachinesOf(next));
  const findsHub = (config: Managed | null): boolean =>
    config !== null && hostsOf(config.remote.urls).some((host) => open.includes(host));
  const history = new History(folder, { text: "", ports: folder.read("device-ports.conf") });
  if (history.all().every(findsHub)) return [];
  const heading = `${someOf(closed)} would no longer take links, and a sleeping device knows only the addresses in its device.conf`;
  const devices = await listDevices(folder).catch(messageOf);
  if (typeof devices === "string") return [heading, `Cannot read which those are: ${devices}`];
  const stranded: { name: string; fact: string }[] = [];
  for (const device of devices) {
    const config = device.status_time === undefined ? null : await history.runningOn(device);
    if (findsHub(config)) continue;
    const fact =
      config === null
        ? "has not reported a device.conf that this folder knows"
        : `dials only ${someOf(hostsOf(config.remote.urls))}`;
    stranded.push({ name: device.name, fact });
  }
  if (stranded.length === 0) return [];
  return [
    heading,
    ...[...Map.groupBy(stranded, ({ fact }) => fact)].map(
      ([fact, own]) => `  ${someOf(own.map(({ name }) => name))}: ${fact}`,
    ),
    `Keep those machines until "frond fleet push" has given these devices a front that stays. "frond fleet forget" removes a device that will not return`,
  ];
}

/** The folder of a further account has its own copy of the plan, and this folder cannot list its devices. */
export function otherAccountRisks(before: Plan, next: Plan, account: FleetAccount): string[] {
  if (before.fronts !== undefined && closedHosts(before, next).length === 0) return [];
  const others = account.otherDeviceAccounts();
  if (others.length === 0) return [];
  return [
    printable(
      `the cluster also serves the devices of ${someOf(others)}, and fronts support one account. Those devices could lose their addresses, and a front would admit one that its own folder has revoked`,
    ),
  ];
}

/** A failure must not stop a push or an issue, and the next one tries again. */
export async function tellHubOfFronts(
  { api }: FleetManager,
  plan: Plan,
  warn: Warn,
): Promise<void> {
  if (plan.fronts === undefined) return;
  const names = plan.fronts.map((front) => hubName(plan, front));
  await recordFronts(api, names).catch((error: unknown) =>
    warn(`cannot record the fronts at the hub, so "frond fleet" may miss one: ${messageOf(error)}`),
  );
}

/** What an edited `hub.conf` or `front.conf` lacks in a fleet with fronts. */
export function machineDoubts(plan: Plan, { isFront }: Hub, options: Options): string[] {
  if (plan.fronts === undefined) return [];
  return (isFront ? frontDoubts(options) : memberDoubts(plan, options)).filter(
    (text) => text !== false,
  );
}

function frontDoubts({ serverMetadata, cluster }: Options): (string | false)[] {
  const keys = Object.keys(serverMetadata).map((key) => key.toLowerCase());
  const lacks = (key: string, risk: string): string | false =>
    !keys.includes(key) && `without "${key}" in server_metadata, ${risk}`;
  return [
    lacks(FRONT, "a front that has lost its routes keeps its devices"),
    lacks("frond.confine", "one device can forge the messages of another"),
    lacks("frond.save_revocations", '"frond fleet revoke" cannot finish'),
    cluster?.noAdvertise === false &&
      "the office's clients may move to a front. Add no_advertise: true to the cluster block",
  ];
}

function memberDoubts(
  plan: Plan,
  { jetstream, leafnodes, serverTags }: Options,
): (string | false)[] {
  const { defaultMaxConsumers, batch } = jetstream.limits;
  return [
    leafnodes.port !== 0 &&
      plan.membersTakeLinks !== true &&
      "devices can link to the members, which do not confine them or save revocations. Delete the leafnodes block",
    batch.maxInflightPerStream === 0 &&
      `the members refuse batches when over 1,000 devices return. Add batch { max_inflight_per_stream: ${MAX_OPEN_BATCHES} } to jetstream { limits }`,
    defaultMaxConsumers > 0 &&
      "with a limit on consumers, each new device costs the members more than the last. Add default_max_consumers: -1 to jetstream { limits }",
    !serverTags.includes(BEHIND_FRONTS_TAG) &&
      `the office keeps a limit on consumers until the members have server_tags: ["${BEHIND_FRONTS_TAG}"]. Add that together with default_max_consumers: -1`,
  ];
}

/** An address that was never one of the fleet's machines may be a balancer's, so it is not judged. */
export function deviceDoubts(plan: Plan, { leafnodes }: Options): string[] {
  const { fronts, formerFronts = [], formerHubs } = plan;
  if (fronts === undefined) return [];
  const machines = hostsOf([...machinesOf(plan), ...formerHubs, ...formerFronts]);
  const urls = leafnodes.remotes.find(({ fleet }) => fleet)?.urls ?? [];
  const named = new Set(hostsOf(urls).filter((host) => machines.includes(host)));
  const isRight = named.size === fronts.length && fronts.every(({ host }) => named.has(host));
  if (named.size === 0 || isRight) return [];
  const line = `urls: [${deviceUrls(plan)
    .map((url) => JSON.stringify(url))
    .join(", ")}]`;
  return [printable(`the devices dial ${someOf([...named])}. For the fronts, write ${line}`)];
}
