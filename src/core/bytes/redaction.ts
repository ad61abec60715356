/** What logs and messages may show of texts that others wrote: no control characters, no passwords. */

const UNPRINTABLE = /[\p{Cc}\u061c\u200b\u200e\u200f\u2028-\u202e\u2060-\u2069\ufeff]/gu;

const ESCAPES: Readonly<Record<string, string>> = { "\t": "\\t", "\n": "\\n", "\r": "\\r" };

/**
 * One line that a terminal prints and does not obey: line ends, escape sequences, blanks without a width and marks
 * that turn the direction of writing around become visible.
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
/** Members of JSON with something in them that lets in whoever reads it. */
export const SECRET_MEMBERS = ["pass", "auth_token", "jwt", "sig", "proxy_sig"] as const;
const NAMES = SECRET_MEMBERS.join("|");
/**
 * The rest of a text in quotes. V8 keeps a step back for each `character`, and throws at some millions of them: behind a very
 * long secret the rest of the line is hidden too.
 */
const restOf = (character: string, quote: string): string =>
  `(?:(?:${character}){16384}[^]*|(?:${character})*(?:${quote})?)`;
const TEXT = restOf(String.raw`[^"\\]|\\.`, '"');
const QUOTED_TEXT = restOf(String.raw`[^"\\]|\\[^"\\]|\\\\(?:\\.|[^\\])`, String.raw`\\"`);
const BLANKS = String.raw`\s*(?:\\[nrt]\s*){0,64}`;
const SECRET_MEMBER = new RegExp(String.raw`("(?:${NAMES})"\s*:\s*)(?:"${TEXT}|[^\s,}]+)`, "gi");
/** The same in a payload as a trace shows it, where each quote has a backslash. */
const QUOTED_MEMBER = new RegExp(
  String.raw`(\\"(?:${NAMES})\\"${BLANKS}:${BLANKS})(?:\\"${QUOTED_TEXT}|[^\s,}"\\]+)`,
  "gi",
);
const WORD = /[^\s"]+/g;
/** Where a secret may begin: at a word's start, or behind an escape such as the `\n` or `\x02` of a quoted payload. */
const START = String.raw`(?:\b|(?<=\\[a-z]|\\x..|\\u....))`;
/** Seeds of nkeys. */
const KEY = new RegExp(`${START}S[ACNOPUX][A-Z2-7]{40}[A-Z2-7]*`, "g");
/**
 * JWTs, cut or whole: some let in whoever has them, and a callout's request holds the password. Each word is looked at from its
 * start alone, and once: strangers make long ones.
 */
const TOKEN = new RegExp(
  String.raw`(?<![\w-])(?=([\w-]*?)${START}(eyJ[\w-]+))\1\2\.eyJ[\w-]*(?:\.[\w-]+)?`,
  "g",
);

/**
 * A line of a log, which others wrote parts of: it is one line, and shows no password in a URL and no secret of a CONNECT,
 * wherever they stand in it.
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
      .replace(KEY, REDACTED)
      .replace(TOKEN, `$1${REDACTED}`),
  );
}

/** The same for text of several lines, which only this program and its operator wrote: it keeps its line ends. */
export function loggableLines(text: string): string {
  return text.split("\n").map(loggable).join("\n");
}

/**
 * A URL, or a list of them, without passwords, tokens and what follows a `?`, which may be one. Also for text that is no URL: whatever stands before
 * the last `@` may be a password with an unescaped `/` or `@` in it.
 */
export function redactedUrl(text: string): string {
  return redactList(text, PORT);
}

function redactList(text: string, port: RegExp): string {
  return (
    text
      .split(NEXT_URL)
      .map((url, at) => (at === 0 ? url.trimEnd() : url.trim()))
      // In a text, anything may stand before a scheme. Else a `://` behind a colon is a part of a password.
      .map((url) => redactOne(port === PORT ? url.replace(NO_SCHEME, `$1${HIDDEN}@`) : url))
      .map((url, at, all) => redactNoPort(url, port, port === PORT && at < all.length - 1))
      .join(",")
  );
}

const NO_SCHEME = /^([^:]*:)(?!\/\/)(?=.*:\/\/).*@/s;
/** A comma before any other scheme may be a part of a password. */
const NEXT_URL = /,(?=\s*(?:nats(?:-[a-z]+)?|tls|wss?|https?):\/\/)/i;
/** All that may follow a host's colon: further hosts and a path too. In a text, something else may go on behind the port. */
const PORT = /^(?:-?\d+(?:,[\w.-]+:\d+){0,1024})?(?:[/?]|\}?$)/;
const PORT_IN_TEXT = /^(?:$|[/?#]|-?\d+(?![\w%]))/;
const QUERY = /\?[^\s"'()[\]<>,]+/;

/** What is no port may be a password: its `@` is escaped or missing, or it has a comma in it. `isCut`: a comma followed. */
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
  // That `@` may as well stand in a value of the query.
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
  // A lone name is a token.
  const kept = colon < 0 || colon > at ? start : colon + 1;
  return `${url.slice(0, kept)}${HIDDEN}${url.slice(at)}`;
}
