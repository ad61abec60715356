// Starts a hub and serves the page:  npm run build && node examples/browser/serve.mjs
import { fileURLToPath } from "node:url";
import { startServer } from "frond";
import { createServer } from "vite";

// The page's login is public, so it may use only the subjects that the page needs.
const login = { user: "page", password: "public" };
const permissions = {
  publish: ["notes.new", "office.status"],
  subscribe: ["office.filed", "_INBOX.>"],
};
const hub = await startServer({
  port: null,
  authorization: { users: [{ ...login, permissions }] },
  leafnodes: { port: -1 },
  websocket: { port: -1, noTls: true },
});

let filed = 0;
hub.subscribe("notes.new", (message) => {
  console.log(`note ${++filed}: ${JSON.stringify(message.string())}`);
  hub.publish("office.filed", message.data);
});
hub.subscribe("office.status", (message) => void message.respond(`Notes filed so far: ${filed}`));

const site = await createServer({
  root: fileURLToPath(new URL(".", import.meta.url)),
  logLevel: "warn",
  server: { host: "127.0.0.1" },
  plugins: [
    {
      name: "login",
      configureServer({ middlewares }) {
        middlewares.use("/login.json", (_, response) => {
          response.end(JSON.stringify({ url: hub.websocketUrl, ...login }));
        });
      },
    },
  ],
});
await site.listen();
console.log(`Open ${site.resolvedUrls?.local[0]}`);
