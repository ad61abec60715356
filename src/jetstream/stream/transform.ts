/** A subject transform of a stream, a mirror, a source or a republish rule. */
import {
  compileTransform,
  isSubset,
  type Latin1,
  SubjectTransform,
  utf8ToLatin1,
} from "../../core/index.ts";
import type { Host } from "../base/host.ts";
import type { TransformConfig } from "./config.ts";

const MAX_TRANSFORMED_LENGTH = 4096;

export class Transform {
  readonly #source: Latin1;
  /** Null if the destination is empty: subjects stay as they are. */
  readonly #compiled: SubjectTransform | null;
  readonly #random: () => number;

  /** The config has passed `transformFault`. */
  constructor({ src, dest }: TransformConfig, host: Host) {
    const compiled = dest === "" ? null : compileTransform(src, dest, false);
    this.#source = utf8ToLatin1(src === "" ? ">" : src);
    this.#compiled = compiled instanceof SubjectTransform ? compiled : null;
    this.#random = () => host.random();
  }

  /** Null if the subject does not match the source, or if the result would be too long. */
  apply(subject: Latin1): Latin1 | null {
    if (!isSubset(subject, this.#source)) return null;
    if (this.#compiled === null) return subject;
    return this.#compiled.apply(subject, this.#random, MAX_TRANSFORMED_LENGTH);
  }
}

/** Why the transform cannot be compiled, in the words of nats-server; null if it can. */
export function transformFault({ src, dest }: TransformConfig): string | null {
  if (dest === "") return null;
  const tokens = dest.split(".");
  const afterRest = tokens.find((_, i) => tokens[i - 1] === ">") ?? "";
  if (afterRest !== "") return `invalid mapping destination: invalid transform in ${afterRest}`;
  if (tokens.some((token) => !token.startsWith("{{") && /^$|[\t\n\f\r ]/.test(token))) {
    return "invalid mapping destination: invalid transform";
  }
  const compiled = compileTransform(src, dest, false);
  return compiled instanceof SubjectTransform ? null : compiled.fault;
}
