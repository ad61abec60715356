/** Logins and spools in the wrong place or form get advice. */
import { deepEqual, doesNotMatch, match } from "node:assert/strict";
import { test } from "node:test";
import { loadConfigText, mistakeWarnings } from "../../../src/config/index.ts";
import { nodeHost } from "../../../src/platform/host.ts";

function said(text: string): string {
  try {
    return mistakeWarnings(loadConfigText(nodeHost(), text, "a.conf").origin.places).join("\n");
  } catch (error) {
    return (error as Error).message;
  }
}

const remote = (body: string) => said(`leafnodes { remotes = [{ ${body} }] }`);

test("a login beside a remote's URL is sent into the URL", () => {
  for (const key of ["user", "password", "Username", "pass"]) {
    const text = remote(`url: "tls://hub", ${key}: hunter2`);
    match(text, /put USER:PASSWORD@ before the host name[^]*unknown field/);
    doesNotMatch(text, /hunter2/);
  }
  match(remote('url: "tls://hub", token: t'), /put TOKEN@ before/);
});

test("a misplaced spool is sent into the remote", () => {
  const spool = "spool { subjects: [a] }";
  match(said(spool), /move it into a remote/);
  match(said(`leafnodes { ${spool} }`), /move it into a remote/);
  match(remote(`url: "tls://hub" }, { ${spool}`), /never sent; move it into the braces/);
  match(remote('url: "tls://hub", max_age: "1h"'), /move it into spool/);
});

test("a password with a reserved character gets its escape, and is not shown", () => {
  for (const [password, escape] of [
    ["hun#ter2", "%23"],
    ["hun@te#r2", "%23"],
    ["123#hunter2", "%23"],
    ["hun/ter2", "%2F"],
    ["hun?ter2", "%3F"],
    ["hun%ter2", "%25"],
  ]) {
    const text = remote(`url: "tls://me:${password}@hub:7422"`);
    match(text, new RegExp(`write ${escape} for .* %40 for`));
    doesNotMatch(text, /hun|r2/);
  }
});

test("logins and variables that work get no advice", () => {
  const urls = ["tls://me:p@ss@hub", "tls://me:p%23ss@hub", "wss://me:p@hub:443/a@b"];
  deepEqual(
    urls.map((url) => remote(`url: "${url}"`)),
    ["", "", ""],
  );
  deepEqual(
    said('spool = { subjects: [a] }\nleafnodes { remotes = [{ url: "tls://h", spool: $spool }] }'),
    "",
  );
});
