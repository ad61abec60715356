/** SHA-256 for names that must hash as on other servers, and for long keys. Not for secrets. */
const BLOCK = 64;

/** The SHA-256 constants: the first 32 fractional bits of a root of each of the first primes. */
function roots(count: number, exponent: number): Int32Array {
  const words = new Int32Array(count);
  let found = 0;
  for (let n = 2; found < count; n++) {
    if (!isPrime(n)) continue;
    const root = n ** exponent;
    words[found++] = Math.floor((root - Math.floor(root)) * 2 ** 32);
  }
  return words;
}

function isPrime(n: number): boolean {
  for (let i = 2; i * i <= n; i++) if (n % i === 0) return false;
  return true;
}

const K = roots(64, 1 / 3);
const START = roots(8, 1 / 2);

export function sha256(bytes: Uint8Array): Uint8Array {
  const padded = new Uint8Array(Math.ceil((bytes.length + 9) / BLOCK) * BLOCK);
  padded.set(bytes);
  padded[bytes.length] = 0x80;
  const view = new DataView(padded.buffer);
  view.setUint32(padded.length - 8, Math.floor(bytes.length / 2 ** 29));
  view.setUint32(padded.length - 4, bytes.length << 3);
  const hash = START.slice();
  for (let at = 0; at < padded.length; at += BLOCK) compress(hash, view, at);
  const out = new DataView(new ArrayBuffer(32));
  for (let i = 0; i < 8; i++) out.setUint32(i * 4, hash[i] ?? 0);
  return new Uint8Array(out.buffer);
}

const rotateRight = (x: number, by: number): number => (x >>> by) | (x << (32 - by));

/** The message schedule of the current block. */
const w = new Int32Array(64);
const word = (words: Int32Array, i: number): number => words[i] as number;

function compress(hash: Int32Array, view: DataView, at: number): void {
  for (let i = 0; i < 16; i++) w[i] = view.getInt32(at + i * 4);
  for (let i = 16; i < 64; i++) {
    const x = word(w, i - 15);
    const y = word(w, i - 2);
    const low = rotateRight(x, 7) ^ rotateRight(x, 18) ^ (x >>> 3);
    const high = rotateRight(y, 17) ^ rotateRight(y, 19) ^ (y >>> 10);
    w[i] = word(w, i - 16) + low + word(w, i - 7) + high;
  }
  let { 0: a = 0, 1: b = 0, 2: c = 0, 3: d = 0, 4: e = 0, 5: f = 0, 6: g = 0, 7: h = 0 } = hash;
  for (let i = 0; i < 64; i++) {
    const ofE = rotateRight(e, 6) ^ rotateRight(e, 11) ^ rotateRight(e, 25);
    const ofA = rotateRight(a, 2) ^ rotateRight(a, 13) ^ rotateRight(a, 22);
    const first = (h + ofE + ((e & f) ^ (~e & g)) + word(K, i) + word(w, i)) | 0;
    const second = (ofA + ((a & b) ^ (a & c) ^ (b & c))) | 0;
    h = g;
    g = f;
    f = e;
    e = (d + first) | 0;
    d = c;
    c = b;
    b = a;
    a = (first + second) | 0;
  }
  const sums = [a, b, c, d, e, f, g, h];
  for (let i = 0; i < 8; i++) hash[i] = word(hash, i) + (sums[i] as number);
}
