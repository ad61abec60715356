/** Follows a local subject through a device's mappings, spool and export lists, by its options alone. */
import type { LeafRemoteOptions, Options } from "../../config/index.ts";
import {
  compileTransform,
  isTextSubset,
  latin1ToUtf8,
  type MappingDefinition,
  type SubjectTransform,
  utf8ToLatin1,
  withName,
} from "../../core/index.ts";
import { Selection } from "../../runtime/spool/selection.ts";
import { wantedSpools } from "../../runtime/spool/wanted.ts";
import { Prefix } from "../../spool/index.ts";

/** A subject is recent if it was published this close to the device's latest reading. */
export const RECENT_TIME = 86_400_000;

/** One way in which a message leaves the device, if the hub takes it. */
export interface ReadingPath {
  /** The subject after the mappings, to which the publisher's permissions apply. */
  readonly mapped: string;
  readonly atHub: string;
  readonly isSpooled: boolean;
}

export class ReadingPaths {
  readonly #remote: LeafRemoteOptions;
  readonly #mappings: readonly MappingDefinition[];
  readonly #selection: Selection | undefined;
  readonly #prefix: Prefix;

  constructor({ options, remote }: { options: Options; remote: LeafRemoteOptions }, name: string) {
    const [spool] = remote.spool === null ? [] : wantedSpools(options, [remote]);
    const account = options.accounts?.find((one) => one.name === remote.account);
    this.#remote = remote;
    this.#mappings = account?.mappings ?? options.mappings;
    this.#selection = spool && new Selection(spool, name);
    this.#prefix = new Prefix(withName(remote.spool?.prefix ?? "", name) ?? "");
  }

  /** A weighted mapping gives several paths. */
  of(subject: string, hasReply = false): ReadingPath[] {
    const { spool } = this.#remote;
    const maySpool = !hasReply || spool?.requests === true || spool?.acknowledge === true;
    return this.mapped(subject).flatMap((mapped) => {
      const local = utf8ToLatin1(mapped);
      const isSpooled = maySpool && this.#selection?.covers(local) === true;
      const atHub = isSpooled ? latin1ToUtf8(this.#prefix.atHub(local)) : mapped;
      return this.#exports(atHub) ? { mapped, atHub, isSpooled } : [];
    });
  }

  mapped(subject: string): string[] {
    const mapping = this.#mappings.find((one) => isTextSubset(subject, one.subject));
    if (mapping === undefined) return [subject];
    const used = mapping.destinations.filter(({ cluster }) => cluster === "");
    const total = used.reduce((sum, { weight }) => sum + weight, 0);
    // The remaining percentage keeps its subject, unless the source is itself a destination.
    const keepsRest = total < 100 && used.every((one) => one.subject !== mapping.subject);
    const text = utf8ToLatin1(subject);
    return used
      .filter(({ weight }) => weight > 0)
      .map((one) => transformOf(mapping, one)?.apply(text, () => 0, Infinity) ?? text)
      .map((one) => latin1ToUtf8(one))
      .concat(keepsRest ? subject : []);
  }

  /** The local subjects that reach the hub under this subject, the likeliest first. */
  sourcesOf(atHub: string): string[] {
    const text = utf8ToLatin1(atHub);
    return [...this.#prefix.sourcesOf(text), text]
      .flatMap((mapped) =>
        this.#mappings
          .flatMap((mapping) =>
            mapping.destinations.flatMap(
              (one) => transformOf(mapping, one)?.reverse(mapped) ?? utf8ToLatin1(mapping.subject),
            ),
          )
          .concat(mapped),
      )
      .map((one) => latin1ToUtf8(one))
      .filter((source) => this.of(source).some((path) => path.atHub === atHub));
  }

  #exports(subject: string): boolean {
    const covers = (rule: string): boolean => isTextSubset(subject, rule);
    return (
      !this.#remote.denyExports.some(covers) && this.#remote.allowExports?.some(covers) !== false
    );
  }
}

function transformOf(
  source: { subject: string },
  destination: { subject: string },
): SubjectTransform | null {
  const made = compileTransform(source.subject, destination.subject, false);
  return "fault" in made ? null : made;
}
