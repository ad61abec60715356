/** The order in which a remote tries the forms of its token, on virtual time. */
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import type { LeafRemoteOptions } from "../../../src/config/index.ts";
import type { Link } from "../../../src/core/index.ts";
import { loginOf } from "../../../src/server/fleet/login.ts";
import { TokenLogin } from "../../../src/leaf/remotes/token-login.ts";

const FIXED = { urls: [{ hasTokenOption: true }] };
const FETCHED = { urls: [], secrets: { token: () => "t" } };

/** One attempt every 20 s. In `verdicts`, "+" accepts an attempt and "-" refuses it. */
function forms(
  remote: object,
  peerVersion: string,
  verdicts: string,
  tokenAt = (_i: number) => "t",
): string {
  const login = new TokenLogin();
  return Array.from(verdicts, (verdict, i) => {
    const link = { leaf: { peerVersion, lastError: "Authorization Violation" } } as Link;
    const token = tokenAt(i);
    const sent = login.present(
      { user: token, authToken: token },
      remote as LeafRemoteOptions,
      link,
    );
    deepEqual(loginOf(sent).name, "", "no placeholder becomes the name of a fleet device");
    if (verdict === "+") login.linkUp(link);
    login.linkClosed(link, i * 20_000);
    return sent.user !== token ? "alone" : sent.nkey === undefined ? "plain" : "masked";
  }).join(" ");
}

test("an unchanged token omits the placeholder nkey after a minute of refusals", () => {
  for (const remote of [FIXED, FETCHED])
    deepEqual(forms(remote, "2.15.3", "----++"), "alone masked alone masked plain plain");
});

test("2.15 cannot log a JWT, a renewed token, or a token that it has accepted alone", () => {
  for (const tokenAt of [() => "eyJhbGciOiJub25lIn0.e30.c2ln", (i: number) => `t${i}`])
    deepEqual(
      forms(FETCHED, "2.15.3", "------", tokenAt),
      "alone masked alone masked alone masked",
    );
  const renewedLate = (i: number) => (i < 4 ? "old" : "new");
  deepEqual(forms(FETCHED, "2.15.3", "-----", renewedLate), "alone masked alone masked masked");
  for (const remote of [FIXED, FETCHED])
    deepEqual(forms(remote, "2.15.3", "+-----"), "alone alone masked alone masked alone");
});

test("a new token is masked again after the hub has accepted an unmasked one", () => {
  const tokenAt = (i: number) => (i < 5 ? "name" : `t${i}`);
  deepEqual(
    forms(FETCHED, "2.15.3", "----+--", tokenAt),
    "alone masked alone masked plain masked alone",
  );
});

test("after a masked login has worked, only a fixed token is ever unmasked", () => {
  deepEqual(forms(FETCHED, "2.15.3", "-+-----"), "alone masked masked masked masked masked masked");
  deepEqual(forms(FIXED, "2.15.3", "-+-----"), "alone masked masked masked masked masked plain");
});

test("an expired token does not change the form that the hub has accepted", () => {
  deepEqual(forms(FETCHED, "2.15.3", "-+-+"), "alone masked masked masked");
  deepEqual(forms(FETCHED, "2.10.29", "+--+"), "alone alone alone alone");
});

test("a fixed token becomes the user name when an open hub starts to require one", () => {
  deepEqual(forms(FIXED, "2.10.29", "+-+"), "alone alone plain");
});
