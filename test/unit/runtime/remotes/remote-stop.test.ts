/** A remote that is stopped while it waits for something. */
import assert from "node:assert/strict";
import { createServer, type AddressInfo } from "node:net";
import { once } from "node:events";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type LeafRemoteOptions, optionsFromObject } from "../../../../src/config/index.ts";
import { nodePlatform } from "../../../../src/platform/platform.ts";
import type { RemoteHost } from "../../../../src/runtime/remotes/host.ts";
import { Remote } from "../../../../src/runtime/remotes/remote.ts";

/** A port that takes connections, and a remote's options for it. */
async function listener(t: TestContext): Promise<LeafRemoteOptions> {
  const hub = createServer((socket) => {
    socket.on("error", () => {}).resume();
    t.after(() => socket.destroy());
  });
  hub.listen(0, "127.0.0.1");
  await once(hub, "listening");
  t.after(() => hub.close());
  const { port } = hub.address() as AddressInfo;
  const url = `nats-leaf://127.0.0.1:${port}`;
  const [options] = optionsFromObject({ leafnodes: { remotes: [{ url }] } }).options.leafnodes
    .remotes;
  assert.ok(options !== undefined);
  return options;
}

test("a remote that is stopped while its account is looked up opens no link", async (t) => {
  const options = await listener(t);
  let asked = false;
  let opened = 0;
  let found: (fault: null) => void = () => {};
  const host = {
    platform: nodePlatform(),
    options: optionsFromObject({}).options,
    log: () => {},
    accountFault: () => {
      asked = true;
      return new Promise<null>((resolve) => (found = resolve));
    },
    hub: { open: () => void opened++ },
    closeLink: () => {},
  };
  const remote = new Remote(1, options, host as unknown as RemoteHost, () => {});
  remote.start();
  // oxlint-disable-next-line eslint/no-unmodified-loop-condition -- `accountFault` above sets it
  while (!asked) await sleep(5);
  remote.stop("Client Closed", true);
  found(null);
  await sleep(50);
  assert.equal(opened, 0);
  assert.equal(remote.state, "stopped");
});

test("an exception fails only a remote's current attempt, and the usual backoff follows", async (t) => {
  const options = await listener(t);
  const lines: string[] = [];
  let asked = 0;
  const host = {
    platform: nodePlatform(),
    options: optionsFromObject({ leafnodes: { reconnect: 1 } }).options,
    log: (_level: string, _label: string, text: string) => void lines.push(text),
    accountFault: () => {
      if (++asked < 3) throw new Error("a defect");
      return Promise.resolve("no such account");
    },
    events: { failed: () => {} },
    closeLink: () => {},
  };
  const remote = new Remote(1, options, host as unknown as RemoteHost, () => {});
  remote.start();
  t.after(() => remote.stop("Client Closed", true));
  while (remote.lastError !== "no such account") await sleep(5);
  assert.ok(remote.attempts >= 3);
  assert.equal(lines.filter((line) => line.startsWith("Internal error in remote")).length, 2);
});
