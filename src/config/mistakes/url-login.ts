/** Finds characters in a URL's user or password that end the login early, or make the URL invalid. */
import { parseServerUrl } from "../tables/server-url.ts";
import type { Advice } from "./mistake.ts";

const ESCAPES: Readonly<Record<string, string>> = {
  "#": "%23",
  "/": "%2F",
  "?": "%3F",
  "%": "%25",
};

/** The advice quotes no part of the URL, because any part of it may be a password. */
export function urlLoginAdvice(text: string): Advice | null {
  const login = /^\s*[a-z][a-z\d+.-]*:\/\/(.*)@/is.exec(text)?.[1];
  if (login === undefined) return null;
  const url = parseServerUrl(text, 1);
  // The path of a WebSocket URL may have an `@`.
  const isPath = url !== null && url.scheme.startsWith("ws") && url.path.startsWith("/");
  const found = isPath ? [] : [...new Set(login.match(/[#/?]|%(?![\da-f]{2})/gi) ?? [])];
  if (found.length === 0) return null;
  const effect =
    url === null ? "makes the URL invalid" : "ends it early, so the wrong host is dialled";
  return {
    problem: `the user or password in this URL has ${found.map((one) => `"${one}"`).join(" and ")}, which ${effect}`,
    fix: `write ${found.map((one) => `${ESCAPES[one]} for "${one}"`).join(", ")}, and %40 for an "@" in it`,
  };
}
