/** ARCHITECTURE.md tells the life of a `PUB` by its files: these it runs through, and they are few. */
import { deepEqual, ok } from "node:assert/strict";
import { Session } from "node:inspector/promises";
import { connect } from "node:net";
import { test } from "node:test";
import { startServer } from "../../src/server/index.ts";
import { filesBelow, textOf } from "./tree.ts";

/** What the section names, each once, in its order. */
function namedFiles(): string[] {
  const [, section = ""] =
    /^## The life of one `PUB`\n([\s\S]*?)^## /m.exec(textOf("ARCHITECTURE.md")) ?? [];
  const sources = filesBelow(["src"], [".ts"]);
  const names = new Set([...section.matchAll(/`([\w/-]+\.ts)`/g)].map(([, name = ""]) => name));
  return [...names].map(
    (name) => sources.find((file) => file.endsWith(`/${name}`)) ?? `${name} is missing`,
  );
}

/** The sources of which a function runs while `work` does. */
async function filesThatRun(work: () => Promise<void>): Promise<ReadonlySet<string>> {
  const session = new Session();
  session.connect();
  await session.post("Profiler.enable");
  await session.post("Profiler.startPreciseCoverage", { callCount: true });
  await work();
  const { result } = await session.post("Profiler.takePreciseCoverage");
  session.disconnect();
  const ran = result.filter(({ functions }) =>
    functions.some(
      ({ functionName, ranges }) => functionName !== "" && (ranges[0]?.count ?? 0) > 0,
    ),
  );
  return new Set(ran.map(({ url }) => url.replace(/^.*\/dist\//, "").replace(/\.js$/, ".ts")));
}

test("a PUB goes through the files that ARCHITECTURE.md names, ten at most to a leaf link", async (t) => {
  const hub = await startServer({ leafnodes: { port: -1, host: "127.0.0.1" } });
  t.after(() => hub.stop());
  const leaf = await startServer({ leafnodes: { remotes: [{ urls: [hub.leafUrl ?? ""] }] } });
  t.after(() => leaf.stop());
  let heard = (): void => {};
  for (const server of [hub, leaf]) server.subscribe("orders.new", () => heard());
  await leaf.ready({ interest: "orders.new", timeout: 120_000 });
  const socket = connect(Number(new URL(leaf.clientUrl).port), "127.0.0.1");
  t.after(() => socket.destroy());
  let text = "";
  const said = (word: string): Promise<void> =>
    new Promise((resolve) => {
      socket.on("data", (data) => {
        if ((text += String(data)).includes(word)) resolve();
      });
    });
  socket.write('CONNECT {"verbose":false}\r\nSUB orders.new 1\r\nPING\r\n');
  await said("PONG");
  const ran = await filesThatRun(async () => {
    const atHub = new Promise<void>((resolve) => (heard = resolve));
    socket.write("PUB orders.new 5\r\nhello\r\n");
    await Promise.all([said("hello"), atHub]);
  });
  const named = namedFiles();
  deepEqual(
    named.filter((file) => !ran.has(file)),
    [],
  );
  // It makes the subscriber's frame.
  const toLeaf = named.filter((file) => !file.endsWith("/deliver-one.ts"));
  ok(toLeaf.length <= 10, toLeaf.join(", "));
});
