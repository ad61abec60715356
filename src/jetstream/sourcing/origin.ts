/** The stream that a mirror or source copies from: its names, filters and API subjects. */
import {
  accountHash,
  compileTransform,
  isSubset,
  type Latin1,
  type SubjectTransform,
  utf8ToLatin1,
} from "../../core/index.ts";
import type { StreamSource } from "../stream/config.ts";

export type SourcingKind = "mirror" | "source";

const LOCAL_API = "$JS.API";
/** A transform's result may be this many bytes long. */
const MAX_SUBJECT_LENGTH = 64 * 1024;

export class Origin {
  readonly kind: SourcingKind;
  readonly config: StreamSource;
  /** The stream's name with the hash of an external API. Before 2.10, headers had only this field. */
  readonly qualifiedName: string;
  /** The three fields that identify a source in `Nats-Stream-Source` headers. */
  readonly indexName: string;
  readonly filterField: string;
  readonly destinationField: string;
  /** The subjects to copy; empty for all. */
  readonly filters: readonly string[];
  readonly #transforms: readonly (readonly [source: Latin1, transform: SubjectTransform])[];

  constructor(kind: SourcingKind, config: StreamSource) {
    const { name, external, consumer } = config;
    const transforms = config.subject_transforms ?? [];
    const filter = config.filter_subject ?? "";
    this.kind = kind;
    this.config = config;
    this.qualifiedName = name + (external ? `:${accountHash(external.api)}` : "");
    this.indexName =
      this.qualifiedName + (consumer ? `:C=${accountHash(consumer.name ?? "")}` : "");
    this.filters = filter === "" ? transforms.map(({ src }) => src || ">") : [filter];
    this.filterField = this.filters.join("\f") || ">";
    this.destinationField = transforms.map(({ dest }) => dest || ">").join("\f") || ">";
    this.#transforms = transforms.flatMap(({ src, dest }) => {
      const compiled = dest === "" ? null : compileTransform(src, dest, false);
      if (compiled === null || "fault" in compiled) return [];
      return [[utf8ToLatin1(src || ">"), compiled] as const];
    });
  }

  /** Equal for two configurations that continue from the same position. */
  get key(): string {
    return `${this.indexName} ${this.filterField} ${this.destinationField}`;
  }

  /** Whether both have the same deliver subjects, start and other members outside the key. */
  isSameAs(other: Origin): boolean {
    return JSON.stringify(this.config) === JSON.stringify(other.config);
  }

  get hasTransforms(): boolean {
    return this.#transforms.length > 0;
  }

  /** The prefix of the origin's API, without a final dot. */
  get api(): string {
    return (this.config.external?.api || LOCAL_API).replace(/\.$/, "");
  }

  /** The domain that the API prefix names; "" if it names none. */
  get domain(): string {
    return /^\$JS\.([^.]+)\.API$/.exec(this.api)?.[1] ?? "";
  }

  /** `ownDomain`: the domain of this server, which is reached without a prefix. */
  apiSubject(rest: string, ownDomain: string): Latin1 {
    const isOwn = ownDomain !== "" && this.domain === ownDomain;
    return utf8ToLatin1(`${isOwn ? LOCAL_API : this.api}.${rest}`);
  }

  deliverSubject(unique: string): string {
    const prefix = (this.config.external?.deliver || "$JS").replace(/\.$/, "");
    return `${prefix}.${this.kind === "mirror" ? "M" : "S"}.${unique}`;
  }

  /** Applies the first transform that matches. */
  transform(subject: Latin1, random: () => number): Latin1 {
    for (const [source, transform] of this.#transforms) {
      if (!isSubset(subject, source)) continue;
      return transform.apply(subject, random, MAX_SUBJECT_LENGTH) ?? subject;
    }
    return subject;
  }
}
