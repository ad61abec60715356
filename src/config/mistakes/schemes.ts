/** Finds URLs whose scheme suggests TLS, although the connection can go without it. */
import type { ConfigNode } from "../language/value.ts";
import type { ConfigPlaces } from "../source-positions.ts";
import type { Mistake } from "./mistake.ts";

/** Such as `https`, `ssl`, `mqtts` and `nats+tls`. */
export function onlySuggestsTls(scheme: string): boolean {
  return /s$|ssl|tls|secure/.test(scheme) && !/^(?:tls|wss)$|(?:^|\W)(?:nats|ws)$/.test(scheme);
}

const itemsOf = (node: ConfigNode | null): readonly ConfigNode[] =>
  node?.value.kind === "array" ? node.value.items : [node ?? []].flat();

function schemeOf({ value }: ConfigNode): string {
  const text = value.kind === "string" ? value.text : "";
  return /^\s*([a-z][a-z\d+.-]*):\/\//i.exec(text)?.[1]?.toLowerCase() ?? "";
}

/** `remote` holds the settings of one remote, and `nameOf` gives the main name of a key. */
export function schemeMistakes(
  remote: ReadonlyMap<string, ConfigNode>,
  nameOf: (key: string) => string,
): Mistake[] {
  const settings = new Map([...remote].map(([key, node]) => [nameOf(key), node]));
  const urls = settings.get("urls");
  // A `tls` block enables TLS with any scheme.
  if (urls === undefined || settings.has("tls")) return [];
  const secure = itemsOf(urls)
    .map(schemeOf)
    .find((one) => one === "wss" || one === "tls");
  return itemsOf(urls).flatMap((place) => {
    const scheme = schemeOf(place);
    if (scheme === "ws" && secure !== undefined) {
      const problem = `this remote mixes ${secure}:// and ws://, and sends its password and messages in plain text, without TLS, at the ws:// URL`;
      return [{ place, problem, fix: "write wss://" }];
    }
    if (!onlySuggestsTls(scheme)) return [];
    const problem = `the scheme ${scheme}:// does not enable TLS, so this remote sends its password and messages in plain text unless the hub requires TLS`;
    return [{ place, problem, fix: "write tls://, or wss:// for a WebSocket port" }];
  });
}

/** Only a `tls` block enables TLS for routes and gateways. */
export function peerSchemeMistakes(places: ConfigPlaces): Mistake[] {
  const gateways = itemsOf(places.node("gateway", "gateways")).flatMap((_, i) => {
    const member = (name: string): ConfigNode | null => places.node("gateway", "gateways", i, name);
    return member("tls") === null ? [member("url"), member("urls")].flatMap(itemsOf) : [];
  });
  const peers = [
    ["cluster", "route", itemsOf(places.node("cluster", "routes"))],
    ["gateway", "gateway", gateways],
  ] as const;
  return peers.flatMap(([block, kind, urls]) => {
    const place = urls.find((url) => schemeOf(url) === "tls" || onlySuggestsTls(schemeOf(url)));
    if (place === undefined || places.node(block, "tls") !== null) return [];
    const problem = `the scheme ${schemeOf(place)}:// does not enable TLS, so this ${kind} sends its password and messages in plain text`;
    return [{ place, problem, fix: `add a tls block to ${block}` }];
  });
}
