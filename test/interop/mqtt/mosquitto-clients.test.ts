/** mosquitto_pub, mosquitto_sub and mosquitto_rr, with both protocol versions. */
import { deepEqual, equal } from "node:assert/strict";
import { once } from "node:events";
import { type Program, Running, skipWithout } from "../servers.ts";
import {
  type Case,
  certificates,
  installed,
  onOneBroker,
  type Scene,
  skipUnless,
  VERSIONS,
} from "./brokers.ts";
import { Device, EVERY_QOS, natsClient } from "./clients.ts";

const PUB = installed("mosquitto_pub", "mosquitto-clients");
const SUB = installed("mosquitto_sub", "mosquitto-clients");
const RR = installed("mosquitto_rr", "mosquitto-clients");
const missing = skipWithout(PUB, SUB, RR);

/** Prints topic, payload, QoS and retain flag. */
const FORMAT = ["-F", "%t|%p|%q|%r"];

/** The three programs, with the arguments that every call in a case shares. */
function tools({ t, broker, id }: Scene, ...common: readonly string[]) {
  const start = (program: Program, args: readonly string[]) => {
    const address = ["-h", "127.0.0.1", "-p", String(broker.port)];
    const command = [...program.command, ...address, ...common, ...args];
    const running = new Running(t, command, broker.process.dir);
    const closed = once(running.child, "close");
    /** Waits for exit code 0, and returns the printed lines. */
    const output = async (): Promise<string[]> => {
      equal((await closed)[0], 0, running.text);
      return running.text.split("\n").filter((line) => line !== "" && !line.includes("ready"));
    };
    return { running, output };
  };
  const pub = (...args: string[]) => start(PUB, args).output();
  return {
    pub,
    sub: (...args: string[]) => start(SUB, args).output(),
    rr: (...args: string[]) => start(RR, args).output(),
    /** Runs mosquitto_sub for `count` messages. A retained one shows that it has subscribed. */
    listen: async (count: number, ...args: string[]) => {
      await pub("-t", `ready/${id}`, "-m", "ready", "-r", "-q", "1");
      const listener = start(SUB, [...args, "-t", `ready/${id}`, "-C", String(count + 1)]);
      await listener.running.said(/ready/);
      return listener;
    },
  };
}

function commonCases(flag: string): Case[] {
  return [
    ...EVERY_QOS.map<Case>((qos) => ({
      name: `mosquitto_sub receives 50 messages of mosquitto_pub at QoS ${qos}`,
      async run(scene) {
        const { id } = scene;
        const { pub, listen } = tools(scene, "-V", flag, "-q", String(qos));
        const listener = await listen(50, "-t", `${id}/#`, ...FORMAT);
        await pub("-t", `${id}/a`, "-m", "21.5", "--repeat", "50");
        deepEqual(await listener.output(), Array(50).fill(`${id}/a|21.5|${qos}|0`));
      },
    })),
    {
      name: "a retained message reaches a later subscriber",
      async run(scene) {
        const { pub, sub } = tools(scene, "-V", flag, "-q", "1");
        await pub("-t", scene.id, "-m", "on", "-r");
        deepEqual(await sub("-t", scene.id, "-C", "1", ...FORMAT), [`${scene.id}|on|1|1`]);
      },
    },
    {
      name: "a killed mosquitto_sub leaves its will",
      async run(scene) {
        const { id } = scene;
        const { listen } = tools(scene, "-V", flag, "-q", "1");
        const will = ["--will-topic", id, "--will-payload", "offline", "--will-qos", "1"];
        const device = await listen(10, ...will);
        const watcher = await listen(1, "-t", id, ...FORMAT);
        device.running.child.kill("SIGKILL");
        deepEqual(await watcher.output(), [`${id}|offline|1|0`]);
      },
    },
    {
      name: "a persistent session delivers a backlog larger than the client's window at QoS 2",
      needs: flag === "mqttv5" ? ["strict conformance"] : [],
      async run(scene) {
        const { id } = scene;
        const { pub, sub } = tools(scene, "-V", flag, "-q", "2", "-t", id);
        await sub("-c", "-i", id, "-E");
        await pub("-m", "queued", "--repeat", "50");
        const lines = await sub("-c", "-i", id, "-C", "50", ...FORMAT);
        deepEqual(lines, Array(50).fill(`${id}|queued|2|0`));
      },
    },
    {
      name: "a shared subscription receives a topic with spaces",
      needs: ["shared subscriptions", "topics with spaces"],
      async run(scene) {
        const { pub, listen } = tools(scene, "-V", flag, "-q", "1");
        const topic = `${scene.id}/Living room lamp`;
        const listener = await listen(1, "-t", `$share/workers/${topic}`, ...FORMAT);
        await pub("-t", topic, "-m", "on");
        deepEqual(await listener.output(), [`${topic}|on|1|0`]);
      },
    },
    {
      name: "mosquitto_rr gets the answer of an MQTT service",
      async run(scene) {
        const { t, broker, id } = scene;
        const protocolVersion = flag === "mqttv5" ? 5 : 4;
        const service = await Device.connect(t, broker.port, { protocolVersion });
        await service.subscribe(`${id}/ask`);
        const { rr } = tools(scene, "-V", flag);
        const answer = rr("-t", `${id}/ask`, "-e", `${id}/answer`, "-m", "6 x 7");
        const request = await service.messages.next();
        equal(request.properties?.responseTopic, flag === "mqttv5" ? `${id}/answer` : undefined);
        await service.publish(`${id}/answer`, `${String(request.payload)} = 42`);
        deepEqual(await answer, ["6 x 7 = 42"]);
      },
    },
  ];
}

const mqtt5Cases: Case[] = [
  {
    name: "properties pass from mosquitto_pub to mosquitto_sub, user properties in their order",
    async run(scene) {
      const { pub, listen } = tools(scene, "-V", "mqttv5", "-q", "1");
      const listener = await listen(1, "-t", scene.id, "-F", "%p|%C|%R|%P");
      const properties = [
        ["content-type", "text/plain"],
        ["response-topic", "answers/1"],
        ["user-property", "b", "1"],
        ["user-property", "a", "2"],
        ["user-property", "b", "3"],
      ].flatMap((property) => ["-D", "publish", ...property]);
      await pub("-t", scene.id, "-m", "x", ...properties);
      deepEqual(await listener.output(), ["x|text/plain|answers/1|b:1 a:2 b:3"]);
    },
  },
  {
    name: "mosquitto_rr gets the answer of a NATS service",
    needs: ["Frond's extensions"],
    async run(scene) {
      const { t, broker, id } = scene;
      const nc = await natsClient(t, broker.natsPort);
      nc.subscribe(`${id}.ask`, { callback: (_, m) => void m.respond(`${m.string()} = 42`) });
      await nc.flush();
      const { rr } = tools(scene, "-V", "mqttv5");
      deepEqual(await rr("-t", `${id}/ask`, "-e", `${id}/answer`, "-m", "6 x 7"), ["6 x 7 = 42"]);
    },
  },
];

for (const { name, flag, needs } of VERSIONS) {
  onOneBroker(`mosquitto clients, ${name}`, { skip: missing || skipUnless(...needs) }, [
    ...commonCases(flag),
    ...(flag === "mqttv5" ? mqtt5Cases : []),
  ]);
}

onOneBroker(
  "mosquitto clients with TLS",
  { skip: missing, tls: true },
  VERSIONS.map(({ name, flag, needs }) => ({
    name,
    needs,
    async run(scene) {
      const { pub, listen } = tools(scene, "-V", flag, "-q", "1", "--cafile", certificates.ca);
      const listener = await listen(1, "-t", scene.id, ...FORMAT);
      await pub("-t", scene.id, "-m", "private");
      deepEqual(await listener.output(), [`${scene.id}|private|1|0`]);
    },
  })),
);
