/** Finds URLs of a leaf remote whose scheme suggests TLS, although only `tls` and `wss` enable it. */
import type { ConfigNode } from "../language/value.ts";
import type { Mistake } from "./mistake.ts";

/** Such as `https`, `ssl`, `mqtts` and `nats+tls`. */
export function onlySuggestsTls(scheme: string): boolean {
  return /s$|ssl|tls|secure/.test(scheme) && !/^(?:tls|wss)$|(?:^|\W)(?:nats|ws)$/.test(scheme);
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
  return (urls.value.kind === "array" ? urls.value.items : [urls]).flatMap((place) => {
    const text = place.value.kind === "string" ? place.value.text : "";
    const scheme = /^\s*([a-z][a-z\d+.-]*):\/\//i.exec(text)?.[1]?.toLowerCase() ?? "";
    if (!onlySuggestsTls(scheme)) return [];
    const problem = `the scheme ${scheme}:// does not enable TLS, so this remote sends its password and messages in plain text unless the hub requires TLS`;
    return [{ place, problem, fix: "write tls://, or wss:// for a WebSocket port" }];
  });
}
