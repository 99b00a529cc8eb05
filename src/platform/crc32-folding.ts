// CRC-32 of long inputs. The zlib in Node has no vector code for it on x86-64.
//
// x^300 + x^155 + x^117 + x^89 + 1 is a multiple of the CRC-32 polynomial (Sam Russell, "Chorba: A
// novel CRC32 implementation", 2024). So is its 128th power, whose terms are whole 16-byte words
// apart. Dropping the first word of a message and XORing it into four later words therefore keeps
// the CRC. A WebAssembly loop shortens the input in that way, and zlib handles the last 300 words.

import { crc32 as zlibCrc32 } from 'node:zlib';
import { VECTOR_OP } from '../base/wasm/instructions.js';
import {
  compileLoops,
  loadVector,
  op,
  SAVED,
  save,
  storeVector,
  type WasmCode,
} from '../base/wasm/vector-loops.js';

const WORD_BYTES = 16;
const DEGREE = 300;
const LOWER_TERMS = [155, 117, 89, 0];
const TAIL_BYTES = DEGREE * WORD_BYTES;
/** The input passes through a window that fits the CPU's L1 cache. */
const WINDOW_BYTES = 24 * 1024;
/** zlib inverts its seed, so this one starts it from zero. */
const ZERO_STATE = 0xffff_ffff;

/** zlib is faster for shorter inputs. */
export const FOLDED_BYTES_MIN = 16 * 1024;

type Crc32 = (bytes: Uint8Array, seed: number) => number;

function xorIntoTerm(term: number): WasmCode {
  const offset = (DEGREE - term) * WORD_BYTES;
  return storeVector(offset, op(VECTOR_OP.xor, loadVector(offset), SAVED));
}

/**
 * Returns a CRC-32 function for inputs of at least FOLDED_BYTES_MIN. Throws if the CPU has no
 * vector instructions, or the process cannot reserve a WebAssembly memory.
 */
export function foldingCrc32(): Crc32 {
  const { memory, fold } = compileLoops({
    fold: [save(loadVector(0)), ...LOWER_TERMS.map(xorIntoTerm)],
  });
  const window = new Uint8Array(memory.buffer);
  const view = new DataView(memory.buffer);
  return (bytes, seed) => {
    let filled = 0;
    for (let at = 0; at < bytes.length; ) {
      const count = Math.min(WINDOW_BYTES - filled, bytes.length - at);
      window.set(new Uint8Array(bytes.buffer, bytes.byteOffset + at, count), filled);
      // A CRC's initial state has the same effect as XORing it into the first four bytes.
      if (at === 0) view.setInt32(0, view.getInt32(0, true) ^ ~seed, true);
      at += count;
      filled += count;
      const folded = (filled - TAIL_BYTES) & -WORD_BYTES;
      if (folded > 0) fold(folded);
      window.copyWithin(0, folded, filled);
      filled -= folded;
    }
    return zlibCrc32(window.subarray(0, filled), ZERO_STATE);
  };
}
