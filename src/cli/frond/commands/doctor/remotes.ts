/**
 * The doctor's checks of leaf remotes: URLs, accounts, subject lists, compression and duplicates.
 */
import { type LeafRemoteOptions, asksForTls, type ServerUrl } from "../../../../config/index.ts";
import { textsCollide } from "../../../../core/index.ts";
import { checkCredentials } from "./credential-files.ts";
import { dialsWithTls } from "../../../../runtime/remotes/remote-tls.ts";
import type { Examination } from "./finding.ts";

const HTTP_PORTS = [80, 8080, 8222];
/** The characters that Go's URL parser accepts before the `@`. */
const USERINFO = /^[A-Za-z0-9\-._:~!$&'()*+,;=%@]*$/;
export const LOCAL = /^(localhost|127\.\d+\.\d+\.\d+|::1)$/;
const JETSTREAM = [
  "$JS.API.>",
  "$JS.ACK.>",
  "$JS.FC.>",
  "$JSC.R.>",
  "$JS.M.>",
  "$JS.S.>",
  "$KV.>",
  "$O.>",
];

export function checkRemotes(exam: Examination): void {
  const { remotes } = exam.loaded.options.leafnodes;
  for (const [i, remote] of remotes.entries()) {
    const at = ["leafnodes", "remotes", i] as const;
    if (remote.disabled) {
      exam.add(
        "note",
        [...at, "disabled"],
        [
          "this remote is disabled",
          "it is not dialled until it is enabled and the server is reloaded",
          "remove the line when the link is wanted",
        ],
      );
    }
    if (remote.urls.length === 0) {
      exam.add(
        "error",
        [...at, "urls"],
        [
          "this remote has no URL",
          "an empty remote is accepted and never connects",
          "give it the leaf URL of its hub",
        ],
      );
    }
    for (const [k, url] of remote.urls.entries()) checkUrl(exam, i, k, url);
    checkUrlsTogether(exam, i, remote);
    checkTransport(exam, i, remote);
    checkAccount(exam, i, remote);
    checkSubjects(exam, i, remote);
    checkCredentials(exam, i, remote);
  }
  checkDuplicates(exam, remotes);
}

/** The option path of a remote's URL, which may be a single string instead of a list. */
export function urlPath(exam: Examination, i: number, k: number): (string | number)[] {
  const list = exam.loaded.origin.places.node("leafnodes", "remotes", i, "urls");
  const path = ["leafnodes", "remotes", i, "urls"];
  return list?.value.kind === "array" ? [...path, k] : path;
}

function checkUrl(exam: Examination, i: number, k: number, url: ServerUrl): void {
  const { options } = exam.loaded;
  const at = urlPath(exam, i, k);
  const raw = exam.raw(...at) ?? url.text;
  const authority = raw.replace(/^[a-z0-9+.-]+:\/\//i, "").replace(/[/?#].*$/, "");
  const [, userinfo = ""] = /^(.*)@/.exec(authority) ?? [];
  const address = authority.slice(userinfo === "" ? 0 : userinfo.length + 1);
  if (url.scheme.startsWith("ws") && !/:\d+$/.test(address)) {
    exam.add("error", at, [
      `${url.scheme}:// without a port means port 7422 here`,
      "for a leaf remote the default is the leaf port, not 80 or 443",
      `write the port: ${url.scheme}://${address}:${url.scheme === "ws" ? 80 : 443}`,
    ]);
  }
  const isOwn = LOCAL.test(url.host);
  const tcp = !url.scheme.startsWith("ws");
  if (isOwn && tcp && options.leafnodes.port > 0 && url.port === options.leafnodes.port) {
    exam.add("error", at, [
      "this remote is the server's own leaf listener",
      "the server would join itself: a loop, closed and retried every 30 s",
      "give the hub's address, or another port to the listener",
    ]);
  } else if (tcp && (url.port === 4222 || (isOwn && url.port === options.port))) {
    exam.add(isOwn && url.port === options.port ? "error" : "warning", at, [
      `port ${url.port} is a client port`,
      'a leaf link needs the leaf port of the hub, or it fails with "attempted to connect to wrong port"',
      "use the port of the hub's leafnodes block, usually 7422",
    ]);
  }
  if (tcp && HTTP_PORTS.includes(url.port)) {
    exam.add("warning", at, [
      `port ${url.port} is usually an HTTP port`,
      "an HTTP server sends no NATS greeting, so each attempt times out",
      "use the port of the hub's leafnodes block, usually 7422, or ws:// for its WebSocket port",
    ]);
  }
  if (userinfo !== "" && !USERINFO.test(userinfo)) {
    exam.add("warning", at, [
      "user or password in the URL holds characters that nats-server refuses there",
      "the file works with Frond but not with nats-server",
      "percent-encode them (encodeURIComponent), or use credentials or nkey",
    ]);
  }
  const remote = options.leafnodes.remotes[i];
  if (url.password !== null && remote && !dialsWithTls(remote, url) && !isOwn) {
    exam.add("warning", at, [
      "the password may cross the network unencrypted",
      "this remote uses TLS only if the hub requires it",
      "use tls:// (or a tls block), credentials or nkey",
    ]);
  }
}

function checkUrlsTogether(exam: Examination, i: number, remote: LeafRemoteOptions): void {
  const websocket = remote.urls.filter((url) => url.scheme.startsWith("ws")).length;
  if (websocket > 0 && websocket < remote.urls.length) {
    exam.add(
      "warning",
      ["leafnodes", "remotes", i, "urls"],
      [
        "this remote mixes WebSocket and TCP URLs",
        "nats-server refuses such a file",
        "put them into separate files if nats-server must read this one too",
      ],
    );
  }
}

function checkTransport(exam: Examination, i: number, remote: LeafRemoteOptions): void {
  const at = ["leafnodes", "remotes", i] as const;
  const secured = remote.urls.find((url) => asksForTls(url.scheme));
  if (secured !== undefined && remote.tls === null) {
    exam.add(
      "note",
      [...at, "urls"],
      [
        `${secured.scheme}:// without a tls block trusts only the system's certificate authorities`,
        "a hub with a private CA is refused; nats-server goes by the tls block, not by the scheme",
        "add tls { ca_file: … } to the remote",
      ],
    );
  }
  if (remote.tls?.insecure === true) {
    exam.add(
      "warning",
      [...at, "tls", "insecure"],
      [
        "certificates of the hub are not verified",
        "anyone on the network path can pose as the hub and read everything",
        "give ca_file instead",
      ],
    );
  }
  if (!remote.urls.some((url) => url.scheme.startsWith("ws"))) return;
  const { mode } = remote.compression;
  if (remote.wsCompression && mode !== "off") {
    exam.add(
      "warning",
      [...at, "wsCompression"],
      [
        "the link would be compressed twice, by WebSocket and by S2",
        "nats-server before 2.12.9 negotiates both, which wastes CPU time",
        "set compression: off for this remote, or drop ws_compression",
      ],
    );
  } else if (mode !== "off" && exam.has(...at, "compression")) {
    exam.add(
      "note",
      [...at, "compression"],
      [
        "S2 runs inside the WebSocket",
        "a proxy that compresses or inspects frames sees S2 blocks only",
        "use compression: off with ws_compression: true if a proxy must inspect the traffic",
      ],
    );
  }
}

function checkAccount(exam: Examination, i: number, remote: LeafRemoteOptions): void {
  const { accounts, authorization, noAuthUser } = exam.loaded.options;
  const others = (accounts ?? []).filter((account) => !account.name.startsWith("$"));
  if (others.length === 0 || exam.has("leafnodes", "remotes", i, "account")) return;
  if (remote.account !== "$G") return;
  const inGlobal = (authorization?.users.length ?? 0) + (authorization?.nkeys.length ?? 0) > 0;
  const named = noAuthUser === null || noAuthUser === "";
  exam.add(
    !inGlobal && named ? "error" : "warning",
    ["leafnodes", "remotes", i, "urls"],
    [
      "this remote names no account, so it joins $G",
      `clients of ${others.map(({ name }) => name).join(", ")} see nothing of it, without any error`,
      `add account: ${others[0]?.name ?? ""} (each account needs a remote of its own)`,
    ],
  );
}

function checkSubjects(exam: Examination, i: number, remote: LeafRemoteOptions): void {
  const lists = { denyImports: remote.denyImports, denyExports: remote.denyExports };
  for (const [member, entries] of Object.entries(lists)) {
    for (const [k, entry] of entries.entries()) {
      // An entry such as `*.*.set` meets NATS's own subjects only if a stream or a key has that name.
      if (/^\*\.(.*\.)?[a-z]/.test(entry)) continue;
      const at = ["leafnodes", "remotes", i, member, k];
      const touched = JETSTREAM.filter((prefix) => textsCollide(prefix, entry));
      if (touched.length > 0) {
        exam.add("warning", at, [
          `${JSON.stringify(entry)} overlaps JetStream's ${touched.join(", ")}`,
          "streams, key-value and object stores over this link stall without an error",
          "deny the application's subjects by name",
        ]);
      }
      if (textsCollide("_INBOX.>", entry) || textsCollide("_R_.>", entry)) {
        exam.add("warning", at, [
          `${JSON.stringify(entry)} overlaps replies (_INBOX.>)`,
          "requests over this link get no answer",
          "deny the application's subjects by name",
        ]);
      }
    }
  }
  const allows = { allowImports: remote.allowImports, allowExports: remote.allowExports };
  for (const [member, entries] of Object.entries(allows)) {
    if (entries === null || entries.some((entry) => textsCollide("_INBOX.>", entry))) continue;
    const option = member === "allowImports" ? "allow_imports" : "allow_exports";
    exam.add(
      "warning",
      ["leafnodes", "remotes", i, member],
      [
        `${option} has no entry for replies`,
        "requests over this link get no answer in that direction",
        'add "_INBOX.>" (or your clients\' inbox prefix) if requests cross the link',
      ],
    );
  }
}

/** Two links between the same accounts of the same servers are a loop. */
function checkDuplicates(exam: Examination, remotes: readonly LeafRemoteOptions[]): void {
  const seen = new Map<string, number>();
  for (const [i, remote] of remotes.entries()) {
    if (remote.disabled) continue;
    for (const url of remote.urls) {
      const key = `${remote.account} ${url.host}:${url.port}`;
      const before = seen.get(key);
      seen.set(key, i);
      if (before === undefined || before === i) continue;
      exam.add(
        "error",
        ["leafnodes", "remotes", i, "urls"],
        [
          `account ${remote.account} joins ${url.host}:${url.port} twice`,
          "unless the two users are in different hub accounts, the links keep replacing each other",
          "keep one of the two remotes, or give them different local accounts",
        ],
      );
      break;
    }
  }
}
