/** When a server calls glibc's `malloc_trim`. `test/packaging/executables.test.ts` makes the real call. */
import { equal } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { returnFreedMemory } from "../../../src/cli/server/freed-memory.ts";
import { defaultOptions } from "../../../src/config/index.ts";

const MINUTE = 60_000;
const OLD_NODE = { skip: !("getBuiltinModule" in process) && "this Node cannot be an executable" };

/** The test may change the result's `resident` and `dlopen`. */
function running(t: TestContext, { isSea = true, leafPort = 0 } = {}) {
  const machine = {
    loads: 0,
    trims: 0,
    resident: (): number => 100e6,
    dlopen: (): unknown => ({ functions: { malloc_trim: () => ++machine.trims } }),
  };
  const modules: Record<string, unknown> = {
    "node:sea": { isSea: () => isSea },
    "node:ffi": { dlopen: () => (machine.loads++, machine.dlopen()) },
  };
  t.mock.timers.enable({ apis: ["setInterval"] });
  t.mock.method(process, "getBuiltinModule", (name: string) => modules[name]);
  t.mock.method(process.memoryUsage, "rss", () => machine.resident());
  const { options } = defaultOptions();
  returnFreedMemory({ ...options, leafnodes: { ...options.leafnodes, port: leafPort } });
  return machine;
}

function fail(): never {
  throw new Error("refused");
}

test("a device's executable trims three times a minute, and not at its start", OLD_NODE, (t) => {
  const machine = running(t);
  equal(machine.loads, 0);
  t.mock.timers.tick(MINUTE);
  equal(machine.trims, 3);
  equal(machine.loads, 1);
});

for (const [name, kind] of Object.entries({
  "a hub": { leafPort: 7422 },
  "a hub on a random port": { leafPort: -1 },
  "a server from npm": { isSea: false },
}))
  test(`${name} never pauses for a trim`, OLD_NODE, (t) => {
    const machine = running(t, kind);
    t.mock.timers.tick(MINUTE);
    equal(machine.loads, 0);
  });

test("trims wait while the process is large or cannot read its size", OLD_NODE, (t) => {
  const machine = running(t);
  for (const resident of [() => 300e6, fail]) {
    machine.resident = resident;
    t.mock.timers.tick(MINUTE);
    equal(machine.trims, 0);
  }
  machine.resident = () => 100e6;
  t.mock.timers.tick(MINUTE);
  equal(machine.trims, 3);
});

test("a library that cannot be loaded is tried once", OLD_NODE, (t) => {
  const machine = running(t);
  machine.dlopen = fail;
  for (let minute = 0; minute < 3; minute++) t.mock.timers.tick(MINUTE / 3);
  equal(machine.loads, 1);
});
