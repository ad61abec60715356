/**
 * Compiled permissions of a user or a leaf link: allow and deny lists as tries, with nats-server's rules for
 * queue groups and for "the entry is matched as if the subscription's subject were a literal".
 *
 * `SubjectFilter` objects are known by their `key` in the match cache, which remembers a filter's answer for
 * each subject; a change of permissions therefore makes new filters and never alters old ones.
 */
import { type Latin1, trimBlanks, utf8ToLatin1 } from "../bytes/ascii.ts";
import type { Permissions, SubjectRules } from "../contract/contract.ts";
import { permittedAs } from "../subject/gateway.ts";
import { nodeBytes, Sublist } from "../subject/sublist.ts";
import { isSubset } from "../subject/subject.ts";
import { LongTextMap } from "../subject/long-text-map.ts";

/** One entry of a list, in the core's form. */
interface Rule {
  readonly subject: Latin1;
  /** "" for a plain entry. */
  readonly queue: Latin1;
}

/** A queue group's name may have empty tokens, and go on behind `>`. A trie takes neither. */
function asSubject(queue: Latin1, isPattern: boolean): Latin1 {
  const tokens = queue.split(".").map((token) => token || " ");
  const end = isPattern ? tokens.indexOf(">") + 1 : 0;
  return tokens.slice(0, end || tokens.length).join(".") as Latin1;
}

/** What the deny entries say that match one subject. */
interface Denial {
  readonly isDenied: boolean;
  /** Their subjects, if all of them are for queue groups alone. */
  readonly subjects: ReadonlySet<Latin1> | null;
}

function denialOf(rules: readonly Rule[]): Denial {
  const isDenied = rules.some(isPlain);
  const isDecided = isDenied || rules.length === 0;
  return { isDenied, subjects: isDecided ? null : new Set(rules.map(({ subject }) => subject)) };
}

/** All that one filter says of one subject. */
interface Judged {
  readonly subject: Latin1;
  readonly isAllowed: boolean;
  readonly denial: Denial;
}

/** One direction's rules. */
export class SubjectFilter {
  /** As they were given, to be shown. */
  readonly rules: SubjectRules;
  /** Stands for it where its answers are kept, which must not keep its tries. */
  readonly key: object = {};
  /** What it takes in memory. */
  readonly bytes: number;
  readonly #allow: Sublist<Rule> | null;
  /** One entry for each subject, a plain one if there is one. */
  readonly #deny: Sublist<Rule> | null;
  /** The entries for queue groups, by their group. */
  #deniedQueues: Sublist<Rule> | null = null;
  /** Those for queue groups alone say nothing about a link. */
  readonly #allowed: readonly Rule[];
  /** The same, each as a pattern; made when the first link is told of interest. */
  #announceable: Sublist<Rule> | null = null;
  readonly #nothing: boolean;
  /** A second filter that must allow as well. */
  readonly #also: SubjectFilter | null;
  /** One message asks once for each of its receivers and queue groups. */
  #last: Judged | null = null;

  /** `nothing`: no subject passes at all (allow_responses without a list of its own). */
  constructor(rules: SubjectRules, nothing = false, also: SubjectFilter | null = null) {
    this.rules = rules;
    this.#nothing = nothing;
    this.#also = also;
    // An empty allow list restricts nothing, as in nats-server.
    const allowed = (rules.allow ?? []).map(parseRule);
    const denied = rules.deny.map(parseRule);
    this.bytes =
      [...allowed, ...denied].reduce((sum, rule) => sum + ruleBytes(rule), 0) +
      allowed.reduce((sum, { subject }) => sum + nodeBytes(asPattern(subject)), 0);
    this.#allow = compile(allowed);
    const bySubject = new Map<Latin1, Rule>();
    for (const rule of denied) {
      if (isPlain(rule) || !bySubject.has(rule.subject)) bySubject.set(rule.subject, rule);
      if (!isPlain(rule))
        (this.#deniedQueues ??= new Sublist()).insert(asSubject(rule.queue, true), rule);
    }
    this.#deny = compile([...bySubject.values()]);
    this.#allowed = allowed.filter(isPlain);
  }

  get hasDeny(): boolean {
    return this.#deny !== null || this.#also?.hasDeny === true;
  }

  /**
   * Whether a literal subject passes (publishing, or delivery over a leaf link). An entry for queue groups alone speaks
   * of subscriptions, and lets no message over a link. A gateway's prefix gives no rights, and may be denied by name.
   */
  allows(full: Latin1): boolean {
    return this.#judge(full).isAllowed;
  }

  /** Whether a subscription to `subject`, with queue group `queue` ("" = plain), is permitted. */
  allowsSubscription(subject: Latin1, queue: Latin1): boolean {
    if (this.#allow !== null && !queueAllowed(this.#allow.match(subject, []), queue)) return false;
    if (this.#deny === null) return true;
    return !this.#covers(denialOf(this.#deny.match(subject, [])), queue);
  }

  /** Whether a delivery on `subject` for `queue` ("" = plain) is held back by the deny list. */
  denies(full: Latin1, queue: Latin1): boolean {
    return this.#deny !== null && this.#covers(this.#judge(full).denial, queue);
  }

  #covers({ isDenied, subjects }: Denial, queue: Latin1): boolean {
    if (subjects === null || queue === "") return isDenied;
    const rules = this.#deniedQueues?.match(asSubject(queue, false), []) ?? [];
    return rules.some((rule) => subjects.has(rule.subject) && queueMatches(rule.queue, queue));
  }

  #judge(full: Latin1): Judged {
    if (this.#last?.subject === full) return this.#last;
    const subject = permittedAs(full);
    const denying = this.#deny?.match(subject, []) ?? [];
    const denial = denialOf(
      subject === full ? denying : denying.concat(this.#deny?.match(full, []) ?? []),
    );
    const isAllowed =
      !this.#nothing &&
      !denial.isDenied &&
      this.#allow?.match(subject, []).some(isPlain) !== false &&
      this.#also?.allows(subject) !== false;
    return (this.#last = { subject: full, isAllowed, denial });
  }

  /**
   * Whether interest may be announced over a leaf link: covered by an allow entry, or a wildcard that has subjects in
   * common with one (the messages are filtered one by one then); a deny counts only if it covers the whole subject.
   */
  allowsAnnouncement(subject: Latin1): boolean {
    if (this.#also !== null && !this.#also.allowsAnnouncement(subject)) return false;
    if (this.coversDenied(subject)) return false;
    if (this.#nothing) return false;
    if (this.#allow === null) return true;
    this.#announceable ??= compile(
      this.#allowed.map((rule) => ({ ...rule, subject: asPattern(rule.subject) })),
    );
    return this.#announceable?.collides(asPattern(subject)) === true;
  }

  /** Whether one deny entry covers everything that `subject` stands for. */
  coversDenied(subject: Latin1): boolean {
    // The trie takes a `>` for a token like any other, which `*` does not cover.
    const covers = (rule: Rule): boolean => isPlain(rule) && isSubset(subject, rule.subject);
    return this.#deny?.match(subject, []).some(covers) === true;
  }
}

const RULE_BYTES = 150;

function ruleBytes({ subject, queue }: Rule): number {
  return (
    RULE_BYTES +
    3 * (subject.length + queue.length) +
    nodeBytes(subject) +
    (queue === "" ? 0 : RULE_BYTES + nodeBytes(queue))
  );
}

/** With a wildcard in front a literal subject, too, is kept token by token. */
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

/** `subject` or `subject queue`; only what ends a word on the wire does so here, as subjects may hold other white space. */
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

  constructor(source: Permissions) {
    this.source = source;
    const lists = source.publish.allow;
    this.publish = new SubjectFilter(source.publish, source.responses !== null && lists === null);
    this.subscribe = new SubjectFilter(source.subscribe);
  }

  get bytes(): number {
    return this.publish.bytes + this.subscribe.bytes;
  }
}

const USERS_KEPT = 4096;
const BYTES_KEPT = 4 * 1024 * 1024;

/**
 * The filters of users, which all connections with the same permissions share: what the match cache keeps of their
 * answers is then kept once, however often a user comes and goes.
 */
export class PermissionsOfUsers {
  readonly #known = new WeakMap<Permissions, LinkPermissions>();
  /** By content, since a token makes new permissions at each login. */
  readonly #byText = new LongTextMap<LinkPermissions>();
  #bytes = 0;

  of(source: Permissions): LinkPermissions {
    const known = this.#known.get(source);
    if (known !== undefined) return known;
    const text = JSON.stringify(source);
    let made = this.#byText.get(text);
    if (made === undefined) {
      if (this.#byText.size >= USERS_KEPT || this.#bytes > BYTES_KEPT) {
        this.#byText.clear();
        this.#bytes = 0;
      }
      this.#byText.set(text, (made = new LinkPermissions(source)));
      this.#bytes += made.bytes;
    }
    this.#known.set(source, made);
    return made;
  }
}
