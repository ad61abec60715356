/** A program written against this release. It must compile against every later one. */
import {
  ConfigError,
  type Message,
  type RemoteOptionsInput,
  type Server,
  type ServerEvent,
  type StartOptions,
  startServer,
} from "frond";
import { initService, startService } from "frond/service";
import { testLeaf, testServer } from "frond/testing";

const remote: RemoteOptionsInput = {
  url: "nats://hub.example.com",
  credentials: "site.creds",
  denyExports: ["secret.>"],
  maxPending: 1 << 20,
};
const options: StartOptions = {
  port: null,
  maxCacheSize: 1 << 20,
  leafnodes: { port: -1, remotes: [remote] },
  authenticate: ({ token }) => token === "s3cret" && { name: "page" },
  log: (level, text) => console.log(level.toUpperCase(), text),
};

const server: Server = await startServer(options).catch((error: unknown) => {
  if (error instanceof ConfigError) console.log(error.errors.map(({ line }) => line));
  throw error;
});
await server.reload({ ...options, debug: true });
await server.ready({ links: true, interest: "time", timeout: 1000 });
server.subscribe("time", (message: Message) => void message.respond("noon"), { queue: "q" });
export const answer: string = (await server.request("time", "", { timeout: 100 })).string();
export const accepted: boolean = server.publish("a", new Uint8Array(1));
export const events: AsyncIterable<ServerEvent> = server.events();
export const urls: string[] = [server.clientUrl, server.leafUrl, server.monitoringUrl];
await (await server.connect()).close();
await server.stop();

await (await startService((await initService("service")).dir)).stop();
export const helpers = [testLeaf, testServer];
