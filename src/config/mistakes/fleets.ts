/** Finds settings of a fleet that are each valid, but together lose or repeat the messages of its devices. */
import { textsCollide, withName } from "../../core/index.ts";
import { DEFAULT_COMMAND_SUBJECTS } from "../fleet-options.ts";
import { type ConfigNode, quote } from "../language/value.ts";
import type { ConfigPlaces } from "../source-positions.ts";
import type { Mistake } from "./mistake.ts";

export const isTrue = (node: ConfigNode | null): boolean =>
  node?.value.kind === "boolean" && node.value.value;
export const lengthOf = (node: ConfigNode | null): number =>
  node?.value.kind === "array" ? node.value.items.length : 0;

export function fleetMistakes(places: ConfigPlaces): Mistake[] {
  return [...templatesInCluster(places), ...isolatedDevices(places), ...mappedCommands(places)];
}

const listens = (places: ConfigPlaces, block: string): boolean =>
  (places.node(block, "port") ?? places.node(block, "listen")) !== null;

function templatesInCluster(places: ConfigPlaces): Mistake[] {
  if (!listens(places, "cluster")) return [];
  const mistakes: Mistake[] = [];
  for (let i = 0; i < lengthOf(places.node("leafnodes", "spools")); i++) {
    const place = places.node("leafnodes", "spools", i, "user");
    const hasSubjects = places.node("leafnodes", "spools", i, "subjects") !== null;
    if (place?.value.kind !== "string" || place.value.text !== "*" || !hasSubjects) continue;
    mistakes.push({
      place,
      problem:
        "in a cluster, a spool template repeats commands, because each member that a device has used keeps its own copy for it",
      fix: "use a single hub, or keep the commands in the JetStream of a nats-server cluster with fleet: true (docs/fleets/fleets.md)",
    });
  }
  return mistakes;
}

/** Isolation applies to all leaf links, so on a server in between it also separates devices and hub. */
function isolatedDevices(places: ConfigPlaces): Mistake[] {
  if (!listens(places, "leafnodes")) return [];
  const remotes = Array.from(
    { length: lengthOf(places.node("leafnodes", "remotes")) },
    (_, i) => i,
  );
  const upward = remotes.filter((i) => !isTrue(places.node("leafnodes", "remotes", i, "hub")));
  if (upward.length === 0) return [];
  const options = [
    places.node("leafnodes", "isolateLeafnodeInterest"),
    ...upward.map((i) => places.node("leafnodes", "remotes", i, "isolateLeafnodeInterest")),
  ];
  return options.filter(isTrue).map((place) => ({
    place: place as ConfigNode,
    problem:
      "isolate cuts this server's leaf nodes off from the hub above it, except for the subjects of this server's spools",
    fix: "if other subjects must cross, remove it, and keep the leaf nodes apart with permissions",
  }));
}

export function textsOf(node: ConfigNode | null): string[] {
  if (node?.value.kind === "array") return node.value.items.flatMap(textsOf);
  return node?.value.kind === "string" ? [node.value.text] : [];
}

/** The subjects of a remote's commands. A name that only the login tells becomes a wildcard. */
function commandSubjects(places: ConfigPlaces, remote: number): string[] {
  const at = (...steps: string[]): ConfigNode | null =>
    places.node("leafnodes", "remotes", remote, "fleet", ...steps);
  if (!isTrue(at()) && at()?.value.kind !== "map") return [];
  const [[name = ""], own] = [textsOf(at("name")), textsOf(at("subjects"))];
  const named = (token: string): string => withName(token, name) ?? "*";
  return (own.length > 0 ? own : DEFAULT_COMMAND_SUBJECTS).map((one) =>
    one.split(".").map(named).join("."),
  );
}

/** A device hands its commands straight to their subscribers, so no mapping sees them. */
function mappedCommands(places: ConfigPlaces): Mistake[] {
  const mistakes: Mistake[] = [];
  for (let i = 0; i < lengthOf(places.node("leafnodes", "remotes")); i++) {
    const [account = "$G"] = textsOf(places.node("leafnodes", "remotes", i, "account"));
    const mappings = places.node(...(account === "$G" ? [] : ["accounts", account]), "mappings");
    if (mappings?.value.kind !== "map") continue;
    const commands = commandSubjects(places, i);
    for (const [source, place] of mappings.value.entries)
      if (commands.some((one) => textsCollide(one, source)))
        mistakes.push({
          place,
          problem: `the mapping of ${quote(source)} covers the fleet's commands, but mappings do not apply to those`,
          fix: "use fleet { strip_prefix: true } to deliver commands without the device's name",
        });
  }
  return mistakes;
}
