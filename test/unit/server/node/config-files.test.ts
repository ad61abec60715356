/** Configuration files on disk, in the encodings that Windows tools write. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { hasBrokenBytes, loadConfig } from "../../../../src/config/index.ts";
import { nodeHost, textOfFile } from "../../../../src/platform/host.ts";

const ENCODINGS = {
  "UTF-8": (text: string) => Buffer.from(text),
  "UTF-16LE": (text: string) => Buffer.from(text, "utf16le"),
  "UTF-16BE": (text: string) => Buffer.from(text, "utf16le").swap16(),
};

for (const [name, encode] of Object.entries(ENCODINGS)) {
  test(`a file and its include load as ${name} with a byte order mark`, (t) => {
    const folder = mkdtempSync(join(tmpdir(), "frond-encoding-"));
    t.after(() => rmSync(folder, { recursive: true }));
    writeFileSync(join(folder, "a.conf"), encode("\uFEFFport: 4333\r\ninclude b.conf\r\n"));
    writeFileSync(join(folder, "b.conf"), encode("\uFEFF# Name\r\nserver_name: küche\r\n"));
    const { port, serverName } = loadConfig(nodeHost(), join(folder, "a.conf")).options;
    assert.deepEqual({ port, serverName }, { port: 4333, serverName: "küche" });
  });
}

test("a file's text has no byte order mark, and decoding leaves its bytes as they are", () => {
  for (const encode of Object.values(ENCODINGS)) {
    const bytes = encode("\uFEFFrat: \u{1F400}");
    assert.equal(textOfFile(bytes), "rat: \u{1F400}");
    assert.deepEqual(bytes, encode("\uFEFFrat: \u{1F400}"));
    assert.equal(hasBrokenBytes(textOfFile(bytes)), false);
  }
  assert.equal(hasBrokenBytes(textOfFile(Buffer.from("t\xFCr", "latin1"))), true);
});
