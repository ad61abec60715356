/** Rows about `frond/browser`: the size of its bundle, and its local message rate in Chromium. */

import { once } from "node:events";
import { createServer } from "node:http";
import { browserBundle } from "../lib/browser-bundle.mjs";

/** Runs in the page: publishes 128 bytes at a time to a subscriber of the same leaf node. */
const LOCAL_RATE = `async (seconds) => {
  const leaf = await (await import("/page.js")).startLeaf();
  const payload = new Uint8Array(128);
  let received = 0;
  leaf.subscribe("bench", () => received++);
  const measure = async (duration) => {
    const began = performance.now();
    received = 0;
    while (performance.now() - began < duration) {
      for (let i = 0; i < 1000; i++) leaf.publish("bench", payload);
      await leaf.flush();
    }
    return (1000 * received) / (performance.now() - began);
  };
  await measure(300 * seconds);
  return measure(1000 * seconds);
}`;

/** @type {import("./row.mjs").Row[]} */
export const browserRows = [
  {
    name: "browser: size",
    frondOnly: true,
    metrics: {
      leaf: { label: "browser: the leaf node, gzipped", unit: "KB", better: "lower", below: 116 },
      withSpool: {
        label: "browser: with a persistent spool, gzipped",
        unit: "KB",
        better: "lower",
      },
    },
    run: async ({ side }) => {
      const { gzipped } = await browserBundle(side.root);
      return {
        leaf: gzipped() / 1000,
        withSpool: gzipped("service", "indexed-disk", "tab-store") / 1000,
      };
    },
  },
  {
    name: "browser: local messages",
    frondOnly: true,
    metrics: {
      rate: {
        label: "browser: publish and receive in a page, 128 B",
        unit: "msgs/s",
        better: "higher",
      },
    },
    run: async ({ side, quick }) => {
      const { files } = await browserBundle(side.root);
      const site = createServer(({ url = "" }, response) => {
        const script = files.get(url.slice(1));
        response.setHeader("content-type", script === undefined ? "text/html" : "text/javascript");
        response.end(script);
      });
      /** @type {(() => unknown)[]} */
      const cleanups = [() => site.close()];
      try {
        await once(site.listen(0, "127.0.0.1"), "listening");
        const { port } = /** @type {import("node:net").AddressInfo} */ (site.address());
        const { startChromium } = await import(
          new URL("../../dist/test/interop/chromium/chromium.js", import.meta.url).href
        );
        const browser = await startChromium({ after: cleanups.push.bind(cleanups) });
        const page = await browser.newPage();
        await page.goto(`http://127.0.0.1:${port}`);
        return { rate: await page.evaluate(`(${LOCAL_RATE})(${quick ? 0.3 : 3})`) };
      } finally {
        await Promise.all(cleanups.map((cleanup) => cleanup()));
      }
    },
  },
];
