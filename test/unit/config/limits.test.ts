/** The table of limits: every row reaches the options and the engine, within its range. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ConfigError, defaultOptions, optionsFromObject } from "../../../src/config/index.ts";
import {
  ADVANCED_LIMITS,
  camelCase,
  DEFAULT_LIMITS,
  type LimitRow,
  LIMITS,
  limitsOf,
} from "../../../src/core/contract/limits.ts";

test("a configuration without limits has the defaults of the table", () => {
  assert.deepEqual(limitsOf(defaultOptions().options), DEFAULT_LIMITS);
});

test("each top-level limit can be set, and is refused outside its range", () => {
  for (const [name, { min, max }] of Object.entries<LimitRow>(LIMITS)) {
    const read = (value: number) => limitsOf(optionsFromObject({ [name]: value }).options);
    assert.deepEqual(read(77), { ...DEFAULT_LIMITS, [camelCase(name)]: 77 });
    if (min !== undefined) assert.throws(() => read(min - 1), ConfigError, name);
    if (max !== undefined) assert.throws(() => read(max + 1), ConfigError, name);
  }
});

test("each limit of the bounds block takes values from 1 to its maximum", () => {
  for (const [name, { max }] of Object.entries(ADVANCED_LIMITS)) {
    const read = (value: number) => optionsFromObject({ bounds: { [name]: value } }).options.bounds;
    assert.deepEqual(read(max), { ...DEFAULT_LIMITS.bounds, [camelCase(name)]: max });
    for (const value of [0, max + 1]) assert.throws(() => read(value), ConfigError, name);
  }
});
