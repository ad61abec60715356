/** A certificate whose name only resembles a user's name does not log in as that user. */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { test } from "node:test";
import { certificateUser } from "../../../../src/auth/users/certificate-user.ts";
import { describeCertificate } from "../../../../src/transports/node/tls/certificates.ts";
import { issue, type CertificateRequest } from "../../transports/x509.ts";

const INVISIBLE = " \t\n\r\v\f\0\u0085\u00A0\u1680\u2003\u200B\u2028\u202F\u3000\uFEFF".split("");

function userOf(request: CertificateRequest, ...users: readonly string[]): string | null {
  const certificate = describeCertificate(new X509Certificate(issue(request).cert));
  const lookup = {
    byName: (name: string) => (users.includes(name) ? name : null),
    candidates: () => users.map((name) => [name, name] as const),
  };
  return certificateUser(
    { version: "1.3", cipher: "", peerCertificates: [certificate] },
    lookup,
    () => {},
    1,
  );
}

test("white space around a name in a certificate is part of the name", () => {
  for (const name of INVISIBLE.flatMap((mark) => [`${mark}admin`, `admin${mark}`])) {
    const request = {
      subject: `/CN=${name}`,
      altNames: [`DNS:${name}`, `email:${name}`, `URI:${name}`],
    };
    assert.equal(userOf(request, "CN=admin", "admin"), null, encodeURI(name));
  }
  const padded = "CN=\u00A0admin";
  assert.equal(userOf({ subject: `/${padded}` }, "CN=admin", padded), padded);
  assert.equal(userOf({ subject: "/CN=admin" }, padded), null);
});

test("separators inside a value do not start another name", () => {
  for (const name of [
    "admin,O=a",
    "admin+O=a",
    "admin + O=a",
    "admin\nO=a",
    "admin\\,O=a",
    "\\61dmin",
  ]) {
    const request = { subject: `/CN=${name}`, altNames: ["DNS:a, DNS:admin", 'URI:"admin"'] };
    assert.equal(userOf(request, "CN=admin,O=a", "CN=admin+O=a", "CN=admin", "admin"), null, name);
  }
});

test("spaces around the parts of a configured name are padding", () => {
  assert.equal(userOf({ subject: "/O=a/CN=admin" }, "CN = admin , O = a"), "CN = admin , O = a");
});
