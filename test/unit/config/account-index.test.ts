/** The lookup of a configured account by its name. */
import { equal } from "node:assert/strict";
import { test } from "node:test";
import {
  type AccountOptions,
  configuredAccount,
  defaultOptions,
} from "../../../src/config/index.ts";

test("finding every account reads the list once, and a reloaded list is read anew", () => {
  let reads = 0;
  const account = (name: string) =>
    ({
      get name() {
        reads++;
        return name;
      },
    }) as AccountOptions;
  const { options } = defaultOptions();
  const accounts = Array.from({ length: 500 }, (_, i) => account(`A${i}`));
  for (const [i, one] of accounts.entries())
    equal(configuredAccount({ ...options, accounts }, `A${i}`), one);
  equal(reads, 500);
  equal(configuredAccount({ ...options, accounts: accounts.slice(1) }, "A0"), undefined);
  equal(configuredAccount({ ...options, accounts: null }, "A0"), undefined);
});
