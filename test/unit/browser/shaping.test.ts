/** `urgent` and `linger` in `frond/browser`. */
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { WebSocket } from "ws";
import { startLeaf } from "../../../src/browser/index.ts";
import { start, until } from "../server/peers.ts";

Object.assign(globalThis, { WebSocket });

test("an alarm overtakes a lingering message, which stop() sends", async (t) => {
  const { server: hub } = await start(t, {
    leafnodes: { port: -1 },
    websocket: { port: -1, noTls: true },
  });
  const arrivals: string[] = [];
  hub.subscribe("*", ({ subject }) => void arrivals.push(subject));
  const remote = { url: hub.websocketUrl, urgent: "alarm", linger: "1h", maxBandwidth: "20KB" };
  const leaf = await startLeaf({ remotes: [remote] });
  t.after(() => leaf.stop());
  await until("interest", () => leaf.explain("alarm").links[0]?.out.crosses === true);
  leaf.publish("data", "1");
  leaf.publish("alarm", "2");
  await until("alarm", () => arrivals.length > 0);
  deepEqual(arrivals, ["alarm"]);
  await leaf.stop();
  await until("batch", () => arrivals.includes("data"));
});
