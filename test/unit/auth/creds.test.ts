import assert from "node:assert/strict";
import { test } from "node:test";
import {
  decoratedJwt,
  parseCredentials,
  sections,
  signatureFault,
  signNonce,
} from "../../../src/auth/index.ts";
import { Key, NONCE, TestCrypto } from "./fixtures.ts";

const crypto = new TestCrypto();
const user = new Key("user");
const CREDS = `-----BEGIN NATS USER JWT-----
eyJ0.eyJq-_.c2ln=
------END NATS USER JWT------

************************* IMPORTANT *************************
NKEY Seed printed below can be used to sign and prove identity.
NKEYs are sensitive and should be treated as secrets.

-----BEGIN USER NKEY SEED-----
${user.seed}
------END USER NKEY SEED------

*************************************************************
`;

test("a creds file holds a JWT and a seed, whatever its line ends", () => {
  for (const text of [CREDS, CREDS.replaceAll("\n", "\r\n"), `\n\n${CREDS}`, CREDS.trimEnd()]) {
    assert.deepEqual(sections(text), ["eyJ0.eyJq-_.c2ln=", user.seed]);
    assert.equal(decoratedJwt(text), "eyJ0.eyJq-_.c2ln=");
  }
});

const SAVED_FORMS = {
  CR: CREDS.replaceAll("\n", "\r"),
  BOM: `\uFEFF${CREDS}`,
  "BOM read as Latin-1": Buffer.from(`\uFEFF${CREDS}`).toString("latin1"),
  "UTF-16": Buffer.from(`\uFEFF${CREDS}`, "utf16le").toString("latin1"),
  indented: CREDS.replaceAll(/^/gm, "  "),
  "trailing blanks": CREDS.replaceAll("\n", " \n"),
  "double spaced": CREDS.replaceAll("\n", "\n\n"),
  "one line": CREDS.replaceAll("\n", " "),
  "text before the first line": `creds: ${CREDS}`,
  "a hyphenated label": CREDS.replaceAll("USER JWT", "USER-JWT"),
  "only dashes": CREDS.replaceAll(/^-.*-$/gm, "--------"),
  "a YAML document": `---\nname\n${CREDS}`,
  "a bare seed": CREDS.replaceAll(/^.*NKEY SEED.*\n/gm, ""),
  "short labels": CREDS.replaceAll(/^-.*-$/gm, "--- KEY ---"),
  twice: CREDS + CREDS,
};

for (const [form, text] of Object.entries(SAVED_FORMS)) {
  test(`a creds file is read in this form: ${form}`, () => {
    assert.deepEqual(parseCredentials(text), { jwt: "eyJ0.eyJq-_.c2ln=", seed: user.seed });
  });
}

test("an unusable creds file is refused with the reason", () => {
  assert.equal(parseCredentials(""), "has no JWT");
  assert.equal(parseCredentials("-".repeat(100_000)), "has no JWT");
  assert.equal(parseCredentials(CREDS.slice(120)), "has no JWT");
  assert.equal(parseCredentials(CREDS.slice(0, 120)), "has no seed");
  assert.equal(parseCredentials(CREDS.replace(user.seed, "SUX")), "has malformed seed");
});

test("a file without sections is read whole", () => {
  assert.equal(decoratedJwt("eyJ0.x.y\n"), "eyJ0.x.y");
});

test("a seed proves who holds it by signing a nonce", () => {
  const signature = signNonce(crypto, user.seed, NONCE);
  assert.equal(
    signatureFault(crypto, user.public, signature ?? "", { nonce: NONCE, kind: "client" }),
    null,
  );
  assert.equal(signNonce(crypto, "SUX", NONCE), null);
});

test("an incomplete section is not read as a section", () => {
  assert.deepEqual(sections(""), []);
  assert.deepEqual(sections(CREDS.slice(0, 120)), ["eyJ0.eyJq-_.c2ln="]);
  assert.deepEqual(sections(CREDS.replace("-----BEGIN USER NKEY SEED-----", "BEGIN")), [
    "eyJ0.eyJq-_.c2ln=",
  ]);
});
