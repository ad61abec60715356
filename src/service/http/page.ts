/**
 * The service's web page, which is static. Its script gets everything else from the API, and its
 * content security policy forbids requests to other sites.
 */
import { createHash } from "node:crypto";
import type { HttpAnswer } from "./http-server.ts";
import { SCRIPT } from "./page-script.js";
import { STYLE } from "./page-style.ts";

const hashOf = (text: string): string =>
  `'sha256-${createHash("sha256").update(text).digest("base64")}'`;

const BODY = `<header>
  <h1 id="name">NATS</h1>
  <p class="lead" id="lead">Open an account on this NATS service, choose a plan, and connect your own servers as leaf nodes.</p>
</header>

<main id="home">
  <section aria-labelledby="join">
    <h2 id="join">Join with three commands</h2>
    <ol class="steps">
      <li><p>Add this service to nsc</p><code id="operator-command"></code></li>
      <li><p>Open an account</p><code id="account-command"></code></li>
      <li><p>Make a user; its credentials let clients and leaf nodes in</p><code id="user-command"></code></li>
    </ol>
  </section>

  <section aria-labelledby="connect-title" id="connect" hidden>
    <h2 id="connect-title">Connect</h2>
    <div id="client-part"><p>Clients connect with their credentials to</p><code id="client-url"></code></div>
    <div id="leaf-part">
      <p>Leaf nodes connect to</p><code id="leaf-url"></code>
      <p>To run one, choose a plan with leaf nodes and save this as <kbd>leaf.conf</kbd></p><code id="leaf-conf"></code>
      <p class="note">Start it with <kbd>frond-server -c leaf.conf</kbd> or <kbd>nats-server -c leaf.conf</kbd>.</p>
    </div>
  </section>

  <section aria-labelledby="plans-title">
    <h2 id="plans-title">Plans</h2>
    <ul id="plans" class="plans"></ul>
    <p>Change your plan with</p>
    <code id="edit-command"></code>
    <p class="note" id="install-hint"></p>
  </section>

  <section aria-labelledby="account-title">
    <h2 id="account-title">Your account</h2>
    <p>There are no passwords. You log in with your account's key, which stays with you.</p>
    <form id="ask">
      <label for="id">Public key of the account</label>
      <div class="row">
        <input id="id" required pattern="\\s*A[A-Z2-7]{55,110}\\s*" autocomplete="off" autocapitalize="characters" spellcheck="false" placeholder="A…" aria-describedby="id-hint" title="56 characters that begin with A">
        <button>Continue</button>
      </div>
      <p class="note" id="id-hint"><kbd>nsc describe account</kbd> shows it as Account ID.</p>
    </form>
    <form id="prove" hidden>
      <p>Sign this on your machine. It is valid for five minutes.</p>
      <code id="sign"></code>
      <label for="proof">What the command printed</label>
      <textarea id="proof" rows="3" required autocomplete="off" spellcheck="false"></textarea>
      <button>Show my account</button>
    </form>
    <div id="account" hidden tabindex="-1"></div>
  </section>
</main>

<main id="verify" hidden>
  <section>
    <h2>Confirm your address</h2>
    <p>This gives your account the plan that was asked for.</p>
    <button id="confirm">Confirm</button>
  </section>
</main>
<p id="message" role="status" aria-live="polite"></p>
<p id="back" hidden><a href="./">Go to the plans and your account</a></p>`;

const PAGE = `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Accounts and plans</title>
<link rel="icon" href="data:,">
<style>${STYLE}</style>
</head>
<body>
${BODY}
<script>${SCRIPT}</script>
</body>
</html>
`;

const POLICY = [
  "default-src 'none'",
  `style-src ${hashOf(STYLE)}`,
  `script-src ${hashOf(SCRIPT)}`,
  "connect-src 'self'",
  "img-src data:",
  "form-action 'none'",
  "base-uri 'none'",
  "frame-ancestors 'none'",
].join("; ");

export function pageAnswer(): HttpAnswer {
  return {
    status: 200,
    type: "text/html; charset=utf-8",
    body: PAGE,
    // The link in a mail contains a secret, which must not leak through the referrer.
    headers: { "content-security-policy": POLICY, "referrer-policy": "no-referrer" },
  };
}
