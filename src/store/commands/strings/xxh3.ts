// XXH3, 64 bits, with seed 0 and the default secret: the hash behind the DIGEST command of Redis.
// It runs inside `apply`, which rules out packages that load asynchronously or need a native
// binary.

const SECRET = Buffer.from(
  'b8fe6c3923a44bbe7c01812cf721ad1cded46de9839097db7240a4a4b7b3671f' +
    'cb79e64eccc0e578825ad07dccff7221b8084674f743248ee03590e6813a264c' +
    '3c2852bb91c300cb88d0658b1b532ea371644897a20df94e3819ef46a9deacd8' +
    'a8fa763fe39c343ff9dcbbc7c70b4f1d8a51e04bcdb45931c89f7ec9d9787364' +
    'eac5ac8334d3ebc3c581a0fffa1363eb170ddd51b7f0da49d316552629d4689e' +
    '2b16be587d47a1fc8ff8b8d17ad031ce45cb3a8f95160428afd7fbcabb4b407e',
  'hex',
);

const PRIME32_1 = 0x9e3779b1n;
const PRIME32_2 = 0x85ebca77n;
const PRIME32_3 = 0xc2b2ae3dn;
const PRIME64_1 = 0x9e3779b185ebca87n;
const PRIME64_2 = 0xc2b2ae3d27d4eb4fn;
const PRIME64_3 = 0x165667b19e3779f9n;
const PRIME64_4 = 0x85ebca77c2b2ae63n;
const PRIME64_5 = 0x27d4eb2f165667c5n;
const PRIME_MX1 = 0x165667919e3779f9n;
const PRIME_MX2 = 0x9fb21c651e98df25n;

const LANES = 8;
const STRIPE_BYTES = 64;
const STRIPES_PER_BLOCK = 16;

const secretView = viewOf(SECRET);
const readSecret = (at: number): bigint => secretView.getBigUint64(at, true);
const toUint64 = (value: bigint): bigint => BigInt.asUintN(64, value);
const xorShift = (value: bigint, bits: bigint): bigint => value ^ (value >> bits);
const rotateLeft = (value: bigint, bits: bigint): bigint =>
  toUint64(value << bits) | (value >> (64n - bits));

/** Returns 16 lower-case hexadecimal digits. */
export function xxh3(bytes: Uint8Array): string {
  return hash(viewOf(bytes)).toString(16).padStart(16, '0');
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

function hash(input: DataView): bigint {
  const length = input.byteLength;
  if (length === 0) return avalancheOfXxh64(readSecret(56) ^ readSecret(64));
  if (length <= 3) return hashUpTo3(input, length);
  if (length <= 8) return hashUpTo8(input, length);
  if (length <= 16) return hashUpTo16(input, length);
  if (length <= 128) return hashUpTo128(input, length);
  return length <= 240 ? hashUpTo240(input, length) : hashLong(input, length);
}

function hashUpTo3(input: DataView, length: number): bigint {
  const low = input.getUint8(length - 1) | (length << 8);
  const high = input.getUint8(0) | (input.getUint8(length >> 1) << 8);
  const key = SECRET.readInt32LE(0) ^ SECRET.readInt32LE(4);
  return avalancheOfXxh64(BigInt(((low | (high << 16)) ^ key) >>> 0));
}

function hashUpTo8(input: DataView, length: number): bigint {
  const first = BigInt(input.getUint32(0, true));
  const last = BigInt(input.getUint32(length - 4, true));
  let value = ((first << 32n) | last) ^ readSecret(8) ^ readSecret(16);
  value = toUint64((value ^ rotateLeft(value, 49n) ^ rotateLeft(value, 24n)) * PRIME_MX2);
  value = toUint64((value ^ ((value >> 35n) + BigInt(length))) * PRIME_MX2);
  return xorShift(value, 28n);
}

function hashUpTo16(input: DataView, length: number): bigint {
  const low = input.getBigUint64(0, true) ^ readSecret(24) ^ readSecret(32);
  const high = input.getBigUint64(length - 8, true) ^ readSecret(40) ^ readSecret(48);
  const lowSwapped =
    input.getBigUint64(0) ^ secretView.getBigUint64(24) ^ secretView.getBigUint64(32);
  return avalanche(BigInt(length) + lowSwapped + high + foldedProduct(low, high));
}

function hashUpTo128(input: DataView, length: number): bigint {
  let sum = BigInt(length) * PRIME64_1;
  for (let round = 0; round * 32 < length; round++) {
    sum += mix16Bytes(input, round * 16, round * 32);
    sum += mix16Bytes(input, length - 16 - round * 16, round * 32 + 16);
  }
  return avalanche(sum);
}

function hashUpTo240(input: DataView, length: number): bigint {
  let sum = BigInt(length) * PRIME64_1;
  for (let at = 0; at < 128; at += 16) sum += mix16Bytes(input, at, at);
  sum = avalanche(sum);
  for (let at = 128; at + 16 <= length; at += 16) sum += mix16Bytes(input, at, at - 125);
  return avalanche(sum + mix16Bytes(input, length - 16, 119));
}

function hashLong(input: DataView, length: number): bigint {
  const lanes = BigUint64Array.of(
    PRIME32_3,
    PRIME64_1,
    PRIME64_2,
    PRIME64_3,
    PRIME64_4,
    PRIME32_2,
    PRIME64_5,
    PRIME32_1,
  );
  const sums = new Float64Array(2 * LANES);
  for (let stripe = 0; (stripe + 1) * STRIPE_BYTES < length; stripe++) {
    const inBlock = stripe % STRIPES_PER_BLOCK;
    accumulate(sums, input, stripe * STRIPE_BYTES, inBlock * 8);
    if (inBlock < STRIPES_PER_BLOCK - 1) continue;
    addSumsToLanes(sums, lanes);
    scramble(lanes);
  }
  accumulate(sums, input, length - STRIPE_BYTES, SECRET.length - STRIPE_BYTES - 7);
  addSumsToLanes(sums, lanes);
  let sum = BigInt(length) * PRIME64_1;
  for (let lane = 0; lane < LANES; lane += 2) {
    const at = 11 + lane * 8;
    sum += foldedProduct(lanes[lane]! ^ readSecret(at), lanes[lane + 1]! ^ readSecret(at + 8));
  }
  return avalanche(sum);
}

/**
 * The inner loop avoids BigInt: `sums` holds the low and the high 32 bits of each lane as doubles,
 * which have room for the carries of a whole block.
 */
function accumulate(sums: Float64Array, input: DataView, at: number, secretAt: number): void {
  for (let half = 0; half < sums.length; half += 2) {
    const low = input.getUint32(at + half * 4, true);
    const high = input.getUint32(at + half * 4 + 4, true);
    const a = (low ^ secretView.getUint32(secretAt + half * 4, true)) >>> 0;
    const b = (high ^ secretView.getUint32(secretAt + half * 4 + 4, true)) >>> 0;
    const productLow = Math.imul(a, b) >>> 0;
    sums[half]! += productLow;
    // The rounding error of a * b is far below 2^31, so the quotient rounds to the exact value.
    sums[half + 1]! += Math.floor((a * b - productLow) / 2 ** 32 + 0.5);
    sums[half ^ 2]! += low;
    sums[half ^ 3]! += high;
  }
}

function addSumsToLanes(sums: Float64Array, lanes: BigUint64Array): void {
  for (let lane = 0; lane < LANES; lane++) {
    lanes[lane]! += BigInt(sums[2 * lane]!) + (BigInt(sums[2 * lane + 1]!) << 32n);
  }
  sums.fill(0);
}

function scramble(lanes: BigUint64Array): void {
  for (let lane = 0; lane < LANES; lane++) {
    const key = readSecret(SECRET.length - STRIPE_BYTES + lane * 8);
    lanes[lane] = (xorShift(lanes[lane]!, 47n) ^ key) * PRIME32_1;
  }
}

/** Mixes 16 bytes of the input with 16 bytes of the secret. */
function mix16Bytes(input: DataView, at: number, secretAt: number): bigint {
  return foldedProduct(
    input.getBigUint64(at, true) ^ readSecret(secretAt),
    input.getBigUint64(at + 8, true) ^ readSecret(secretAt + 8),
  );
}

function foldedProduct(a: bigint, b: bigint): bigint {
  return toUint64(xorShift(a * b, 64n));
}

function avalanche(sum: bigint): bigint {
  return xorShift(toUint64(xorShift(toUint64(sum), 37n) * PRIME_MX1), 32n);
}

function avalancheOfXxh64(value: bigint): bigint {
  const mixed = toUint64(xorShift(value, 33n) * PRIME64_2);
  return xorShift(toUint64(xorShift(mixed, 29n) * PRIME64_3), 32n);
}
