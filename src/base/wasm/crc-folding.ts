// Shortens a long input without changing its CRC, with vector instructions (Sam Russell, "Chorba: A
// novel CRC32 implementation", 2024).
//
// The method needs a multiple of the CRC's polynomial that has few terms. Its 128th power is a
// multiple too, and has terms that are whole 16-byte words apart. Dropping the first word of a
// message and XORing it into one later word per term therefore keeps the CRC.

import { VECTOR_OP } from './instructions.js';
import {
  compileLoops,
  loadVector,
  op,
  SAVED,
  save,
  storeVector,
  VECTOR_BYTES,
  type WasmCode,
} from './vector-loops.js';

/** The input passes through a window that fits the CPU's L1 cache. */
const WINDOW_BYTES = 24 * 1024;

/** A table lookup is faster for shorter inputs. */
export const FOLDED_BYTES_MIN = 16 * 1024;

/**
 * Takes at least FOLDED_BYTES_MIN bytes, and the state of a reflected CRC before them, in 32-bit
 * halves. Returns a few kilobytes that lead from the state 0 to the same final state. They are
 * valid until the next call.
 */
export type CrcFolder = (bytes: Uint8Array, stateLow: number, stateHigh: number) => Uint8Array;

/**
 * `exponents` are those of the multiple, the highest first. Returns null if the CPU has no vector
 * instructions, or the process cannot reserve a WebAssembly memory.
 */
export function crcFolder(exponents: readonly number[]): CrcFolder | null {
  const [degree = 0, ...lower] = exponents;
  const kernel = compileKernel(lower.map((exponent) => (degree - exponent) * VECTOR_BYTES));
  if (kernel === null) return null;
  const window = new Uint8Array(kernel.memory.buffer);
  const view = new DataView(kernel.memory.buffer);
  return (bytes, stateLow, stateHigh) => {
    let filled = 0;
    for (let at = 0; at < bytes.length;) {
      const count = Math.min(WINDOW_BYTES - filled, bytes.length - at);
      window.set(new Uint8Array(bytes.buffer, bytes.byteOffset + at, count), filled);
      if (at === 0) {
        // A CRC's initial state has the same effect as XORing it into the first bytes.
        view.setInt32(0, view.getInt32(0, true) ^ stateLow, true);
        view.setInt32(4, view.getInt32(4, true) ^ stateHigh, true);
      }
      at += count;
      filled += count;
      const folded = (filled - degree * VECTOR_BYTES) & -VECTOR_BYTES;
      if (folded > 0) kernel.fold(folded);
      window.copyWithin(0, folded, filled);
      filled -= folded;
    }
    return window.subarray(0, filled);
  };
}

function compileKernel(offsets: readonly number[]) {
  const xorInto = (offset: number): WasmCode =>
    storeVector(offset, op(VECTOR_OP.xor, loadVector(offset), SAVED));
  try {
    return compileLoops({ fold: [save(loadVector(0)), ...offsets.map(xorInto)] });
  } catch {
    return null;
  }
}
