/** A program learns of likely mistakes in its options. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { startServer } from "../../../../src/server/index.ts";

test("startServer, update, reload and remotes.add log likely mistakes", async (t) => {
  const warnings: string[] = [];
  const taken = () => warnings.splice(0).map((text) => text.split(" in ")[0]);
  const options = { port: null, leafnodes: { urgent: ["alarm/#"] } };
  const log = (level: string, text: string) => void (level === "warn" && warnings.push(text));
  const server = await startServer({ ...options, log });
  t.after(() => server.stop());
  assert.deepEqual(taken(), ['leafnodes.urgent[0]: "alarm/#"']);

  await server.update({ debug: false });
  assert.deepEqual(taken(), []);
  await server.update({ leafnodes: { urgent: ["alarm/#", "fire*"] } });
  assert.deepEqual(taken(), ['leafnodes.urgent[1]: "fire*"']);
  await server.reload(options);
  assert.deepEqual(taken(), ['leafnodes.urgent[0]: "alarm/#"']);

  server.remotes.add({ url: "nats://127.0.0.1:1", disabled: true, allowExports: ["a.>,b.>"] });
  assert.deepEqual(taken(), ['leafnodes.remotes[0].allowExports[0]: "a.>,b.>"']);
});

test("without a log function, a likely mistake is a process warning", async (t) => {
  const emitted = t.mock.method(process, "emitWarning", () => {});
  const server = await startServer({ port: null, leafnodes: { urgent: ["alarm/#"] } });
  await server.stop();
  assert.equal(emitted.mock.callCount(), 1);
  assert.match(String(emitted.mock.calls[0]?.arguments[0]), /^frond: .* write "alarm\.>"$/);
});
