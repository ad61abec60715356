/** Nobody learns a way around a `FaultProxy` from the addresses that a server announces. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { S2Decoder } from "../../../src/core/bytes/s2/decode.ts";
import { S2Encoder } from "../../../src/core/bytes/s2/encode.ts";
import { startServer } from "../../../src/server/index.ts";
import { FaultProxy } from "../../../src/testing/servers/fault-proxy.ts";
import { GossipFilter } from "../../../src/testing/servers/gossip-filter.ts";

const info = (urls: string) =>
  `INFO {"client_id":1,"connect_urls":[${urls}],"leafnode_urls":[${urls}]} \r\n`;
const [REAL, PROXIED] = [info('"10.0.0.1:1","[::1]:2"'), info('"proxy:1"')];
const MESSAGE = `LMSG a ${REAL.length}\r\n${REAL}\r\n`;

function filtered(input: Buffer, step: number): Buffer {
  const filter = new GossipFilter("proxy:1");
  const out = [];
  for (let at = 0; at < input.length; at += step) {
    out.push(filter.filter(input.subarray(at, at + step)));
  }
  return Buffer.concat(out);
}

for (const step of [1, 7, 10_000]) {
  test(`INFO lines change and payloads do not, in pieces of ${step} bytes`, () => {
    const plain = Buffer.from(`${REAL}PING\r\n${MESSAGE}${REAL}`);
    assert.equal(filtered(plain, step).toString(), `${PROXIED}PING\r\n${MESSAGE}${PROXIED}`);

    const pieces: Uint8Array[] = [Buffer.from(REAL)];
    const encoder = new S2Encoder("s2_fast");
    for (const text of [MESSAGE.repeat(9), REAL.slice(0, 30), REAL.slice(30)]) {
      encoder.encode([Buffer.from(text)], pieces);
    }
    let text = "";
    const sink = { data: (part: Uint8Array) => (text += Buffer.from(part).toString()) };
    const compressed = filtered(Buffer.concat(pieces), step).subarray(PROXIED.length);
    assert.equal(new S2Decoder().read(compressed, { ...sink, room: () => Infinity }), null);
    assert.equal(text, MESSAGE.repeat(9) + PROXIED);

    const other = Buffer.from(`HTTP/1.1 101 OK\r\n\r\n${REAL}INF`);
    assert.deepEqual(filtered(other, step), other);
  });
}

for (const compression of ["off", "s2_fast"] as const) {
  test(`a leaf with compression ${compression} knows only the proxy`, async (t) => {
    const hub = await startServer({ leafnodes: { port: -1, compression } });
    t.after(() => hub.stop());
    const proxy = await FaultProxy.start({ port: hub.inner.leafPort });
    t.after(() => proxy.close());
    const url = `nats://127.0.0.1:${proxy.port}`;
    const leaf = await startServer({ leafnodes: { remotes: [{ url, compression }] } });
    t.after(() => leaf.stop());
    await leaf.ready({ links: true, timeout: 120_000 });
    const known = JSON.stringify(leaf.inner.remotes.all[0]?.urls);
    assert.ok(known.includes(`:${proxy.port}`) && !known.includes(`:${hub.inner.leafPort}`), known);
  });
}
