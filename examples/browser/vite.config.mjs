// In a built clone, `npx vite examples/browser` serves the app together with a hub.
import { randomUUID } from "node:crypto";
import { startServer } from "frond";

const TOKEN_LIFETIME = 60_000;

// A page can read its own token, so the token allows only the subjects that the page needs.
const permissions = {
  publish: ["notes.new", "office.status"],
  subscribe: ["office.filed", "_INBOX.>"],
};

async function startBackend({ middlewares, httpServer }) {
  const tokens = new Set();
  const hub = await startServer({
    port: null,
    leafnodes: { port: -1 },
    websocket: { port: -1, noTls: true },
    // Each token works once, and the hub ends its link after a minute.
    authenticate: ({ token }) =>
      tokens.delete(token) && { name: "page", permissions, expires: Date.now() + TOKEN_LIFETIME },
  });
  httpServer.once("close", () => void hub.stop());

  let filed = 0;
  hub.subscribe("notes.new", (message) => {
    filed++;
    hub.publish("office.filed", message.data);
  });
  hub.subscribe("office.status", (message) => void message.respond(`Notes filed so far: ${filed}`));

  middlewares.use("/hub.json", (_, response) =>
    response.end(JSON.stringify({ url: hub.websocketUrl })),
  );
  // A real backend checks the visitor's session here.
  middlewares.use("/token", (_, response) => {
    const token = randomUUID();
    tokens.add(token);
    setTimeout(() => tokens.delete(token), TOKEN_LIFETIME).unref();
    response.end(token);
  });
}

export default {
  server: { host: "127.0.0.1" },
  plugins: [{ name: "backend", configureServer: startBackend }],
};
