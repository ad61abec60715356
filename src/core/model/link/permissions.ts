/**
 * Compiles the permissions of a user or leaf link into tries. The rules are nats-server's, also
 * for queue groups. An entry applies to a wildcard subscription only if it covers all of it.
 *
 * The match cache stores each filter's result per subject, under the filter's `key`. A filter must
 * therefore never change: new permissions create new filters.
 */
import { type Latin1, trimBlanks, utf8ToLatin1 } from "../../bytes/ascii.ts";
import type { Permissions, SubjectRules } from "../../contract/contract.ts";
import { permittedAs } from "../../subject/gateway-reply.ts";
import { originalsOf } from "../../subject/mqtt-subjects.ts";
import { nodeBytes, Sublist } from "../../subject/sublist.ts";
import { isSubset } from "../../subject/subject.ts";
import { heapBytes } from "../heap-bytes.ts";
import { LongTextMap } from "../../subject/long-text-map.ts";

/** One parsed entry of an allow or deny list. */
interface Rule {
  readonly subject: Latin1;
  /** "" for a plain entry. */
  readonly queue: Latin1;
}

/** Makes a queue name valid for a trie, which allows no empty tokens and nothing after `>`. */
function asSubject(queue: Latin1, isPattern: boolean): Latin1 {
  const tokens = queue.split(".").map((token) => token || " ");
  const end = isPattern ? tokens.indexOf(">") + 1 : 0;
  return tokens.slice(0, end || tokens.length).join(".") as Latin1;
}

/** All deny entries for one queue group, or one pattern of groups. */
interface DeniedQueue {
  readonly queue: Latin1;
  readonly subjects: Set<Latin1>;
}

function byQueue(rules: readonly Rule[]): Sublist<DeniedQueue> | null {
  if (rules.length === 0) return null;
  const named = new Map<Latin1, Set<Latin1>>();
  for (const { queue, subject } of rules)
    named.set(queue, (named.get(queue) ?? new Set<Latin1>()).add(subject));
  const list = new Sublist<DeniedQueue>();
  for (const [queue, subjects] of named) list.insert(asSubject(queue, true), { queue, subjects });
  return list;
}

/** The deny entries that match one subject. */
class Denial {
  /** Whether the subject is denied regardless of the queue group. */
  readonly isDenied: boolean;
  readonly #rules: readonly Rule[];
  #subjects: ReadonlySet<Latin1> | null = null;
  #known: Map<DeniedQueue, boolean> | null = null;

  constructor(rules: readonly Rule[]) {
    this.isDenied = rules.some(isPlain);
    this.#rules = this.isDenied ? [] : rules;
  }

  covers(queue: Latin1, queues: Sublist<DeniedQueue> | null): boolean {
    if (queues === null || queue === "" || this.#rules.length === 0) return this.isDenied;
    return queues
      .match(asSubject(queue, false), [])
      .some((one) => this.#meets(one) && queueMatches(one.queue, queue));
  }

  #meets(one: DeniedQueue): boolean {
    const known = (this.#known ??= new Map<DeniedQueue, boolean>());
    if (!known.has(one)) {
      const ours = (this.#subjects ??= new Set(this.#rules.map(({ subject }) => subject)));
      known.set(one, !ours.isDisjointFrom(one.subjects));
    }
    return known.get(one) === true;
  }
}

/** A filter's result for one subject. */
interface Judged {
  readonly subject: Latin1;
  readonly denial: Denial;
  /** Null until it is needed, because a delivery is checked against the deny list alone. */
  isAllowed: boolean | null;
}

/** The lookup tries for one direction's rules. */
class Tries {
  readonly allow: Sublist<Rule> | null;
  /** One entry for each subject, a plain one if there is one. */
  readonly deny: Sublist<Rule> | null;
  /** The entries for queue groups, by their group. */
  readonly deniedQueues: Sublist<DeniedQueue> | null;
  /** The plain allow entries. Entries for queue groups do not apply to leaf links. */
  readonly #allowed: readonly Rule[];
  #announceable: Sublist<Rule> | null = null;

  constructor(rules: SubjectRules) {
    // An empty allow list restricts nothing, as in nats-server.
    const allowed = (rules.allow ?? []).map(parseRule);
    const denied = rules.deny.map(parseRule);
    this.allow = compile(allowed);
    const bySubject = new Map<Latin1, Rule>();
    for (const rule of denied) {
      if (isPlain(rule) || !bySubject.has(rule.subject)) bySubject.set(rule.subject, rule);
    }
    this.deniedQueues = byQueue(denied.filter((rule) => !isPlain(rule)));
    this.deny = compile([...bySubject.values()]);
    this.#allowed = allowed.filter(isPlain);
  }

  /** The allow entries as patterns, for overlap tests. Built when interest is first announced. */
  get announceable(): Sublist<Rule> | null {
    return (this.#announceable ??= compile(
      this.#allowed.map((rule) => ({ ...rule, subject: asPattern(rule.subject) })),
    ));
  }
}

/** The allow and deny lists for one direction: publish or subscribe. */
export class SubjectFilter {
  /** The original rules, for display. */
  readonly rules: SubjectRules;
  /** Identifies the filter in caches, without keeping its tries alive. */
  readonly key: object = {};
  /**
   * The estimated size once compiled. Compilation is lazy, so oversized rules can be refused first.
   */
  readonly bytes: number;
  #made: Tries | null = null;
  readonly #nothing: boolean;
  /** A second filter that must allow as well. */
  readonly #also: SubjectFilter | null;
  /** The last result, since one message is checked once per receiver and queue group. */
  #last: Judged | null = null;
  /** The result before that, since a JetStream delivery is checked under two subjects. */
  #before: Judged | null = null;

  /** `nothing` denies every subject, as `allow_responses` without an allow list does. */
  constructor(rules: SubjectRules, nothing = false, also: SubjectFilter | null = null) {
    this.rules = rules;
    this.#nothing = nothing;
    this.#also = also;
    // The original strings are retained too, and may be larger than the parsed rules.
    let bytes = heapBytes(rules);
    for (const rule of (rules.allow ?? []).map(parseRule))
      bytes += ruleBytes(rule) + nodeBytes(asPattern(rule.subject));
    for (const entry of rules.deny) bytes += ruleBytes(parseRule(entry));
    this.bytes = bytes;
  }

  get #tries(): Tries {
    return (this.#made ??= new Tries(this.rules));
  }

  get hasAllow(): boolean {
    return (this.rules.allow?.length ?? 0) > 0 || this.#also?.hasAllow === true;
  }

  get hasDeny(): boolean {
    return this.rules.deny.length > 0 || this.#also?.hasDeny === true;
  }

  /**
   * Whether a literal subject may be published or cross a leaf link. Entries for queue groups allow
   * nothing here. A gateway reply prefix grants no rights, but may itself be denied.
   */
  allows(full: Latin1): boolean {
    const judged = this.#judge(full);
    return (judged.isAllowed ??=
      !this.#nothing &&
      !judged.denial.isDenied &&
      this.#tries.allow?.match(permittedAs(full), []).some(isPlain) !== false &&
      this.#also?.allows(full) !== false);
  }

  /**
   * Whether a subscription to `subject`, with queue group `queue` ("" = plain), is permitted. An
   * allow entry must cover all of it, so that deliveries need a check only against the deny list.
   */
  allowsSubscription(subject: Latin1, queue: Latin1): boolean {
    const { allow, deny, deniedQueues } = this.#tries;
    if (allow !== null && !queueAllowed(covering(allow, subject), queue)) return false;
    return deny === null || !new Denial(covering(deny, subject)).covers(queue, deniedQueues);
  }

  /**
   * Whether a cluster's `import` or `export` lets interest cross a route. The entry `a.*` admits
   * `a.>`, so each message must be checked too.
   */
  allowsOnRoute(subject: Latin1): boolean {
    const isAllowed = this.#tries.allow?.match(subject, []).some(isPlain) !== false;
    return isAllowed && !this.coversDenied(subject);
  }

  /** Whether a delivery on `subject` for `queue` ("" = plain) is held back by a deny list. */
  denies(full: Latin1, queue: Latin1): boolean {
    const { deny, deniedQueues } = this.#tries;
    if (deny !== null && this.#judge(full).denial.covers(queue, deniedQueues)) return true;
    return this.#also !== null && this.#also.denies(full, queue);
  }

  #judge(full: Latin1): Judged {
    if (this.#last?.subject === full) return this.#last;
    if (this.#before?.subject === full) return this.#before;
    if (full.length > MAX_KEPT) {
      const all = judgementsOf(full);
      const judged = all.get(this) ?? this.#judgeAnew(full);
      all.set(this, judged);
      return judged;
    }
    this.#before = this.#last;
    return (this.#last = this.#judgeAnew(full));
  }

  #judgeAnew(full: Latin1): Judged {
    const subject = permittedAs(full);
    const { deny } = this.#tries;
    const denying = deny?.match(subject, []) ?? [];
    if (subject !== full) deny?.match(full, denying);
    for (const original of originalsOf(subject)) deny?.match(original, denying);
    return { subject: full, denial: new Denial(denying), isAllowed: null };
  }

  /**
   * Whether interest may be announced over a leaf link. It must overlap an allow entry, and no deny
   * entry may cover all of it. Messages for a partly allowed wildcard are filtered one by one.
   */
  allowsAnnouncement(subject: Latin1): boolean {
    if (this.#also !== null && !this.#also.allowsAnnouncement(subject)) return false;
    if (this.coversDenied(subject)) return false;
    if (this.#nothing) return false;
    const tries = this.#tries;
    return tries.allow === null || tries.announceable?.collides(asPattern(subject)) === true;
  }

  /** Whether one deny entry covers everything that `subject` stands for. */
  coversDenied(subject: Latin1): boolean {
    const { deny } = this.#tries;
    return deny !== null && covering(deny, subject).some(isPlain);
  }
}

/** The entries that match every subject that `pattern` matches. */
function covering(list: Sublist<Rule>, pattern: Latin1): readonly Rule[] {
  const rules = list.match(pattern, []);
  // The trie treats `>` as an ordinary token that `*` matches.
  return pattern.endsWith(">") ? rules.filter((rule) => isSubset(pattern, rule.subject)) : rules;
}

/** The longest subject that a filter caches. Filters are numerous and outlive their links. */
const MAX_KEPT = 256;
/** The results of all filters for the last two subjects longer than `MAX_KEPT`. */
const longSubjects: { readonly subject: Latin1; readonly by: WeakMap<SubjectFilter, Judged> }[] =
  [];

function judgementsOf(subject: Latin1): WeakMap<SubjectFilter, Judged> {
  const known = longSubjects.find((one) => one.subject === subject);
  if (known !== undefined) return known.by;
  const by = new WeakMap<SubjectFilter, Judged>();
  if (longSubjects.unshift({ subject, by }) > 2) longSubjects.pop();
  return by;
}

const RULE_BYTES = 150;

function ruleBytes({ subject, queue }: Rule): number {
  return (
    RULE_BYTES +
    3 * (subject.length + queue.length) +
    nodeBytes(subject) +
    (queue === "" ? 0 : 3 * RULE_BYTES + nodeBytes(queue))
  );
}

/** Prefixes a wildcard, so that the sublist stores even a literal subject token by token. */
function asPattern(subject: Latin1): Latin1 {
  return `*.${subject}` as Latin1;
}

function isPlain(rule: Rule): boolean {
  return rule.queue === "";
}

function compile(rules: readonly Rule[]): Sublist<Rule> | null {
  if (rules.length === 0) return null;
  const list = new Sublist<Rule>();
  for (const rule of rules) list.insert(rule.subject, rule);
  return list;
}

/**
 * Parses `subject` or `subject queue`. Only protocol whitespace separates them, because subjects
 * may contain other kinds.
 */
export function parseRule(entry: string): Rule {
  const [subject = "", queue = ""] = trimBlanks(utf8ToLatin1(entry)).split(/[ \t\n\r\f]+/);
  return { subject: subject as Latin1, queue: queue as Latin1 };
}

/** A queue entry's pattern may hold wildcards by token, as `v1.*`. */
function queueMatches(pattern: Latin1, queue: Latin1): boolean {
  return pattern === queue || isSubset(queue, pattern);
}

function queueAllowed(matching: readonly Rule[], queue: Latin1): boolean {
  if (queue === "") return matching.some((rule) => rule.queue === "");
  const named = matching.filter((rule) => rule.queue !== "");
  if (named.length > 0) return named.some((rule) => queueMatches(rule.queue, queue));
  return matching.length > 0;
}

/** Both directions of a client's permissions. */
export class LinkPermissions {
  readonly source: Permissions;
  readonly publish: SubjectFilter;
  readonly subscribe: SubjectFilter;
  /** `source` serialised, as the key for finding equal permissions. */
  readonly #text: string;
  readonly #held: LongTextMap<LinkPermissions>;
  #accounts = 0;

  constructor(source: Permissions, text: string, held: LongTextMap<LinkPermissions>) {
    this.source = source;
    this.#text = text;
    this.#held = held;
    const lists = source.publish.allow;
    this.publish = new SubjectFilter(source.publish, source.responses !== null && lists === null);
    this.subscribe = new SubjectFilter(source.subscribe);
  }

  get bytes(): number {
    return this.publish.bytes + this.subscribe.bytes + 2 * this.#text.length;
  }

  /** Records that an account starts (1) or stops (-1) being charged for these permissions. */
  charged(more: 1 | -1): void {
    this.#accounts += more;
    if (this.#accounts > 0) this.#held.set(this.#text, this);
    else if (this.#held.get(this.#text) === this) this.#held.delete(this.#text);
  }
}

/** Serialises permissions. JSON is avoided because its escapes can make text six times as long. */
function textOf({ publish, subscribe, responses }: Permissions): string {
  const lists = [publish.allow, publish.deny, subscribe.allow, subscribe.deny];
  const lengths = lists.map((list) => list?.map(({ length }) => length));
  return [JSON.stringify([responses, lengths]), ...lists.map((list) => list?.join(""))].join("");
}

const MAX_CACHED_USERS = 4096;
const MAX_CACHED_BYTES = 4 * 1024 * 1024;

/**
 * Shares compiled permissions among all connections that have equal ones. The match cache then
 * stores their results once, however often a user reconnects.
 */
export class PermissionsCache {
  readonly #known = new WeakMap<Permissions, LinkPermissions>();
  /** Keyed by content, because a JWT creates a new permissions object at each login. */
  readonly #byText = new LongTextMap<LinkPermissions>();
  #bytes = 0;
  /** The permissions that accounts are charged for. These are never evicted. */
  readonly #held = new LongTextMap<LinkPermissions>();

  of(source: Permissions): LinkPermissions {
    const known = this.#known.get(source);
    if (known !== undefined) return known;
    const text = textOf(source);
    let made = this.#held.get(text) ?? this.#byText.get(text);
    if (made === undefined)
      this.#keep(text, (made = new LinkPermissions(source, text, this.#held)));
    this.#known.set(source, made);
    return made;
  }

  #keep(text: string, made: LinkPermissions): void {
    if (made.bytes > MAX_CACHED_BYTES) return;
    if (this.#byText.size >= MAX_CACHED_USERS || this.#bytes > MAX_CACHED_BYTES) {
      this.#byText.clear();
      this.#bytes = 0;
    }
    this.#byText.set(text, made);
    this.#bytes += made.bytes;
  }
}
