/** Finds the owner of a message: the token of its subject at the `*` of a pattern in `options.owners`. */
import { isText, type Latin1, textsCollide, utf8ToLatin1 } from "../../../core/index.ts";
import type { MessageView } from "../../store/index.ts";
import type { StreamContext } from "../context.ts";

/** No owner has a name with a slash, so a program can keep shared records beside the owners' messages. */
const NAME = /^[^*>/]+$/;

interface Pattern {
  /** The text before and after the `*`. */
  readonly head: Latin1;
  readonly tail: Latin1;
}

/** The patterns that may match a stream's messages. A mirror must stay a plain copy. */
export function ownerPatterns({ config, options }: StreamContext): readonly string[] {
  if (config.mirror) return [];
  if (config.sources.length > 0 || config.subject_transform) return options.owners;
  return options.owners.filter((one) => config.subjects.some((own) => textsCollide(own, one)));
}

export class OwnerNames {
  readonly #patterns: readonly Pattern[];
  /** Messages arrive in runs of one owner. Its subjects start with `#prefix`. */
  #name: Latin1 = "";
  #prefix: Latin1 = "";

  /** Each pattern has literal tokens and then `*` or `*.>`, and overlaps no other. */
  constructor(patterns: readonly string[]) {
    this.#patterns = patterns.map((pattern) => {
      const [head = "", tail = ""] = pattern.split("*");
      return { head: utf8ToLatin1(head), tail: utf8ToLatin1(tail) };
    });
  }

  /** HOT PATH. Returns "" if the message has no owner. */
  of(view: MessageView): Latin1 {
    const { subjectBytes, subjectStart, subjectEnd } = view;
    const end = subjectStart + this.#prefix.length;
    const isSame =
      end > subjectStart &&
      end < subjectEnd &&
      isText(this.#prefix, subjectBytes, subjectStart, end);
    return isSame ? this.#name : this.ofSubject(view.subject());
  }

  ofSubject(subject: Latin1): Latin1 {
    for (const { head, tail } of this.#patterns) {
      const dot = subject.indexOf(".", head.length);
      if (!subject.startsWith(head) || dot < 0 !== (tail === "")) continue;
      const name = subject.slice(head.length, dot < 0 ? undefined : dot) as Latin1;
      if (!NAME.test(name)) continue;
      this.#prefix = subject.slice(0, dot + 1) as Latin1;
      return (this.#name = name);
    }
    return "";
  }

  /** The patterns that match one owner's messages. */
  patternsOf(name: Latin1): Latin1[] {
    return this.#patterns.map(({ head, tail }) => `${head}${name}${tail}` as Latin1);
  }

  /** The number of tokens of an owner's subject up to the end of the name. */
  depthOf(subject: string): number {
    return this.#patterns.find(({ head }) => subject.startsWith(head))?.head.split(".").length ?? 0;
  }
}
