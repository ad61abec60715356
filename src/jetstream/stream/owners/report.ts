/** Lists the owners that a stream has recently refused or evicted, for the account's health. */
import {
  busiestSubjects,
  type JsonObject,
  latin1ToUtf8,
  type Millis,
} from "../../../core/index.ts";
import type { StreamContext } from "../context.ts";
import type { Owner, Resource } from "./ledger.ts";
import type { Shares } from "./shares.ts";

const REPORT_TIME: Millis = 86_400_000;
/** Only the largest owners of each resource are listed, each from a part of its subjects. */
const [MAX_OWNERS, MAX_SUBJECTS, MAX_STEPS] = [3, 2000, 4];

type ReportedStream = StreamContext & { readonly shares: Shares | null };

export function confinedOwners(stream: ReportedStream): JsonObject[] {
  const { shares, store, host } = stream;
  if (shares === null) return [];
  return (["subjects", "space"] as const).flatMap((resource) => {
    const total = resource === "subjects" ? store.subjectBytes : store.bytes;
    const owners = [...shares.ledger.owners.values()]
      .filter((owner) => owner.isConfined(resource, host.now() - REPORT_TIME))
      .sort((a, b) => b.held(resource) - a.held(resource));
    return owners.slice(0, MAX_OWNERS).map((owner) => ({
      stream: stream.name,
      name: latin1ToUtf8(owner.name),
      resource,
      share: owner.held(resource) / total,
      refused: owner.losses?.[resource]?.refused,
      evicted: owner.losses?.[resource]?.evicted,
      subjects: busiestOf(stream, shares, owner, resource),
      owners: owners.length,
    }));
  });
}

function busiestOf(
  { store }: StreamContext,
  shares: Shares,
  owner: Owner,
  resource: Resource,
): string[] {
  const amounts: [string, number][] = [];
  let depth = 0;
  const visits = store.eachSubject(shares.filterOf(owner), (subject, _, handle) => {
    if (amounts.length === MAX_SUBJECTS) return;
    depth ||= shares.names.depthOf(subject);
    amounts.push([latin1ToUtf8(subject), resource === "space" ? store.subjectSize(handle) : 1]);
  });
  for (let step = 0; step < MAX_STEPS && amounts.length < MAX_SUBJECTS; step++) visits.next();
  return busiestSubjects(amounts, depth);
}
