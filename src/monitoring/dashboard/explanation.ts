/** The dashboard's answer to "Would this subject cross?", for one account or for all that have links. */
import { counted, each, type Task } from "../../core/index.ts";
import { type Explanation, explainOptions, explainSubject } from "../endpoints/explainz.ts";
import { MonitorError, type Query } from "../query.ts";
import type { MonitorState } from "../state.ts";
import { accountName } from "./account-names.ts";
import { matching, pageOf } from "./paging.ts";
import { type CrossingRow, KIND_NAMES, type LinkRow, type Views } from "./views.ts";

const MAX_NOTES = 10;

/** The accounts of the remotes and of the leaf nodes, or else the global account. */
function linkedAccounts({ remotes, engine }: MonitorState, links: readonly LinkRow[]): string[] {
  const ofLeaves = links
    .filter(({ kind, account }) => kind === "leaf" && engine.accounts.get(account) !== undefined)
    .map(({ account }) => account);
  const all = new Set([...remotes.map(({ account }) => account), ...ofLeaves.toSorted()]);
  return all.size === 0 ? [engine.global.name] : [...all];
}

/** Takes an account's key, or the name that the dashboard shows for it. */
function accountNamed({ engine: { accounts } }: MonitorState, name: string): string {
  if (accounts.get(name) !== undefined) return name;
  const [found, other] = [...accounts.values()].filter(({ nameTag }) => nameTag === name);
  if (other === undefined) return found?.name ?? name;
  throw new MonitorError(400, `several accounts have the name "${name}": give the key`);
}

/** `names` has the last known names of remotes that are down. */
function rowsOf(
  { members, gateways, links }: Explanation,
  account: string,
  names: ReadonlyMap<number | null, string>,
): CrossingRow[] {
  return [
    ...members.map((one) => ({ ...one, kind: "route" as const })),
    ...gateways.map((one) => ({ ...one, kind: "gateway" as const })),
    ...links.map((link) => ({
      name: link.remoteServer || names.get(link.remoteId ?? 0) || link.url,
      kind: link.remoteId === null ? ("leaf" as const) : ("remote" as const),
      out: link.out,
      in: link.in,
    })),
  ].map((row) => ({ ...row, accountName: account }));
}

/** The first account to which a note applies, and the number of such accounts. */
type Scope = readonly [string, number];

/** A note names its accounts unless it applies to all. */
function noteTexts(notes: ReadonlyMap<string, Scope>, checked: number): string[] {
  const texts = [...notes].slice(0, MAX_NOTES).map(([note, [first, count]]) => {
    if (count === checked) return note;
    const others = count > 1 ? ` and ${counted(count - 1, "other")}` : "";
    return `in account ${first}${others}, ${note}`;
  });
  return notes.size > MAX_NOTES ? [...texts, "enter an account to see all of its notes"] : texts;
}

export function* explanation(
  state: MonitorState,
  query: Query,
  links: readonly LinkRow[],
): Task<Views["explain"]> {
  const { subject, account: asked } = explainOptions(query);
  const accounts = asked ? [accountNamed(state, asked)] : linkedAccounts(state, links);
  const names = new Map(links.map((link) => [link.remoteId, link.name]));
  const all: CrossingRow[] = [];
  const notes = new Map<string, Scope>();
  // All accounts share a route or gateway, so it counts once.
  const crossed = new Set<CrossingRow | string>();
  for (const account of accounts) {
    const found = yield* explainSubject(state, { subject, account });
    if (asked && !found.accountKnown)
      throw new MonitorError(400, `this server has no account "${account}"`);
    const name = accountName(state.engine, account);
    yield* each(rowsOf(found, name, names), (row) => {
      all.push(row);
      const isShared = row.kind === "route" || row.kind === "gateway";
      if (row.out.crosses) crossed.add(isShared ? `${row.kind} ${row.name}` : row);
    });
    for (const note of new Set(found.notes)) {
      const [first = name, count = 0] = notes.get(note) ?? [];
      notes.set(note, [first, count + 1]);
    }
    yield;
  }
  const found = yield* matching(
    all,
    query,
    (row) => `${row.name} ${row.accountName}`,
    (row) =>
      [
        KIND_NAMES[row.kind],
        ...[...row.out.reasons, ...row.in.reasons].map(({ text }) => text),
      ].join(" "),
  );
  const [account = ""] = accounts.length === 1 ? accounts : [];
  return {
    ...pageOf(found, query),
    account,
    accountName: accountName(state.engine, account),
    crossing: crossed.size,
    notes: noteTexts(notes, accounts.length),
  };
}
