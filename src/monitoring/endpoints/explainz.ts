/**
 * `/explainz` (Frond only) reports whether a message on a subject would cross each leaf link and
 * route, in each direction. If not, it lists every blocking rule and its configuration line.
 */
import {
  each,
  explain,
  explainGateway,
  explainMember,
  gather,
  isSubset,
  isValidLiteral,
  type Latin1,
  latin1ToUtf8,
  quoteText,
  remoteRule,
  utf8ToLatin1,
  type Account,
  type BaseEngine,
  type Link,
  type DialState,
  type Reason,
  type Verdict,
  type Task,
} from "../../core/index.ts";
import { domainAdvice } from "../domains.ts";
import { dated } from "../formats.ts";
import { type JsonObject, omit } from "../json.ts";
import { remoteAddress } from "./linkz.ts";
import { MonitorError, type Query, queryText } from "../query.ts";
import { spoolNotes } from "../spools.ts";
import { outageError } from "../link-errors.ts";
import type { MonitorState, RemoteView } from "../state.ts";
import { shapingNote } from "../link-bytes.ts";

/** The part of a server's state that an explanation needs. */
export interface ExplainState extends Pick<
  MonitorState,
  "remotes" | "spools" | "place" | "subjectMeantBy"
> {
  readonly engine: BaseEngine;
}

export interface ExplainOptions {
  /** `$G` by default. */
  readonly account?: string;
  readonly subject: string;
}

/** Whether a message would cross one leaf link, which may be down. */
export interface ExplainedLink {
  /** The ID of the configured remote, or null for an incoming link. */
  readonly remoteId: number | null;
  /** `nats://hub:7422` of a remote, the peer's address of an accepted link. */
  readonly url: string;
  readonly state: DialState;
  readonly since: string;
  readonly lastError: string;
  /** The link's ID, or null while it is down. */
  readonly linkId: number | null;
  readonly role: "hub" | "spoke";
  readonly remoteServer: string;
  readonly remoteAccount: string;
  /** Whether a message published on this server reaches the other end. */
  readonly out: ExplainedVerdict;
  /** Whether a message published at the other end reaches this server. */
  readonly in: ExplainedVerdict;
}

/** Whether a message would cross the route to another cluster member. */
export interface ExplainedMember {
  readonly name: string;
  readonly serverId: string;
  /** The ID of the route that the account uses, or null while there is none. */
  readonly linkId: number | null;
  /** Whether a message published on this server reaches a subscriber on the member. */
  readonly out: ExplainedVerdict;
  /** Whether a message published on the member reaches a subscriber on this server. */
  readonly in: ExplainedVerdict;
}

/** Whether a message would cross the gateway to another cluster. */
export interface ExplainedGateway {
  /** The name of the other cluster. */
  readonly name: string;
  readonly out: ExplainedVerdict;
  readonly in: ExplainedVerdict;
}

export interface ExplainedVerdict {
  readonly crosses: boolean;
  readonly reasons: readonly ExplainedReason[];
  readonly note: string;
}

export interface ExplainedReason {
  /** The blocking option, permission (such as `export`) or cause (such as `no-interest`). */
  readonly rule: Reason["rule"];
  readonly entry: string;
  readonly list: "allow" | "deny" | null;
  readonly text: string;
  /** `file:line:column` or an option path, or "" if the rule is not configured on this server. */
  readonly where: string;
}

export interface Explanation {
  readonly account: string;
  readonly subject: string;
  readonly serverName: string;
  /** False if the account neither exists on this server nor is configured for a remote. */
  readonly accountKnown: boolean;
  readonly links: readonly ExplainedLink[];
  readonly members: readonly ExplainedMember[];
  readonly gateways: readonly ExplainedGateway[];
  readonly notes: readonly string[];
}

export function explainOptions(query: Query): ExplainOptions {
  return { account: queryText(query, "acc"), subject: queryText(query, "subject") };
}

/** Explains a subject. Throws a `MonitorError` if it is not a valid publish subject. */
export function* explainSubject(state: MonitorState, options: ExplainOptions): Task<Explanation> {
  const found = yield* explainLeafLinks(state, options);
  const account = state.engine.accounts.get(found.account);
  if (account === undefined) return found;
  const subject = utf8ToLatin1(options.subject);
  return {
    ...found,
    members: yield* members(state, account, subject),
    gateways: yield* gateways(state, account, subject),
  };
}

/** The same for a server without routes and gateways. */
export function* explainLeafLinks(state: ExplainState, options: ExplainOptions): Task<Explanation> {
  const { engine } = state;
  const name = options.account || engine.global.name;
  const subject = utf8ToLatin1(options.subject);
  if (!isValidLiteral(subject)) {
    if (subject === "") throw new MonitorError(400, "a subject is required");
    const invalid = `"${options.subject}" is not a valid publish subject`;
    throw new MonitorError(400, [invalid, ...topicNotes(state, subject)].join("; "));
  }
  const account = engine.accounts.get(name);
  const remotes = state.remotes.filter((remote) => remote.account === name);
  const links: ExplainedLink[] = [];
  const up = account === undefined ? [] : yield* explain(account, subject);
  const byLink = new Map(up.map((live) => [live.link, live]));
  const spools = state.spools.filter((spool) => spool.account === name && spool.covers(subject));
  for (const remote of remotes) {
    const sent =
      spools.find(({ remoteId }) => remoteId === remote.id)?.subjectAtHub?.(subject) ?? subject;
    let live = remote.link === null ? undefined : byLink.get(remote.link);
    if (live !== undefined && sent !== subject) {
      const renamed = yield* explain(live.link.account, sent);
      live = { ...live, out: (renamed.find(({ link }) => link === remote.link) ?? live).out };
    }
    links.push(
      live === undefined
        ? downEntry(state, remote, subject, sent)
        : { ...linkEntry(state, live.link, live, subject), ...remoteFacts(state, remote) },
    );
  }
  const ofRemotes = new Set(remotes.map(({ link }) => link));
  yield* each(up, (live) => {
    if (!ofRemotes.has(live.link)) links.push(linkEntry(state, live.link, live, subject));
  });
  const advice = domainAdvice(state, name, options.subject);
  return {
    account: name,
    subject: options.subject,
    serverName: engine.options.serverName,
    accountKnown: account !== undefined || remotes.length > 0,
    links,
    members: [],
    gateways: [],
    notes: [
      ...topicNotes(state, subject),
      ...spools.flatMap((spool) => spoolNotes(spool, subject)),
      ...notes(account, subject, links),
      ...(advice === null ? [] : [advice]),
    ],
  };
}

export function* explainz(state: MonitorState, options: ExplainOptions): Task<JsonObject> {
  const found = yield* explainSubject(state, options);
  return {
    server_id: state.engine.options.serverId,
    server_name: found.serverName,
    now: dated(state, state.now),
    account: found.account,
    account_known: found.accountKnown,
    subject: found.subject,
    links: yield* gather(found.links, (link) => ({
      remote_id: link.remoteId,
      url: link.url,
      state: link.state,
      since: link.since,
      last_error: omit(link.lastError),
      link_id: link.linkId,
      role: link.role,
      remote_server: omit(link.remoteServer),
      remote_account: omit(link.remoteAccount),
      out: verdictJson(link.out),
      in: verdictJson(link.in),
    })),
    members: found.members.map((member) => ({
      name: member.name,
      server_id: member.serverId,
      link_id: member.linkId,
      out: verdictJson(member.out),
      in: verdictJson(member.in),
    })),
    gateways: omit(
      found.gateways.map((one) => ({
        name: one.name,
        out: verdictJson(one.out),
        in: verdictJson(one.in),
      })),
    ),
    notes: omit(found.notes),
  };
}

function* members(state: ExplainState, account: Account, subject: Latin1): Task<ExplainedMember[]> {
  const { options, cluster } = state.engine;
  const { route } = options;
  if (route === null) return [];
  const explained: ExplainedMember[] = [];
  for (const member of cluster.members) {
    const found = yield* explainMember(account, subject, member, route);
    explained.push({
      name: member.name,
      serverId: member.id,
      linkId: found.link?.id ?? null,
      out: verdict(state, found.out),
      in: verdict(state, found.in),
    });
    yield;
  }
  return explained;
}

function* gateways(
  state: MonitorState,
  account: Account,
  subject: Latin1,
): Task<ExplainedGateway[]> {
  const explained: ExplainedGateway[] = [];
  for (const { name, lastError } of state.gateways) {
    const remote = { cluster: name, down: lastError };
    const found = yield* explainGateway(account, subject, state.engine.cluster.gateways, remote);
    explained.push({ name, out: verdict(state, found.out), in: verdict(state, found.in) });
  }
  return explained;
}

function verdictJson(verdict: ExplainedVerdict): JsonObject {
  return {
    crosses: verdict.crosses,
    reasons: omit(
      verdict.reasons.map(({ rule, entry, list, text, where }) => ({
        rule,
        list: list ?? undefined,
        entry: omit(entry),
        text,
        where: omit(where),
      })),
    ),
    note: omit(verdict.note),
  };
}

function linkEntry(
  state: ExplainState,
  link: Link,
  verdicts: { readonly out: Verdict; readonly in: Verdict },
  subject: Latin1,
): ExplainedLink {
  const { leaf } = link;
  const shaping = link.paced?.shaper?.options;
  const notes = [verdicts.out.note, shaping === undefined ? "" : shapingNote(shaping, subject)];
  return {
    remoteId: null,
    url: `${link.host}:${link.port}`,
    state: link.isRegistered ? "up" : "handshake",
    since: dated(state, link.opened),
    lastError: leaf?.lastError ?? "",
    linkId: link.id,
    role: leaf?.isSpoke === true ? "spoke" : "hub",
    remoteServer: leaf?.remoteName ?? "",
    remoteAccount: leaf?.remoteAccount ?? "",
    out: verdict(state, { ...verdicts.out, note: notes.filter((one) => one !== "").join("; ") }),
    in: verdict(state, verdicts.in),
  };
}

type RemoteFacts = Pick<ExplainedLink, "remoteId" | "url" | "state" | "since" | "lastError">;

function remoteFacts(state: ExplainState, remote: RemoteView): RemoteFacts {
  return {
    remoteId: remote.id,
    url: `${remote.currentUrl.scheme}://${remoteAddress(remote)}`,
    state: remote.state,
    since: dated(state, remote.since),
    lastError: remote.lastError,
  };
}

/** Explains a remote whose link is down, including the rules that would block it once it is up. */
function downEntry(
  state: ExplainState,
  remote: RemoteView,
  subject: Latin1,
  sent: Latin1,
): ExplainedLink {
  const verdictOf = (direction: "out" | "in"): ExplainedVerdict => {
    const rule = remoteRule(
      { ...remote.rules, id: String(remote.id) },
      direction,
      direction === "out" ? sent : subject,
    );
    const error = outageError(remote);
    const why = error && `: ${error}`;
    const text = `the link is not up (${remote.state})${why}`;
    const down: Reason = {
      rule: "link-state",
      entry: "",
      list: null,
      source: { kind: "remote", id: String(remote.id) },
      text,
    };
    return verdict(state, {
      crosses: false,
      reasons: rule === null ? [down] : [down, rule],
      note: direction === "out" ? shapingNote(remote.rules, subject) : "",
    });
  };
  return {
    ...remoteFacts(state, remote),
    linkId: null,
    role: remote.rules.hub ? "hub" : "spoke",
    remoteServer: "",
    remoteAccount: "",
    out: verdictOf("out"),
    in: verdictOf("in"),
  };
}

function verdict(state: ExplainState, { crosses, reasons, note }: Verdict): ExplainedVerdict {
  return {
    crosses,
    reasons: reasons.map((reason) => ({
      rule: reason.rule,
      entry: reason.entry,
      list: reason.list,
      text: reason.text,
      where: state.place(reason),
    })),
    note,
  };
}

/** A NATS subject may contain a slash, so the verdict stays that of the literal subject. */
export function topicNotes(state: Pick<ExplainState, "subjectMeantBy">, subject: Latin1): string[] {
  const meant = state.subjectMeantBy?.(subject) ?? null;
  if (meant === null) return [];
  const [topic, converted] = [subject, meant].map((text) => quoteText(latin1ToUtf8(text)));
  return [`if you mean the MQTT topic ${topic}, check its subject ${converted} instead`];
}

function notes(
  account: Account | undefined,
  subject: Latin1,
  links: readonly ExplainedLink[],
): string[] {
  const found: string[] = [];
  const mapping = account?.mappings?.sources.find((source) => isSubset(subject, source));
  if (mapping !== undefined) {
    found.push(
      `the account's mapping of ${quoteText(latin1ToUtf8(mapping))} may rewrite the subject first`,
    );
  }
  if (links.some((link) => link.remoteId === null)) {
    found.push(
      "a hub cannot see a leaf node's deny_exports and allow_exports; run explain on the leaf node too",
    );
  }
  return found;
}
