/** Applies a reload to the resolver that fetches accounts from a URL. */
import type { HttpGet, UrlResolver } from "../../auth/index.ts";
import type { Options } from "../../config/index.ts";
import { messageOf } from "../../core/index.ts";

interface Host {
  readonly options: Options;
  accountGet(): HttpGet;
  log(level: "warn", link: null, text: string): void;
}

/** Reads `resolver_tls` and its files again. A fault is only logged, so that the other changes apply. */
export function reloadUrlResolver(resolver: UrlResolver, host: Host): void {
  try {
    resolver.get = host.accountGet();
  } catch (error) {
    host.log("warn", null, `The resolver keeps its former resolver_tls: ${messageOf(error)}`);
  }
  if (Object.keys(host.options.resolverPreload ?? {}).length > 0)
    host.log("warn", null, "A URL resolver ignores resolver_preload, and cannot start with it");
}
