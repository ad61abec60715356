/** Explains whether a message crosses the gateway to another cluster, in each direction. */
import { goQuote, type Latin1, quoteText } from "../../bytes/ascii.ts";
import { some, type Task } from "../../contract/task.ts";
import type { Account } from "../../model/account/account.ts";
import type { Gateways } from "../../model/link/gateway-state.ts";
import type { Link } from "../../model/link/link.ts";
import { isSubset } from "../../subject/subject.ts";
import { listed, type Verdict } from "./explain.ts";
import { stopped } from "./explain-member.ts";

const crosses = (note = ""): Verdict => ({ crosses: true, reasons: [], note });

/** `down` says why there is no outbound connection, if that is known. */
export function* explainGateway(
  account: Account,
  subject: Latin1,
  gateways: Gateways,
  { cluster, down }: { readonly cluster: string; readonly down: string },
): Task<{ readonly out: Verdict; readonly in: Verdict }> {
  const link = gateways.outbound.get(cluster);
  const why = down === "" ? "" : `: ${down}`;
  const out =
    link === undefined
      ? stopped("link-state", `there is no connection to ${quoteText(cluster)}${why}`)
      : yield* explainOut(account, subject, link, cluster);
  const isWanted = yield* some(
    account.interest.gateways?.entries() ?? [],
    ({ key, isAnnounced }) => isAnnounced && isSubset(subject, key.split(" ")[0] as Latin1),
  );
  if (!isWanted) return { out, in: stopped("no-interest", "nobody in this cluster subscribes") };
  const isDirect = gateways.inboundFrom(cluster).length > 0;
  return { out, in: crosses(isDirect ? "" : "if that cluster is connected to another member") };
}

function* explainOut(account: Account, subject: Latin1, link: Link, name: string): Task<Verdict> {
  const remote = link.gateway?.accounts.get(account.wireName);
  const isRefused = remote?.unwanted.has(subject) === true;
  const groups = new Set<Latin1>();
  const served = new Set<Latin1>();
  yield* account.sublist.eachMatching(subject, (sub) => {
    if (sub.link.gateway === null) served.add(sub.queue);
    else if (sub.link === link && (sub.queue !== "" || !isRefused)) groups.add(sub.queue);
  });
  if (groups.has("")) return crosses();
  if (groups.size === 0) {
    const isUnknown = remote === undefined || remote.isUnwanted;
    const what = isUnknown
      ? `has not announced account ${quoteText(account.name)}`
      : `has no subscriber for ${goQuote(subject)}`;
    return stopped("no-interest", `cluster ${quoteText(name)} ${what}`);
  }
  const open = groups.difference(served);
  if (open.size > 0)
    return crosses(
      `for queue group ${listed(open, goQuote)}, if this is the nearest cluster with a member`,
    );
  const names = listed(groups, goQuote);
  return stopped(
    "queue-group",
    `only queue group ${names} subscribes there, and members here come first`,
  );
}
