/** SHA-256 for short names that must hash as on other servers. Not for secrets or bulk data. */
const BLOCK = 64;

/** The SHA-256 constants: the first 32 fractional bits of a root of each of the first primes. */
function roots(count: number, exponent: number): Uint32Array {
  const words = new Uint32Array(count);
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

function compress(hash: Uint32Array, view: DataView, at: number): void {
  const w = new Uint32Array(64);
  const word = (i: number): number => w[i] as number;
  for (let i = 0; i < 16; i++) w[i] = view.getUint32(at + i * 4);
  for (let i = 16; i < 64; i++) {
    const [x, y] = [word(i - 15), word(i - 2)];
    const low = rotateRight(x, 7) ^ rotateRight(x, 18) ^ (x >>> 3);
    const high = rotateRight(y, 17) ^ rotateRight(y, 19) ^ (y >>> 10);
    w[i] = word(i - 16) + low + word(i - 7) + high;
  }
  const s = hash.slice();
  const state = (i: number): number => s[i] as number;
  for (let i = 0; i < 64; i++) {
    const [a, b, c, e, f, g] = [state(0), state(1), state(2), state(4), state(5), state(6)];
    const ofE = rotateRight(e, 6) ^ rotateRight(e, 11) ^ rotateRight(e, 25);
    const ofA = rotateRight(a, 2) ^ rotateRight(a, 13) ^ rotateRight(a, 22);
    const first = state(7) + ofE + ((e & f) ^ (~e & g)) + (K[i] as number) + word(i);
    const second = ofA + ((a & b) ^ (a & c) ^ (b & c));
    s.copyWithin(1, 0, 7);
    s[4] = state(4) + first;
    s[0] = first + second;
  }
  for (let i = 0; i < 8; i++) hash[i] = (hash[i] as number) + state(i);
}
