/** Which interest a link's rules let be announced. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8ToLatin1 } from "../../../../src/core/bytes/ascii.ts";
import { PermissionsCache, SubjectFilter } from "../../../../src/core/model/link/permissions.ts";
import { isTextSubset, textsCollide } from "../../../../src/core/subject/subject.ts";
import { countWork, Random } from "../../../../src/testing/index.ts";
import { FIRST_SEED } from "../../../support/seeds.ts";

test("interest is announced if an allow entry shares a subject with it, and no deny entry covers it", () => {
  const random = new Random(FIRST_SEED);
  const some = <T>(most: number, make: () => T): T[] =>
    Array.from({ length: random.below(most + 1) }, make);
  const pattern = (): string =>
    [...some(2, () => random.pick(["a", "ü", "*"])), random.pick(["a", "ü", "*", ">"])].join(".");
  for (let i = 0; i < 5000; i++) {
    const [allow, deny, subject] = [[pattern(), ...some(3, pattern)], some(2, pattern), pattern()];
    assert.equal(
      new SubjectFilter({ allow, deny }).allowsAnnouncement(utf8ToLatin1(subject)),
      allow.some((one) => textsCollide(one, subject)) &&
        !deny.some((one) => isTextSubset(subject, one)),
      JSON.stringify({ allow, deny, subject }),
    );
  }
});

test("unrelated permission entries are not examined", () => {
  const list = Array.from({ length: 3000 }, (_, i) => `_INBOX.${i}.x`);
  const filter = new SubjectFilter({ allow: list, deny: list });
  const ask = (): boolean => filter.allowsAnnouncement(utf8ToLatin1("_INBOX.mine.*"));
  assert.equal(ask(), false);
  assert.ok(countWork(ask) < 100);
});

test("only equal permissions share their filters", () => {
  const users = new PermissionsCache();
  const of = (allow: string[] | null, deny: string[], other: string[] = []): object =>
    users.of({
      publish: { allow, deny },
      subscribe: { allow: null, deny: other },
      responses: null,
    });
  const all = [
    of(null, ["ab"]),
    of([], ["ab"]),
    of(null, ["a", "b"]),
    of(["a"], ["b"]),
    of(["ab"], []),
    of(null, ["a"], ["b"]),
    of(null, ["ba"]),
  ];
  assert.equal(new Set(all).size, all.length);
  assert.equal(of(["a"], ["b"]), all[3]);
});
