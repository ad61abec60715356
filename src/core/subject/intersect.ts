/** The subjects that two patterns have in common. */

import type { Latin1 } from "../bytes/ascii.ts";

/** A pattern for what two others match, each given by its tokens; null if they have nothing in common. */
export function intersect(x: readonly string[], y: readonly string[]): Latin1 | null {
  // Most have nothing in common from the start.
  if (x[0] !== y[0] && isLiteral(x[0]) && isLiteral(y[0])) return null;
  if (x[0] === ">") return y.join(".") as Latin1;
  const common: string[] = [];
  for (let i = 0; ; i++) {
    const s = x[i];
    const t = y[i];
    if (s === undefined && t === undefined) return common.join(".") as Latin1;
    // `>` stands for one token at least.
    if (s === ">") return t === undefined ? null : ([...common, ...y.slice(i)].join(".") as Latin1);
    if (t === ">") return s === undefined ? null : ([...common, ...x.slice(i)].join(".") as Latin1);
    if (s === undefined || t === undefined) return null;
    if (s === "*") common.push(t);
    else if (t === "*" || s === t) common.push(s);
    else return null;
  }
}

const isLiteral = (token: string | undefined): boolean => token !== "*" && token !== ">";
