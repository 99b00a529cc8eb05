// The inner loops of bitmaps and HyperLogLogs. Long inputs pass through SIMD loops in WebAssembly.
// Plain loops give the same results for short inputs, and on a CPU without vector instructions.

import { OP, VECTOR_OP } from '../../base/wasm/instructions.js';
import {
  AT,
  addToTotal,
  compileLoops,
  constantVector,
  fold,
  load64,
  loadVector,
  OPERAND,
  op,
  SAVED,
  save,
  small,
  storeVector,
  VECTOR_BYTES,
  type WasmCode,
} from '../../base/wasm/vector-loops.js';

/** Bytes, or a latin1 string. Converting a long string would cost more than the loop over it. */
export type ByteSource = Buffer | string;
export type BitOperation = 'and' | 'or' | 'xor';

/** The loops' memory has two windows of this size, which fit the CPU's L1 cache. */
const WINDOW_BYTES = 16 * 1024;
const FIRST = 0;
const SECOND = WINDOW_BYTES;
/** Below this length, copying into a window costs more than it saves. */
const VECTORIZED_BYTES_MIN = 128;
const SIX_BITS = 63;
/** The vectors of one iteration. With a single one, the loop would cost more than its body. */
const VECTOR_OFFSETS = Array.from({ length: 8 }, (_, index) => index * VECTOR_BYTES);
const BLOCK_BYTES = VECTOR_OFFSETS.length * VECTOR_BYTES;

function combineWindows(opcode: WasmCode): readonly WasmCode[] {
  return VECTOR_OFFSETS.map((at) =>
    storeVector(FIRST + at, op(opcode, loadVector(FIRST + at), loadVector(SECOND + at))),
  );
}

/** Spreads 12 bytes of the second window over 16, and keeps the larger bytes in the first. */
function mergeSixBitValues(): readonly WasmCode[] {
  const packedAt = op(OP.multiply, op(OP.shiftRight, AT, small(2)), small(3));
  const threeBytesPerLane = constantVector((index) => index - (index >> 2));
  const values = [0, 1, 2, 3].map((byte) => {
    const mask = constantVector((index) => (index % 4 === byte ? SIX_BITS : 0));
    return op(VECTOR_OP.and, op(VECTOR_OP.shiftLeft32, SAVED, small(2 * byte)), mask);
  });
  const unpacked = fold(VECTOR_OP.or, values);
  return VECTOR_OFFSETS.flatMap((at) => [
    save(op(VECTOR_OP.swizzle, loadVector(SECOND + (3 * at) / 4, packedAt), threeBytesPerLane)),
    storeVector(FIRST + at, op(VECTOR_OP.maxBytes, loadVector(FIRST + at), unpacked)),
  ]);
}

/** Packs 16 six-bit values of the first window into 12 bytes of the second. */
function packSixBitValues(): readonly WasmCode[] {
  const packedAt = op(OP.multiply, op(OP.shiftRight, AT, small(2)), small(3));
  // The four values of each lane are gathered in its three upper bytes.
  const values = [0, 1, 2, 3].map((byte) => {
    const mask = constantVector((index) => (index % 4 === byte ? SIX_BITS : 0));
    return op(VECTOR_OP.shiftLeft32, op(VECTOR_OP.and, SAVED, mask), small(8 - 2 * byte));
  });
  const upperBytes = constantVector((index) => (index + 1 + Math.floor(index / 3)) % VECTOR_BYTES);
  const packed = op(VECTOR_OP.swizzle, fold(VECTOR_OP.or, values), upperBytes);
  return VECTOR_OFFSETS.flatMap((at) => [
    save(loadVector(FIRST + at)),
    storeVector(SECOND + (3 * at) / 4, packed, packedAt),
  ]);
}

function compileKernels() {
  const ones = VECTOR_OFFSETS.flatMap((at) => [at, at + 8]).map((at) =>
    op(OP.wrap64, op(OP.countOnes64, load64(FIRST + at))),
  );
  const equalBytes = VECTOR_OFFSETS.map((at) => {
    const equal = op(VECTOR_OP.equalBytes, loadVector(FIRST + at), SAVED);
    return op(OP.countOnes, op(VECTOR_OP.bitmask, equal));
  });
  const loops = {
    countOnes: [addToTotal(fold(OP.add, ones))],
    countEqual: [save(op(VECTOR_OP.splatByte, OPERAND)), addToTotal(fold(OP.add, equalBytes))],
    and: combineWindows(VECTOR_OP.and),
    or: combineWindows(VECTOR_OP.or),
    xor: combineWindows(VECTOR_OP.xor),
    mergeSixBitValues: mergeSixBitValues(),
    packSixBitValues: packSixBitValues(),
  };
  return compileLoops(loops, VECTOR_OFFSETS.length);
}

/** Undefined until the first long input; null if the loops cannot be compiled. */
let compiled: ReturnType<typeof compileKernels> | null | undefined;

/** The loops for an input of this length; null if plain code has to handle it. */
export function kernelsFor(bytes: number): ReturnType<typeof compileKernels> | null {
  if (bytes < VECTORIZED_BYTES_MIN) return null;
  if (compiled !== undefined) return compiled;
  try {
    compiled = compileKernels();
  } catch {
    compiled = null;
  }
  return compiled;
}

/** Zero beyond the end. */
export function byteOf(source: ByteSource, at: number): number {
  if (at >= source.length) return 0;
  return typeof source === 'string' ? source.charCodeAt(at) : source[at]!;
}

export function copySource(
  source: ByteSource,
  start: number,
  end: number,
  to: Buffer,
  at: number,
): void {
  if (typeof source === 'string') to.latin1Write(source.slice(start, end), at);
  else source.copy(to, at, start, end);
}

export function onesIn(byte: number): number {
  const pairs = byte - ((byte >> 1) & 0x55);
  const nibbles = (pairs & 0x33) + ((pairs >> 2) & 0x33);
  return (nibbles + (nibbles >> 4)) & 0x0f;
}

/** Counts the bits that are set in the bytes [start, end). */
export function countOnes(source: ByteSource, start: number, end: number): number {
  const kernels = kernelsFor(end - start);
  let count = 0;
  let at = start;
  while (kernels !== null && end - at >= BLOCK_BYTES) {
    const bytes = Math.min(WINDOW_BYTES, end - at) & -BLOCK_BYTES;
    copySource(source, at, at + bytes, kernels.memory, FIRST);
    count += kernels.countOnes(bytes);
    at += bytes;
  }
  for (; at < end; at++) count += onesIn(byteOf(source, at));
  return count;
}

/** Overwrites `target` with the combined sources. Shorter sources count as padded with zeros. */
export function combineAll(
  target: Buffer,
  sources: readonly ByteSource[],
  operation: BitOperation,
): void {
  const kernels = kernelsFor(target.length);
  if (kernels === null) {
    copyPadded(sources[0]!, 0, target.length, target, 0);
    for (const source of sources.slice(1)) {
      combineInto(target, source, operation);
      if (operation === 'and') target.fill(0, source.length);
    }
    return;
  }
  for (let at = 0; at < target.length; at += WINDOW_BYTES) {
    const end = Math.min(at + WINDOW_BYTES, target.length);
    copyPadded(sources[0]!, at, end, kernels.memory, FIRST);
    for (let i = 1; i < sources.length; i++) {
      if (sources[i]!.length <= at && operation !== 'and') continue;
      copyPadded(sources[i]!, at, end, kernels.memory, SECOND);
      kernels[operation](end - at);
    }
    kernels.memory.copy(target, at, FIRST, end - at);
  }
}

function copyPadded(source: ByteSource, start: number, end: number, to: Buffer, at: number): void {
  const present = Math.max(0, Math.min(end, source.length) - start);
  if (present > 0) copySource(source, start, start + present, to, at);
  if (start + present < end) to.fill(0, at + present, at + end - start);
}

/** Combines each byte of `source` into `target`, which must be at least as long. */
export function combineInto(target: Buffer, source: ByteSource, operation: BitOperation): void {
  const kernels = kernelsFor(source.length);
  if (kernels === null) {
    for (let at = 0; at < source.length; at++) {
      if (operation === 'and') target[at]! &= byteOf(source, at);
      else if (operation === 'or') target[at]! |= byteOf(source, at);
      else target[at]! ^= byteOf(source, at);
    }
    return;
  }
  for (let at = 0; at < source.length; at += WINDOW_BYTES) {
    const end = Math.min(at + WINDOW_BYTES, source.length);
    target.copy(kernels.memory, FIRST, at, end);
    copySource(source, at, end, kernels.memory, SECOND);
    kernels[operation](end - at);
    kernels.memory.copy(target, at, FIRST, end - at);
  }
}

/** The value at `index` of an array of six-bit values that begins at the byte `start`. */
export function sixBitValueAt(source: ByteSource, start: number, index: number): number {
  const at = start + ((index * 6) >> 3);
  return ((byteOf(source, at) | (byteOf(source, at + 1) << 8)) >> ((index * 6) & 7)) & SIX_BITS;
}

/** Raises each of at most 16,384 `values` to the six-bit value that has its index. */
export function mergeSixBitArray(values: Uint8Array, source: ByteSource, start: number): void {
  const kernels = kernelsFor(values.length);
  if (kernels === null) {
    for (let i = 0; i < values.length; i++) {
      values[i] = Math.max(values[i]!, sixBitValueAt(source, start, i));
    }
    return;
  }
  kernels.memory.set(values, FIRST);
  copySource(source, start, source.length, kernels.memory, SECOND);
  kernels.mergeSixBitValues(values.length);
  kernels.memory.copy(values, 0, FIRST, values.length);
}

/** Writes at most 16,384 six-bit `values`, a multiple of four, from the byte `start` on. */
export function packSixBitArray(values: Uint8Array, target: Buffer, start: number): void {
  const kernels = kernelsFor(values.length);
  if (kernels === null) {
    for (let i = 0, at = start; i < values.length; i += 4, at += 3) {
      target[at] = values[i]! | (values[i + 1]! << 6);
      target[at + 1] = (values[i + 1]! >> 2) | (values[i + 2]! << 4);
      target[at + 2] = (values[i + 2]! >> 4) | (values[i + 3]! << 2);
    }
    return;
  }
  kernels.memory.set(values, FIRST);
  kernels.packSixBitValues(values.length);
  kernels.memory.copy(target, start, SECOND, SECOND + (3 * values.length) / 4);
}

/** How often each value below 64 occurs. `values` has whole blocks, and at most 16,384 bytes. */
export function histogramOf(values: Uint8Array): readonly number[] {
  const counts = new Array<number>(SIX_BITS + 1).fill(0);
  const kernels = kernelsFor(values.length);
  if (kernels === null) {
    for (const value of values) counts[value]!++;
    return counts;
  }
  kernels.memory.set(values, FIRST);
  for (let value = 0, left = values.length; left > 0 && value <= SIX_BITS; value++) {
    counts[value] = kernels.countEqual(values.length, value);
    left -= counts[value]!;
  }
  return counts;
}
