/** What a server learns about the MQTT brokers and stores behind a leaf link from its interest. */
import { type Latin1, type Link, utf8ToLatin1 } from "../../core/index.ts";
import { SESSIONS } from "../store/store.ts";

/**
 * The interest by which a server says that it has announced the filters of all its MQTT sessions.
 * Its store would discard any other copy of a QoS 1 or 2 message.
 */
export const filteredSubjectOf = (serverId: string): Latin1 =>
  `$MQTT.filtered.${serverId}` as Latin1;

/** Whether the server or cluster at the other end has a store, which is named after its domain. */
export function hasOwnStore({ leaf, subs }: Link): boolean {
  const scope = leaf?.remoteDomain ? `${leaf.remoteDomain}.` : "";
  return subs?.has(utf8ToLatin1(`${SESSIONS.prefix}${scope}>`)) === true;
}

/** The subjects of one kind that each link announces now. */
export class AnnouncedSubjects {
  readonly #kind: RegExp;
  readonly #byLink = new WeakMap<Link, Set<string>>();

  constructor(kind: RegExp) {
    this.#kind = kind;
  }

  isBehind(link: Link): boolean {
    return (this.#byLink.get(link)?.size ?? 0) > 0;
  }

  /** A leaf link has announced or withdrawn interest in `subject`. */
  peerChanged(link: Link, subject: string): void {
    if (!this.#kind.test(subject)) return;
    const subjects = this.#byLink.getOrInsertComputed(link, () => new Set());
    if (link.subs?.has(subject) === true) subjects.add(subject);
    else subjects.delete(subject);
  }
}
