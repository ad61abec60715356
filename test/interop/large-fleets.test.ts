/** Follows both ways of docs/fleets/large-fleets.md as printed, with a folder in the place of each machine. */
import { deepEqual, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { flagOf, PORT_NAMES } from "../../src/office/setup/ports.ts";
import { reservePorts } from "../support/ports.ts";
import { blockOf } from "./generated/manual.ts";
import { reload, Site, stop } from "./generated/site.ts";
import { natsCli, natsServer, type Running, skipWithout, until } from "./servers.ts";

const block = (words: string): string => blockOf("fleets/large-fleets", words);
const MEMBERS = ["127.0.0.1", "127.0.0.2", "127.0.0.3"];

/** Runs a block at the office. `elsewhere` stands in for a line that belongs on another machine. */
async function follow(site: Site, text: string, elsewhere: (line: string) => unknown) {
  for (const part of text.split(/^(sudo .*)$/m))
    if (part.startsWith("sudo")) await elsewhere(part);
    else if (part.trim() !== "") site.run(part);
}

/** Starts an installed device on ports of its own, with a program that answers on `valve`. */
async function startDevice(site: Site, name: string) {
  const [port, monitorPort, mqttPort] = await reservePorts(3);
  site.edit(`${name}/server.conf`, /^listen: .*/m, `listen: "127.0.0.1:${port}"`);
  site.edit(`${name}/server.conf`, /^http: .*/m, `http: "127.0.0.1:${monitorPort}"`);
  site.edit(`${name}/server.conf`, /^mqtt .*/m, `mqtt { listen: "127.0.0.1:${mqttPort}" }`);
  const server = await site.start(name);
  await server.said(/Connected leafnode/);
  const client = `frond --no-context --server 127.0.0.1:${port}`;
  await site.background(`${client} reply valve ${name}-closed`).said(/Listening/);
  return { server, publish: (value: string) => site.run(`${client} pub tank.level ${value}`) };
}

function prints(site: Site, script: string, wanted: RegExp): Promise<unknown> {
  let text = "";
  return until(
    () => `${wanted} in ${text}`,
    () => wanted.test(({ text } = site.shell(script)).text),
  );
}

test("one office lists two fleets, also while one hub is down", async (t) => {
  const site = await Site.create(t, "");
  let text = block("create north");
  for (const fleet of ["north", "south"]) {
    const ports = await reservePorts(PORT_NAMES.length);
    const flags = PORT_NAMES.map((name, i) => `${flagOf(name)} ${ports[i]}`).join(" ");
    text = text.replace(`--hub ${fleet}.example.com`, `--hub localhost ${flags}`);
  }
  const hubs: Running[] = [];
  await follow(site, text, async (line) => {
    const fleet = line.includes("north") ? "north" : "south";
    site.run(`frond fleet install ${fleet}/hubs/localhost.tar --dir ${fleet}-hub`);
    hubs.push(await site.start(`${fleet}-hub`));
  });
  site.run("frond fleet install south/devices/pump-2.tar --dir pump-2");
  await site.start("pump-2");
  await prints(site, block("for fleet"), /^north\tpump-1\toffline\nsouth\tpump-2\tonline$/m);
  await stop(hubs[0] as Running);
  const listed = site.shell(`export NATS_TIMEOUT=10s\n${block("for fleet")}`);
  equal(listed.stdout, "south\tpump-2\tonline\n");
  match(listed.text, /error/);
});

test(
  "two accounts on three members get readings and requests, also after a member is killed",
  { skip: skipWithout(natsServer) || skipWithout(natsCli) },
  async (t) => {
    const site = await Site.create(t, MEMBERS.join(" "));
    const installMembers = () => {
      for (const host of MEMBERS)
        site.run(`frond fleet install acme/hubs/${host}.tar --dir ${host}`);
    };
    installMembers();
    const members = await Promise.all(MEMBERS.map((host) => site.start(host, natsServer)));
    await until("a leader", () => members.some(({ text }) => /new .*metadata leader/.test(text)));
    site.run("frond fleet issue acme pump-1");
    site.install("pump-1");
    const first = await startDevice(site, "pump-1");

    site.run(block("--context acme stream edit"));
    await follow(site, block("account add"), async () => {
      installMembers();
      for (const member of members) await reload(member);
    });
    equal(first.server.text.match(/Connected leafnode/g)?.length, 1, "the reload kept the link");
    site.run(block("mkdir"));
    await follow(site, block("issue acme-2"), () =>
      site.run("frond fleet install acme-2/devices/pump-2.tar --dir pump-2"),
    );
    const second = await startDevice(site, "pump-2");

    const bothWork = async (value: string): Promise<void> => {
      const [readings = "", request = ""] = block("fleet readings").split("\n");
      for (const [context, name, device] of [
        ["acme", "pump-1", first],
        ["acme-2", "pump-2", second],
      ] as const) {
        const own = (line: string) => line.replace("acme-2", context).replace("pump-2", name);
        device.publish(value);
        await prints(site, own(readings), new RegExp(`tank.level .* ${value}$`, "m"));
        // The ID makes the repeats during an election one request.
        await prints(site, `${own(request)} --id shut-${value}`, new RegExp(`${name}-closed`));
      }
    };
    await bothWork("41");
    const listed = site.run(block("for fleet").replace("north south", "acme acme-2"));
    deepEqual(listed.match(/^acme.*/gm), ["acme\tpump-1\tonline", "acme-2\tpump-2\tonline"]);

    const used = MEMBERS.findIndex((host) => second.server.text.includes(`leafnode to "${host}"`));
    members[used]?.child.kill("SIGKILL");
    await bothWork("42");

    site.edit("acme-2/device.conf", "max_age: 0", "max_age: 8d");
    match(site.run("frond fleet push acme-2 '*'"), /1 done/);
    site.refuses("frond fleet create acme-2", /ca-key.pem/);
    site.refuses("frond fleet revoke acme-2 pump-2", /To finish/);
    installMembers();
    for (const member of members.filter((_, i) => i !== used)) await reload(member);
    await second.server.said(/Revoked|Authorization Violation/i);
    first.publish("43");
    await prints(site, "frond --context acme fleet readings pump-1", / 43$/m);
  },
);
