/**
 * What a site's hub may want: all that it has subscribed to on its newest link that became ready.
 * Withdrawn interest counts too, because a hub that shuts down stops its streams before its links.
 * A hub that was never reached may want anything.
 */
import { isValidInterest, type Latin1, type Link, type Message } from "../../core/index.ts";
import { subjectOf, Sublist } from "../../core/index.ts";
import type { Log } from "../../storage/index.ts";

const NOTE = "hub.interest";
/** Each segment of the log repeats the notes. A hub with more interest may want anything. */
const MAX_NOTE_BYTES = 16 * 1024;
const MAX_SUBJECTS = 16_384;

export class HubInterest {
  readonly #log: Log;
  #ofLink = new Set<string>();
  #isChanged = false;
  #index: Sublist<true>;

  constructor(log: Log) {
    this.#log = log;
    this.#index = indexOf((log.getNote(NOTE) ?? ">").split(" "));
  }

  linkUp(link: Link): void {
    this.#ofLink = new Set(["$"]);
    this.#isChanged = true;
    for (const { subject } of link.subs?.values() ?? []) this.subscribed(subject);
  }

  subscribed(subject: Latin1): void {
    // Inboxes come and go all the time.
    if (subject.startsWith("_") || this.#ofLink.has(subject) || this.#ofLink.has(">")) return;
    const added = (this.#ofLink.size < MAX_SUBJECTS ? subject : ">") as Latin1;
    this.#ofLink.add(added);
    if (isValidInterest(added)) this.#index.insert(added, true);
    this.#isChanged = true;
  }

  /** Call it while the link is ready. */
  save(): void {
    if (!this.#isChanged) return;
    this.#isChanged = false;
    this.#index = indexOf(this.#ofLink);
    const text = [...this.#ofLink].filter((one) => !one.startsWith("$LDS.")).join(" ");
    this.#log.setNote(NOTE, text.length > MAX_NOTE_BYTES ? ">" : text);
  }

  mayWant(m: Message): boolean {
    const subject = subjectOf(m);
    return subject.startsWith("_") || this.#index.match(subject, []).length > 0;
  }
}

function indexOf(subjects: Iterable<string>): Sublist<true> {
  const index = new Sublist<true>();
  for (const one of subjects as Iterable<Latin1>) if (isValidInterest(one)) index.insert(one, true);
  return index;
}
