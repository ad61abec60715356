import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { isWildcard } from "../../../src/transports/address-format.ts";

test("every spelling of a wildcard address is recognised", () => {
  const all = [
    "",
    "0.0.0.0",
    "::",
    "::0",
    "0::0",
    "0:0:0:0:0:0:0:0",
    "::0.0.0.0",
    "::ffff:0.0.0.0",
    "::FFFF:0:0",
    "0:0:0:0:0:ffff::",
  ];
  const others = [
    "0",
    "::1",
    "10.0.0.0",
    "::ffff:0.0.0.1",
    "::ffff:0",
    "100::",
    "localhost",
    "0:0",
    ":",
    ":::",
  ];
  deepEqual([...all, ...others].filter(isWildcard), all);
});
