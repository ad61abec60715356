/** A server on which there is much of everything that others can make much of. */
import { Fixture } from "./fixtures.ts";

const MANY = 4000;
export const CROWDED_SUBJECT = "a.b.c.d.e.f.g.h.i.j.k.l";

/** An account with many connections, many accounts, and a client and a leaf node with many subscriptions. */
export function crowded(): Fixture {
  const f = new Fixture();
  const lines = (verb: string, end: (i: number) => string): string =>
    Array.from({ length: MANY }, (_, i) => `${verb} many.${i}${end(i)}\r\n`).join("");
  const client = f.client({ user: "A/one" });
  f.send(
    client,
    lines("SUB", (i) => ` ${i}`),
  );
  f.send(
    client,
    lines("SUB", (i) => `.* w${i}`),
  );
  const same = Array.from({ length: MANY }, (_, i) => `SUB many.7 s${i}\r\n`);
  f.send(client, same.join(""));
  // Every way of putting wildcards into one subject.
  const tokens = CROWDED_SUBJECT.split(".");
  const patterns = Array.from({ length: 2 ** tokens.length }, (_, i) =>
    tokens.map((token, at) => ((i >> at) & 1 ? "*" : token)).join("."),
  );
  f.send(client, patterns.map((pattern, i) => `SUB ${pattern} p${i}\r\n`).join(""));
  f.send(
    f.leaf({ user: "A/leaf" }),
    lines("LS+", () => ".leaf"),
  );
  for (let i = 0; i < MANY; i++) f.client({ user: `A/${i}` });
  for (let i = 0; i < MANY; i++) f.engine.account(`N${i}`);
  return f;
}
