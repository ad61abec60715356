/** Writes an MQTT session whose record names the consumer of its `$share` group, and that group's backlog. */
import { join } from "node:path";
import { connectAsync } from "mqtt";
import { type Server, startServer } from "../../../src/server/index.ts";
import { pack } from "./releases.ts";

export const MEMBER = { clientId: "member", username: "member", password: "p", clean: false };

/** The member may not receive the subjects in `deny`. */
export function shareServer(storeDir: string, ...deny: string[]): Promise<Server> {
  const users = [
    { user: "office", password: "p" },
    { user: "member", password: "p", permissions: { subscribe: { deny } } },
  ];
  return startServer({ jetstream: { storeDir }, mqtt: { port: -1 }, authorization: { users } });
}

export async function writeSampleShare(folder: string): Promise<void> {
  const dir = join(folder, "share");
  const server = await shareServer(dir);
  const member = await connectAsync(server.mqttUrl, { ...MEMBER });
  await member.subscribeAsync("$share/crew/jobs/#", { qos: 1 });
  await member.endAsync();
  const office = await connectAsync(server.mqttUrl, { username: "office", password: "p" });
  for (const topic of ["jobs/denied", "jobs/allowed"])
    await office.publishAsync(topic, "backlog", { qos: 1 });
  await office.endAsync();
  await server.stop();
  pack(dir);
}
