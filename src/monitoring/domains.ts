/** Reports JetStream across leaf links: mirrors, sources, and why a domain is unreachable. */
import {
  type BaseEngine,
  each,
  quoteText,
  rfc3339,
  type Task,
  utf8ToLatin1,
} from "../core/index.ts";
import { dated } from "./formats.ts";
import type { SourcingView } from "./jetstream-view.ts";
import { type JsonObject, omit } from "./json.ts";
import type { MonitorState } from "./state.ts";

interface WithEngine {
  readonly engine: BaseEngine;
}

/** The `sourcing` member of `/linkz`, for the account `only` or, with "", for all. */
export function* sourcingEntries(state: MonitorState, only: string): Task<JsonObject[]> {
  const entries: JsonObject[] = [];
  const view = state.jetstream;
  for (const account of only === "" ? (view?.accountNames() ?? []) : [only]) {
    yield* each(view?.account(account)?.streams() ?? [], (stream) => {
      for (const one of stream.sourcing()) {
        entries.push({ account, stream: stream.name, ...sourcingEntry(state, account, one) });
      }
    });
  }
  return entries;
}

function sourcingEntry(state: MonitorState, account: string, one: SourcingView): JsonObject {
  const { lastError, heardAt } = one;
  const isLost = one.state === "unreachable" && one.domain !== "";
  return {
    kind: one.kind,
    origin: one.origin,
    api: one.api,
    filters: omit(one.filters),
    state: one.divergence === "" ? one.state : "diverged",
    origin_seq: one.originSeq,
    lag: heardAt === null ? null : one.lag,
    last_heard: heardAt === null ? null : dated(state, heardAt),
    last_error: one.divergence || lastError?.text,
    last_error_at: lastError === null ? undefined : rfc3339(lastError.at),
    hint: isLost ? unreachableDomain(state, account, one.domain) : undefined,
  };
}

/** The domains of the servers at the other end of an account's leaf links; "" for none. */
function peerDomains({ engine }: WithEngine, account: string): string[] {
  const links = [...(engine.accounts.get(account)?.leaves ?? [])];
  return [...new Set(links.flatMap(({ leaf }) => leaf?.remoteDomain ?? []))];
}

/** The likeliest reason why nobody answers requests to a domain. */
function unreachableDomain(state: WithEngine, account: string, domain: string): string {
  const peers = peerDomains(state, account);
  const wanted = quoteText(domain);
  if (peers.length === 0) return `account ${account} has no leaf link that is up`;
  if (peers.includes(domain)) {
    const causes = `JetStream is off there, or permissions deny "$JS.${domain}.API.>"`;
    return `a link leads to the domain ${wanted}, but no interest comes from it: ${causes}`;
  }
  const named = peers.filter((peer) => peer !== "");
  if (named.length === 0)
    return `the other end has no domain; set jetstream { domain: ${wanted} } there`;
  const others = named.slice(0, 8).map(quoteText).join(", ");
  return `no link leads to the domain ${wanted}; the other ends are in ${others}`;
}

/** A hint about JetStream domains for a publisher of this subject, or null. */
export function domainAdvice(state: WithEngine, account: string, subject: string): string | null {
  const { options, accounts } = state.engine;
  const peers = peerDomains(state, account);
  const [, domain] = /^\$JS\.([^.*>]+)\.API\./.exec(subject) ?? [];
  if (domain !== undefined && domain !== "API") {
    if (options.jetstream && domain === options.domain) {
      const own = `${quoteText(domain)} is this server's own domain, so the request is answered here`;
      return peers.includes(domain) ? `${own}; the other end needs a different domain` : own;
    }
    const hasInterest = accounts.get(account)?.sublist.buckets(utf8ToLatin1(subject)).length;
    return (hasInterest ?? 0) > 0 ? null : unreachableDomain(state, account, domain);
  }
  if (!/^\$(JS\.API|KV|OBJ)\./.test(subject) || options.defaultJsDomain.has(account)) return null;
  if (peers.length === 0) return null;
  const peer = peers.find((one) => one !== "" && one !== options.domain);
  if (peer === undefined)
    return "to reach JetStream at the other end, give that server its own domain";
  const rest = subject.replace(/^\$JS\.API\./, "");
  const named = quoteText(`$JS.${peer}.API.${rest}`);
  return `to reach JetStream at the other end, use the domain ${quoteText(peer)}, as in ${named}`;
}
