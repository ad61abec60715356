/**
 * What may come out of an engine: a strict reader of both protocols, written apart from the core's parser. Returns
 * the first thing that must not be there, or null.
 */
import type { Role } from "./grammar.ts";

const ERRORS = [
  "Unknown Protocol Operation",
  "maximum control line exceeded",
  "Maximum Payload Violation",
  "Authorization Violation",
  "Authentication Timeout",
  "maximum connections exceeded",
  "maximum account active connections exceeded",
  "maximum subscriptions exceeded",
  "invalid client protocol",
  "no responders requires headers support",
  "Stale Connection",
  "Invalid Subject",
  "Invalid Publish Subject",
  "Invalid Subscription",
  "attempted to connect to leaf node port",
  "remote leafnode has same cluster name",
  "cluster name cannot contain spaces",
  "cluster name is reserved",
  "Duplicate Remote LeafNode Connection",
  "Stale Leaf Node Connection - Closing",
  'unsupported route compression mode "weird"',
  "attempted to connect to route port",
  "attempted to connect to gateway port",
];
const ERROR_PATTERNS = [
  /^Permissions Violation for (Publish to|Publish with Reply of|Subscription to) "/,
  /^Rejecting connection from gateway ".*" on the leafnode port$/,
  /^Loop detected for leafnode account=".*"\. Delaying attempt to reconnect for 30s$/,
  /^connection rejected since minimum version required is ".*"$/,
  /^Rejecting connection from gateway ".*" on the Route port$/,
  /^Rejecting connection, cluster name ".*" (does not match ".*"|is reserved)$/,
  /^Unable to lookup account ".*": account missing$/,
  /^Not possible to have a dedicated route for account ".*" between those servers$/,
  /^No route for account ".*"$/,
  /^Attempt to connect to gateway ".*" using wrong port$/,
  /^Connection from ".*" rejected, wanted to connect to ".*", this is ".*"$/,
  /^Account absent from receive-all-subscriptions-(start|complete) command$/,
  /^Invalid route pool index: -?\d+ - pool size is -?\d+$/,
  /^Route pool index should not be set but is set to -?\d+$/,
  /^unsupported route compression mode ".*"$/,
];
const NUMBER = /^\d{1,9}$/;

export function wrongOutput(text: string, role: Role): string | null {
  let at = 0;
  while (at < text.length) {
    const crlf = text.indexOf("\r\n", at);
    if (crlf < 0) return `no end of line: ${show(text, at)}`;
    const line = text.slice(at, crlf);
    const space = line.indexOf(" ");
    const verb = space < 0 ? line : line.slice(0, space);
    at = crlf + 2;
    switch (verb) {
      case "PING":
      case "PONG":
        if (line.length !== 4) return `arguments of ${line}`;
        break;
      case "+OK":
        if (role !== "client") return "+OK on a leaf link";
        break;
      case "INFO":
      case "CONNECT":
        if (verb === "CONNECT" && role !== "hub" && role !== "seed" && role !== "outbound")
          return "CONNECT from an accepting side";
        if (!isJson(line.slice(space + 1))) return `JSON of ${line}`;
        break;
      case "-ERR":
        if (!isKnownError(line.slice(6, -1))) return `unknown error: ${line}`;
        break;
      case "RS+":
      case "RS-":
        if (!isOfCluster(role)) return `${verb} on a ${role} link`;
        if (!/^RS[+-]( [^ \t]+){1,3}( \d+)?$/.test(line)) return `arguments of ${line}`;
        break;
      case "A-":
        if (role !== "inbound" || !/^A- [^ \t]+$/.test(line)) return `${line} on a ${role} link`;
        break;
      case "LS+":
      case "LS-":
        if (isOfCluster(role)) {
          if (!/^LS[+-]( [^ \t]+){1,4}( \d+)?$/.test(line)) return `arguments of ${line}`;
          break;
        }
        if (role === "client") return `${verb} on a client link`;
        if (!/^LS[+-] [^ \t]+( [^ \t]+( \d+)?)?$/.test(line)) return `arguments of ${line}`;
        break;
      case "RMSG":
      case "MSG":
      case "LMSG":
      case "HMSG": {
        if (!mayCarry(role, verb)) return `${verb} on a ${role} link`;
        const next = messageEnd(text, line, at, role);
        if (typeof next === "string") return next;
        at = next;
        break;
      }
      default:
        return `unknown line: ${show(line, 0)}`;
    }
  }
  return null;
}

const isOfCluster = (role: Role): boolean =>
  ["member", "seed", "inbound", "outbound"].includes(role);

function mayCarry(role: Role, verb: string): boolean {
  if (verb === "HMSG") return true;
  if (isOfCluster(role)) return verb !== "MSG";
  return verb === (role === "client" ? "MSG" : "LMSG");
}

function messageEnd(text: string, line: string, start: number, role: Role): number | string {
  const args = line.split(" ").slice(1);
  const sizes = line.startsWith("HMSG") || (isOfCluster(role) && line.startsWith("LMSG")) ? 2 : 1;
  const least = role === "client" ? 2 : 1;
  if (args.length < sizes + least || args.some((arg) => arg === "")) return `arguments of ${line}`;
  const size = args.at(-1) ?? "";
  if (!NUMBER.test(size)) return `size of ${line}`;
  const header = sizes === 2 ? (args.at(-2) ?? "") : "0";
  if (!NUMBER.test(header) || Number(header) > Number(size)) return `header size of ${line}`;
  const end = start + Number(size);
  if (text.slice(end, end + 2) !== "\r\n") return `payload of ${line}`;
  return end + 2;
}

function isKnownError(text: string): boolean {
  return ERRORS.includes(text) || ERROR_PATTERNS.some((pattern) => pattern.test(text));
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

function show(text: string, at: number): string {
  return JSON.stringify(text.slice(at, at + 80));
}
