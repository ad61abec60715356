/**
 * Rows for the server's limits: what hostile input costs, and how long one account's large requests
 * delay another account. Frond may take twice what nats-server takes, or a small fixed amount.
 */
import { freePort } from "../lib/servers.mjs";
import { ATTACKS } from "../load/attack-cases.mjs";
import { WAITS } from "../load/wait-cases.mjs";

/** @typedef {import("./row.mjs").Row} Row */

const LIMIT = /** @type {const} */ ({ unit: "ms", better: "lower", atLeast: 0.5 });

/** @type {Row[]} */
const attackRows = ATTACKS.map(({ name, port: target, accounts }, index) => ({
  name: `attack: ${name}`,
  metrics: {
    cpuMs: { label: `attack: ${name}: CPU per KB`, ...LIMIT, orBelow: 1 },
    kilobytes: { label: `attack: ${name}: memory per KB`, unit: "KB", better: "lower" },
  },
  run: async ({ start, load, quick }) => {
    const ports = {
      leaf: await freePort(),
      websocket: await freePort(),
      monitor: await freePort(),
    };
    const login = "authorization { user: u, password: p }";
    const server = await start(`${accounts ?? login}
      http: "127.0.0.1:${ports.monitor}"
      leafnodes { host: 127.0.0.1, port: ${ports.leaf}, compression: s2_fast, ${login} }
      websocket { host: 127.0.0.1, port: ${ports.websocket}, no_tls: true, compression: true }`);
    const port = target === "client" ? server.port : ports[target];
    return load("attack", { index, port, pid: server.pid, quick });
  },
}));

/** The cases share one server, because some read what earlier ones left. @type {Row} */
const waitRow = {
  name: "waits of another account",
  metrics: Object.fromEntries(
    WAITS.map(({ name }) => [
      name,
      { label: `longest wait during ${name}`, ...LIMIT, orBelow: 25 },
    ]),
  ),
  run: async ({ start, load, quick }) => {
    const [leaf, monitor] = [await freePort(), await freePort()];
    const { port } = await start(`http: "127.0.0.1:${monitor}"
      leafnodes { host: 127.0.0.1, port: ${leaf}, compression: off }
      accounts {
        A { users: [{ user: a, password: a }, { user: a2, password: a }]
            imports: [{ service: { account: SLOW, subject: ask }, to: slow }] }
        SLOW { users: [{ user: slow, password: slow }], exports: [{ service: ask }] }
        B { users: [{ user: b, password: b }] }
        SYS { users: [{ user: s, password: s }] }
      }
      system_account: SYS`);
    return load("waits", { port, leaf, monitor, quick });
  },
};

export const hardeningRows = [...attackRows, waitRow];
