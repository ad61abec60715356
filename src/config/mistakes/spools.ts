/** Finds spools whose settings disturb the local programs. */
import { quote } from "../language/value.ts";
import type { ConfigPlaces } from "../source-positions.ts";
import { isTrue, lengthOf, textsOf } from "./fleets.ts";
import type { Mistake } from "./mistake.ts";

/** A spool cannot tell a JetStream publish from another request. */
export function spoolMistakes(places: ConfigPlaces): Mistake[] {
  const paths = (list: string, ...rest: string[]): (string | number)[][] =>
    Array.from({ length: lengthOf(places.node("leafnodes", list)) }, (_, i) => [list, i, ...rest]);
  return [...paths("remotes", "spool"), ...paths("spools")].flatMap((path) => {
    const place = places.node("leafnodes", ...path, "acknowledge");
    const subjects = textsOf(places.node("leafnodes", ...path, "subjects"));
    const all = subjects.find((subject) => /^(\*\.)*>$/.test(subject));
    if (place === null || !isTrue(place) || all === undefined) return [];
    return {
      place,
      problem: `acknowledge covers ${quote(all)}, so the spool answers local requests before their service does`,
      fix: "list only the subjects of readings in the spool's subjects, or remove acknowledge",
    };
  });
}
