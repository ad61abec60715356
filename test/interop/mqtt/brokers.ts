/**
 * The broker that the MQTT tests run against. It is Frond, unless FROND_MQTT_BROKER names
 * `mosquitto` or `nats-server`: such a run checks the tests themselves, and skips the cases that
 * need a feature which that broker lacks.
 */
import { existsSync, writeFileSync } from "node:fs";
import { userInfo } from "node:os";
import { delimiter, join } from "node:path";
import { test, type TestContext } from "node:test";
import { directory } from "../../../src/testing/servers/directory.ts";
import { makeCertificates } from "../../unit/transports/certificates.ts";
import {
  frondServer,
  natsServer,
  type Program,
  Running,
  ServerUnderTest,
  skipWithout,
} from "../servers.ts";
import { reservePorts } from "../../support/ports.ts";

/** Finds a program of a Debian package on the PATH or in /usr/sbin. */
export function installed(name: string, debianPackage: string): Program {
  const folders = [...(process.env["PATH"] ?? "").split(delimiter), "/usr/sbin"];
  const path = folders.map((folder) => join(folder, name)).find((file) => existsSync(file));
  if (path !== undefined) return { name, command: [path], missing: "" };
  if (process.env["FROND_REQUIRE_REFERENCE"] === "1") {
    throw new Error(`${name} is missing: install the package ${debianPackage}`);
  }
  return { name, command: [], missing: `${name} is not installed here` };
}

export type Feature =
  | "MQTT 5"
  | "shared subscriptions"
  | "topics with spaces"
  | "NATS clients"
  | "a durable store"
  // mosquitto 2.0.11 exceeds the receive maximum after a PUBACK or a reconnect, and sends retained
  // messages to shared subscriptions. The standard forbids both.
  | "strict conformance"
  | "Frond's extensions";

const KIND = process.env["FROND_MQTT_BROKER"] ?? "frond";

function chosenBroker(): { program: Program; lacks: readonly Feature[] } {
  switch (KIND) {
    case "frond":
      return { program: frondServer, lacks: [] };
    case "nats-server":
      return {
        program: natsServer,
        lacks: ["MQTT 5", "shared subscriptions", "topics with spaces", "Frond's extensions"],
      };
    case "mosquitto":
      return {
        program: installed("mosquitto", "mosquitto"),
        lacks: ["NATS clients", "a durable store", "strict conformance", "Frond's extensions"],
      };
    default:
      throw new Error(`FROND_MQTT_BROKER is frond, mosquitto or nats-server, not ${KIND}`);
  }
}

const { program, lacks } = chosenBroker();
export const brokerProgram = program;

/** false, or why a case that needs these features is skipped. */
export function skipUnless(...needs: readonly Feature[]): string | false {
  const absent = needs.filter((feature) => lacks.includes(feature));
  return skipWithout(program) || (absent.length > 0 && `${KIND} lacks ${absent.join(", ")}`);
}

export const certificates = makeCertificates();

export interface Broker {
  readonly process: Running;
  readonly port: number;
  readonly websocketPort: number;
  /** 0 for mosquitto. */
  readonly natsPort: number;
}

export interface BrokerOptions {
  readonly tls?: boolean;
  /** More configuration, for Frond and nats-server. */
  readonly config?: string;
}

export async function mqttPort(server: Running): Promise<number> {
  return Number((await server.said(/Listening for MQTT clients on .*:(\d+)/))[1]);
}

/** Starts the broker with MQTT and WebSocket listeners, and with file storage where it has any. */
export async function startBroker(t: TestContext, options: BrokerOptions = {}): Promise<Broker> {
  if (KIND === "mosquitto") return startMosquitto(t, options);
  const { serverCert, serverKey } = certificates;
  const tls = options.tls ? `tls { cert_file: "${serverCert}", key_file: "${serverKey}" }` : "";
  const config = `listen: "127.0.0.1:-1"
    jetstream { store_dir: "store" }
    mqtt { listen: "127.0.0.1:-1"\n ${tls} }
    websocket { listen: "127.0.0.1:-1"\n ${tls || "no_tls: true"} }
    ${options.config ?? ""}`;
  return portsOf(await ServerUnderTest.start(t, program, config));
}

/** Kills the broker with SIGKILL and starts it again on the same store, with new ports. */
export async function killAndRestart(t: TestContext, { process: old }: Broker): Promise<Broker> {
  old.child.kill("SIGKILL");
  await old.ended();
  const server = new ServerUnderTest(t, [...program.command, "-c", "server.conf"], old.dir);
  await server.said(/Server is ready/);
  return portsOf(server);
}

async function portsOf(server: ServerUnderTest): Promise<Broker> {
  const websocket = await server.said(/Listening for websocket clients on .*:(\d+)/);
  return {
    process: server,
    port: await mqttPort(server),
    websocketPort: Number(websocket[1]),
    natsPort: await server.clientPort(),
  };
}

async function startMosquitto(t: TestContext, options: BrokerOptions): Promise<Broker> {
  const [port = 0, websocketPort = 0] = await reservePorts(2);
  const { serverCert, serverKey } = certificates;
  const tls = options.tls ? [`certfile ${serverCert}`, `keyfile ${serverKey}`] : [];
  const lines = [
    `user ${userInfo().username}`,
    "allow_anonymous true",
    "set_tcp_nodelay true",
    `listener ${port} 127.0.0.1`,
    ...tls,
    `listener ${websocketPort} 127.0.0.1`,
    "protocol websockets",
    "socket_domain ipv4",
    ...tls,
  ];
  const dir = directory();
  writeFileSync(join(dir, "mosquitto.conf"), `${lines.join("\n")}\n`);
  const server = new Running(t, [...program.command, "-c", "mosquitto.conf"], dir);
  await server.said(/mosquitto version \S+ running/);
  return { process: server, port, websocketPort, natsPort: 0 };
}

export interface Scene {
  readonly t: TestContext;
  readonly broker: Broker;
  /** A name that no other case uses: the first level of the case's topics, and its client ID. */
  readonly id: string;
}

export interface Case {
  readonly name: string;
  readonly needs?: readonly Feature[];
  readonly run: (scene: Scene) => Promise<void>;
}

const CASES_AT_A_TIME = 8;
const CASE_TIMEOUT = 120_000;

/** Declares a test that starts one broker and runs the cases on it, several at a time. */
export function onOneBroker(
  name: string,
  options: BrokerOptions & { readonly skip?: string | false },
  cases: readonly Case[],
): void {
  const skip = options.skip || skipUnless();
  test(name, { skip, concurrency: CASES_AT_A_TIME }, async (parent) => {
    const broker = await startBroker(parent, options);
    await Promise.all(
      cases.map((one, i) =>
        parent.test(
          one.name,
          { skip: skipUnless(...(one.needs ?? [])), timeout: CASE_TIMEOUT },
          (t) => one.run({ t, broker, id: `case${i}` }),
        ),
      ),
    );
  });
}

/** The protocol versions: MQTT.js's number, mosquitto's flag, and what a broker needs for each. */
export const VERSIONS = [
  { name: "MQTT 3.1.1", protocolVersion: 4, flag: "mqttv311", needs: [] },
  { name: "MQTT 5", protocolVersion: 5, flag: "mqttv5", needs: ["MQTT 5"] },
] as const;
