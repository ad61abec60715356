/** Removes control characters and secrets from untrusted text before it is logged or shown. */

const UNPRINTABLE = /[\p{Cc}\u061c\u200b\u200e\u200f\u2028-\u202e\u2060-\u2069\ufeff]/gu;

const ESCAPES: Readonly<Record<string, string>> = { "\t": "\\t", "\n": "\\n", "\r": "\\r" };

/**
 * Makes text safe to print as one terminal line. Escapes line ends, control characters, zero-width
 * spaces and bidirectional marks.
 */
export function printable(text: string): string {
  return text.replace(UNPRINTABLE, (character) => {
    const code = character.charCodeAt(0);
    const hex = code.toString(16);
    return ESCAPES[character] ?? (code < 256 ? `\\x${hex.padStart(2, "0")}` : `\\u${hex}`);
  });
}

const HIDDEN = "xxxxx";
const REDACTED = "[REDACTED]";
/** The JSON members that hold credentials. */
export const SECRET_MEMBERS = ["pass", "auth_token", "jwt", "sig", "proxy_sig"] as const;
const NAMES = SECRET_MEMBERS.join("|");
/**
 * A pattern for the rest of a quoted string. V8 keeps a backtracking entry per `character` and
 * throws at a few million, so after a very long secret the pattern takes the rest of the line.
 */
const restOf = (character: string, quote: string): string =>
  `(?:(?:${character}){16384}[^]*|(?:${character})*(?:${quote})?)`;
const TEXT = restOf(String.raw`[^"\\]|\\.`, '"');
const QUOTED_TEXT = restOf(String.raw`[^"\\]|\\[^"\\]|\\\\(?:\\.|[^\\])`, String.raw`\\"`);
const BLANKS = String.raw`\s*(?:\\[nrt]\s*){0,64}`;
const SECRET_MEMBER = new RegExp(String.raw`("(?:${NAMES})"\s*:\s*)(?:"${TEXT}|[^\s,}]+)`, "gi");
/** Matches a secret member in a traced payload, where quotes are escaped with a backslash. */
const QUOTED_MEMBER = new RegExp(
  String.raw`(\\"(?:${NAMES})\\"${BLANKS}:${BLANKS})(?:\\"${QUOTED_TEXT}|[^\s,}"\\]+)`,
  "gi",
);
const WORD = /[^\s"]+/g;
/** A secret can start at a word boundary, or after an escape such as `\n` or `\x02`. */
const START = String.raw`(?:\b|(?<=\\[a-z]|\\x..|\\u....))`;
/** Matches NKey seeds. */
const SEED = new RegExp(`${START}S[ACNOPUX][A-Z2-7]{40}[A-Z2-7]*`, "g");
/**
 * Matches whole or truncated JWTs. Bearer JWTs grant access, and a callout request contains the
 * password. The pattern scans each word only once, so long untrusted words take linear time.
 */
const JWT = new RegExp(
  String.raw`(?<![\w-])(?=([\w-]*?)${START}(eyJ[\w-]+))\1\2\.eyJ[\w-]*(?:\.[\w-]+)?`,
  "g",
);

/**
 * Makes untrusted text safe to log: one line, without URL passwords, CONNECT secrets, seeds or
 * JWTs.
 */
export function loggable(text: string): string {
  const mayHaveUrl = text.includes("://") && /[@?]|%40/.test(text);
  const shown = mayHaveUrl
    ? text.replace(WORD, (word) => (word.includes("://") ? redactList(word, PORT_IN_TEXT) : word))
    : text;
  return printable(
    shown
      .replace(SECRET_MEMBER, `$1"${REDACTED}"`)
      .replace(QUOTED_MEMBER, String.raw`$1\"${REDACTED}\"`)
      .replace(SEED, REDACTED)
      .replace(JWT, `$1${REDACTED}`),
  );
}

/** Like `loggable`, but keeps line ends. Use it only for text from Frond or its operator. */
export function loggableLines(text: string): string {
  return text.split("\n").map(loggable).join("\n");
}

/**
 * Hides passwords, tokens and query strings in a URL or a list of URLs. It also handles malformed
 * URLs: anything before the last `@` may be a password with an unescaped `/` or `@`.
 */
export function redactedUrl(text: string): string {
  return redactList(text, PORT);
}

function redactList(text: string, port: RegExp): string {
  return text
    .split(NEXT_URL)
    .map((url, at) => (at === 0 ? url.trimEnd() : url.trim()))
    // In free text, anything may precede a scheme. In a URL, `://` after a colon is a password.
    .map((url) => redactOne(port === PORT ? url.replace(NO_SCHEME, `$1${HIDDEN}@`) : url))
    .map((url, at, all) => redactNoPort(url, port, port === PORT && at < all.length - 1))
    .join(",");
}

const NO_SCHEME = /^([^:]*:)(?!\/\/)(?=.*:\/\/).*@/s;
/** Splits a URL list. A comma before an unknown scheme may be part of a password. */
const NEXT_URL = /,(?=\s*(?:nats(?:-[a-z]+)?|tls|wss?|https?):\/\/)/i;
/** Matches what may follow a host's colon in a URL: a port, further hosts, a path. */
const PORT = /^(?:-?\d+(?:,[\w.-]+:\d+){0,1024})?(?:[/?]|\}?$)/;
const PORT_IN_TEXT = /^(?:$|[/?#]|-?\d+(?![\w%]))/;
const QUERY = /\?[^\s"'()[\]<>,]+/;

/**
 * Hides text that stands where a port belongs but is not one. It may be a password whose `@` is
 * escaped or missing, or that contains a comma. `isCut` means that a comma followed the URL.
 */
function redactNoPort(url: string, port: RegExp, isCut: boolean): string {
  const host = Math.max(url.lastIndexOf("@") + 1, /^[^/]*:\/\/?/.exec(url)?.[0].length ?? 0);
  const rest = url.slice(host);
  const name = /^(?!\[|[^:]*%40)[^:/]*:/.exec(rest)?.[0] ?? "";
  const isEscaped = /^[^/?]*%40/.test(rest);
  const hasPassword = url.includes(`:${HIDDEN}@`);
  if (
    !isEscaped &&
    ((host === 0 && !isCut) || name === "" || hasPassword || port.test(rest.slice(name.length)))
  )
    return url;
  return `${url.slice(0, host)}${name}${HIDDEN}`;
}

function redactOne(url: string): string {
  const at = url.lastIndexOf("@");
  // The last `@` may be inside a query value.
  const mark = url.indexOf("?");
  const equals = mark < 0 ? -1 : url.indexOf("=", mark);
  if (equals >= 0 && equals < at) return `${redactUser(url.slice(0, at + 1), at)}${HIDDEN}`;
  const query = QUERY.exec(url.slice(at + 1));
  if (query !== null) {
    const from = at + 1 + query.index;
    const rest = url.slice(from + query[0].length);
    return `${redactUser(url.slice(0, from), at)}?${HIDDEN}${rest}`;
  }
  return redactUser(url, at);
}

function redactUser(url: string, at: number): string {
  if (at < 0) return url;
  const start = url.indexOf("://") < 0 ? 0 : url.indexOf("://") + 3;
  if (at < start) return HIDDEN;
  const colon = url.indexOf(":", start);
  // A user name without a password is an auth token, so it is hidden.
  const kept = colon < 0 || colon > at ? start : colon + 1;
  return `${url.slice(0, kept)}${HIDDEN}${url.slice(at)}`;
}
