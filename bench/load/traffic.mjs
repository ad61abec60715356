/**
 * The benchmark's messages: JSON of varying size with random IDs and values, on many subjects. A third of them have a
 * `traceparent` header. The same seed gives the same messages, so both servers get the same traffic.
 */

/** @typedef {{ subject: string, headers: string, payload: string }} Sample `headers` is "" or a whole header block. */

const SUBJECTS = 2000;
const KINDS = ["temperature", "power", "door", "pressure", "flow", "vibration", "status", "gps"];
const STATES = ["ok", "ok", "ok", "idle", "warning", "charging", "offline"];
const UNITS = ["C", "kW", "bar", "l/min", "mm/s", "%"];
const FIRST_TIME = 1_790_000_000_000;

/** A seeded generator of numbers in [0, 1). @param {number} seed */
function seeded(seed) {
  let state = Math.imul(seed, 0x9e3779b1) | 1;
  return () => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 0) / 2 ** 32;
  };
}

export class Traffic {
  #random;
  #time = FIRST_TIME;
  #prefix;
  #subjects;
  #payloadBytes;

  /**
   * @param {{ payloadBytes?: number, subjects?: number, prefix?: string, seed?: number }} shape
   *   `payloadBytes` is the approximate mean. Sizes range from half of it to one and a half times.
   */
  constructor({ payloadBytes = 120, subjects = SUBJECTS, prefix = "telemetry", seed = 1 } = {}) {
    this.#random = seeded(seed);
    this.#prefix = prefix;
    this.#subjects = subjects;
    this.#payloadBytes = payloadBytes;
  }

  /** @returns {Sample} */
  next() {
    const n = this.#below(this.#subjects);
    const device = Math.floor(n / KINDS.length);
    const subject = `${this.#prefix}.site${device % 25}.dev${device}.${KINDS[n % KINDS.length]}`;
    const headers =
      this.#below(3) === 0
        ? `NATS/1.0\r\ntraceparent: 00-${this.#hex(32)}-${this.#hex(16)}-01\r\n\r\n`
        : "";
    return { subject, headers, payload: this.#payload() };
  }

  #payload() {
    const length = this.#payloadBytes * (0.5 + this.#random());
    this.#time += this.#below(40);
    const head = `{"id":"${this.#hex(12)}","ts":${this.#time},"state":"${this.#oneOf(STATES)}"`;
    const isLong = length > 400;
    const parts = [];
    // The list's name, its brackets and half of its last item.
    for (let size = head.length + (isLong ? 56 : 16); size < length;) {
      const part = isLong ? this.#reading() : this.#value();
      parts.push(part);
      size += part.length + 1;
    }
    return `${head},"${isLong ? "readings" : "values"}":[${parts.join(",")}]}`;
  }

  #reading() {
    const sensor = `"sensor":"${this.#oneOf(KINDS)}-${this.#hex(4)}"`;
    const value = `"value":${this.#value()},"unit":"${this.#oneOf(UNITS)}"`;
    return `{${sensor},"ts":${this.#time - this.#below(60_000)},${value},"state":"${this.#oneOf(STATES)}"}`;
  }

  #value() {
    return (this.#random() * 10 ** (1 + this.#below(3))).toFixed(1 + this.#below(3));
  }

  /** @param {number} digits a multiple of 4 */
  #hex(digits) {
    let text = "";
    while (text.length < digits) text += (0x10000 + this.#below(0x10000)).toString(16).slice(1);
    return text;
  }

  /** @param {string[]} words */
  #oneOf(words) {
    return String(words[this.#below(words.length)]);
  }

  /** @param {number} limit */
  #below(limit) {
    return Math.floor(this.#random() * limit);
  }
}

/**
 * The frame of a message, such as `PUB subject 5\r\nhello\r\n`, or `HPUB …` if it has headers.
 * @param {Sample} sample
 * @param {string} [verb]
 * @param {string} [more] the arguments between the subject and the sizes, such as a reply subject
 */
export function frameOf({ subject, headers, payload }, verb = "PUB", more = "") {
  const target = more === "" ? subject : `${subject} ${more}`;
  if (headers === "") return `${verb} ${target} ${payload.length}\r\n${payload}\r\n`;
  const sizes = `${headers.length} ${headers.length + payload.length}`;
  return `H${verb} ${target} ${sizes}\r\n${headers}${payload}\r\n`;
}

/** Counts the messages in a part of a subscriber's input. Each has exactly one `[`. @param {Buffer} chunk */
export function countMessages(chunk) {
  let count = 0;
  for (let at = chunk.indexOf(91); at >= 0; at = chunk.indexOf(91, at + 1)) count++;
  return count;
}
