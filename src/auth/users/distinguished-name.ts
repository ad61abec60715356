/**
 * Parses and compares distinguished names (RFC 4514). Also formats a certificate subject as Go's
 * pkix does, because older configurations name their users that way.
 */
interface Attribute {
  readonly type: string;
  readonly value: string;
}

/** The attributes of one relative name; more than one only in a multi-valued one (`a=1+b=2`). */
type RelativeName = readonly Attribute[];

export type DistinguishedName = readonly RelativeName[];

/** Parses a distinguished name, most specific part first. Returns null if it is malformed. */
export function parseDistinguishedName(text: string): DistinguishedName | null {
  const names: Attribute[][] = [];
  let current: Attribute[] = [];
  for (const piece of splitUnescaped(text)) {
    const equals = piece.text.indexOf("=");
    if (equals <= 0 || piece.text.charAt(equals + 1) === "#") return null;
    const type = piece.text.slice(0, equals).trim();
    const value = unescapeValue(piece.text.slice(equals + 1));
    if (type === "" || value === null) return null;
    current.push({ type, value });
    if (piece.joined) continue;
    names.push(current);
    current = [];
  }
  return names.length === 0 || current.length > 0 ? null : names;
}

interface Piece {
  readonly text: string;
  /** A `+` follows: the next attribute belongs to the same relative name. */
  readonly joined: boolean;
}

function splitUnescaped(text: string): Piece[] {
  const pieces: Piece[] = [];
  let start = 0;
  for (let i = 0; i <= text.length; i++) {
    const c = text.charAt(i);
    if (c === "\\") i++;
    if (i < text.length && c !== "," && c !== "+") continue;
    pieces.push({ text: text.slice(start, i), joined: c === "+" });
    start = i + 1;
  }
  return pieces;
}

function unescapeValue(text: string): string | null {
  // Only U+0020 is padding. Other white space, such as a no-break space, is part of the name.
  const source = text.replace(/^ +/, "");
  let out = "";
  let kept = 0;
  for (let i = 0; i < source.length; i++) {
    const c = source.charAt(i);
    if (c !== "\\") {
      out += c;
      if (c !== " ") kept = out.length;
      continue;
    }
    const next = source.charAt(i + 1);
    if (next !== "" && ' "#+,;<=>\\'.includes(next)) {
      out += next;
      i++;
    } else {
      const hex = source.slice(i + 1, i + 3);
      if (!/^[0-9a-fA-F]{2}$/.test(hex)) return null;
      out += String.fromCharCode(Number.parseInt(hex, 16));
      i += 2;
    }
    kept = out.length;
  }
  return out.slice(0, kept);
}

/**
 * Decodes escaped UTF-8 as OpenSSL prints it, such as `M\C3\BCnchen`. `parseDistinguishedName` alone
 * reads each escape as one Latin-1 character.
 */
export function decodeUtf8Escapes(text: string): string {
  return text.replace(/\\\\|(?:\\[89a-f][0-9a-f])+/gi, (escapes) => {
    try {
      return decodeURIComponent(escapes.replaceAll("\\", "%"));
    } catch {
      // This is an escaped backslash, or no UTF-8.
      return escapes;
    }
  });
}

/** Whether two names have the same parts in the same order. */
export function sameName(a: DistinguishedName, b: DistinguishedName): boolean {
  return a.length === b.length && a.every((name, i) => sameRelative(name, b[i] ?? []));
}

/** Whether two names have the same parts in any order. */
export function sameNameReordered(a: DistinguishedName, b: DistinguishedName): boolean {
  if (a.length !== b.length) return false;
  const left = [...b];
  return a.every((name) => {
    const at = left.findIndex((other) => sameRelative(name, other));
    if (at >= 0) left.splice(at, 1);
    return at >= 0;
  });
}

function sameRelative(a: RelativeName, b: RelativeName): boolean {
  const within = (x: Attribute, list: RelativeName): boolean =>
    list.some((y) => x.type.toLowerCase() === y.type.toLowerCase() && x.value === y.value);
  return a.length === b.length && a.every((x) => within(x, b)) && b.every((x) => within(x, a));
}

/** A way to print the standard attributes of a subject. */
interface SubjectFormat {
  /** The order of the attribute types, whatever their order in the certificate. */
  readonly types: readonly string[];
  /** The order in which attributes of one type are joined. */
  attributes(name: DistinguishedName): Attribute[];
}

/** Go keeps the certificate's order. The text reverses the relative names, but not their parts. */
const GO_FORMAT: SubjectFormat = {
  types: ["SERIALNUMBER", "CN", "OU", "O", "POSTALCODE", "STREET", "L", "ST", "C"],
  attributes: (name) => name.toReversed().flat(),
};

/** Frond's own format, which the manual puts first. */
const FROND_FORMAT: SubjectFormat = {
  types: ["SERIALNUMBER", "CN", "POSTALCODE", "STREET", "ST", "L", "OU", "O", "C"],
  attributes: (name) => name.flat().toReversed(),
};

/** One way to write a certificate's subject as a user name. */
interface SubjectName {
  readonly text: string;
  readonly hasDomain: boolean;
}

/**
 * The user names that an RFC 2253 subject matches literally, by precedence. The order is documented,
 * and decides who logs in.
 */
export function subjectNames(subject: string): SubjectName[] {
  const name = parseDistinguishedName(subject);
  const plain = { text: subject, hasDomain: false };
  const printed = (format: SubjectFormat): SubjectName[] => {
    if (name === null) return [];
    const [text, components] = [printSubject(name, format), domainComponents(name, format)];
    const withDomain =
      components === "" ? [] : [{ text: `${text},${components}`, hasDomain: true }];
    return [...withDomain, { text, hasDomain: false }];
  };
  return [...printed(FROND_FORMAT), plain, ...printed(GO_FORMAT)].filter(({ text }) => text !== "");
}

/** The standard attributes of a subject, with those of one type joined by `+`. */
export function printSubject(name: DistinguishedName, format = GO_FORMAT): string {
  const attributes = format.attributes(name);
  return format.types
    .flatMap((type) => {
      const found = attributes.filter((a) => a.type.toUpperCase() === type);
      if (type === "CN" || type === "SERIALNUMBER") found.splice(0, found.length - 1);
      return found.length === 0
        ? []
        : [found.map((a) => `${type}=${escapeValue(a.value)}`).join("+")];
    })
    .join(",");
}

/** `DC=…,DC=…` in the certificate's order, or "". */
function domainComponents(name: DistinguishedName, format: SubjectFormat): string {
  return format
    .attributes(name)
    .filter((a) => a.type.toUpperCase() === "DC")
    .map((a) => `DC=${a.value}`)
    .join(",");
}

function escapeValue(value: string): string {
  return value
    .replace(/[,+"\\<>;]/g, "\\$&")
    .replace(/^[# ]/, "\\$&")
    .replace(/ $/, "\\ ");
}
