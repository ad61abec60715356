/** Which permissions a device's login lacks for the mirrors and sources that its configuration declares. */
import type { LeafRemoteOptions, Options } from "../../config/index.ts";
import { declarationsOf } from "../jetstream/declarations.ts";

export type MayUse = (action: "publish" | "subscribe", subject: string) => boolean;

export interface UnservedMirror {
  /** For example "the mirror KV_config". */
  readonly what: string;
  /** The flags of `frond auth account keys edit` that grant the missing subjects. */
  readonly flags: string;
}

/** With a second remote in the account, nothing proves which link leads to the origin. */
export function unservedMirrors(
  options: Options,
  { account }: LeafRemoteOptions,
  mayUse: MayUse,
): UnservedMirror[] {
  const { leafnodes, jetstream } = options;
  if (leafnodes.port !== 0 || leafnodes.remotes.filter((one) => one.account === account).length > 1)
    return [];
  return (declarationsOf(options).get(account) ?? []).flatMap(({ config }) =>
    [config.mirror ?? [], config.sources ?? []].flat().flatMap(({ name, external }) => {
      const domain = external?.api.split(".")[1] ?? "";
      if (domain === "" || domain === jetstream.domain) return [];
      const isMirror = config.mirror !== undefined;
      const flags = missingFlags(domain, name, isMirror, mayUse);
      const what = isMirror ? `the mirror ${config.name}` : `the source ${name} of ${config.name}`;
      return flags === "" ? [] : { what, flags };
    }),
  );
}

function missingFlags(domain: string, origin: string, isMirror: boolean, mayUse: MayUse): string {
  const lacks = (action: "publish" | "subscribe", rule: string): boolean =>
    !mayUse(
      action,
      rule.replace("*", "account").replace(">", action === "publish" ? "consumer.id" : "id"),
    );
  const create = `$JS.${domain}.API.CONSUMER.CREATE.${origin}`;
  // An origin uses one of two forms for flow control, and a login may have only that one.
  const flowControl = [`$JS.FC.${origin}.>`, `$JS.FC.${domain}.*.${origin}.>`];
  const publish = [
    ...(lacks("publish", create) ? [create] : []),
    ...(flowControl.every((rule) => lacks("publish", rule)) ? flowControl : []),
  ];
  const subscribe = ["$JSC.R.>", isMirror ? "$JS.M.>" : "$JS.S.>"].filter((rule) =>
    lacks("subscribe", rule),
  );
  const flag = (name: string, rules: readonly string[]): string[] =>
    rules.length === 0 ? [] : [name, ...rules.map((rule) => `'${rule}'`)];
  return [...flag("--pub-allow", publish), ...flag("--sub-allow", subscribe)].join(" ");
}
