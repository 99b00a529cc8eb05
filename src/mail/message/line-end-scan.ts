// Checks with vector instructions that every CR in a long text is followed by LF, and the reverse.

import { OP, VECTOR_OP } from '../../base/wasm/instructions.js';
import {
  addToTotal,
  compileLoops,
  constantVector,
  loadVector,
  op,
  VECTOR_BYTES,
  type WasmCode,
} from '../../base/wasm/vector-loops.js';

const LF = 10;
const CR = 13;
/** The text passes through a window that fits the CPU's L1 cache. */
const WINDOW_BYTES = 16 * 1024;
/** Shorter texts are not worth the copy. */
const SCANNED_BYTES_MIN = 1024;

/** Undefined until first use; null if WebAssembly or its vector instructions are unavailable. */
let kernel: ReturnType<typeof compileKernel> | undefined;

function equals(offset: number, byte: number): WasmCode {
  const wanted = constantVector(() => byte);
  return op(VECTOR_OP.equalBytes, loadVector(offset), wanted);
}

function compileKernel() {
  const unpaired = op(VECTOR_OP.xor, equals(0, CR), equals(1, LF));
  try {
    return compileLoops({
      countUnpaired: [addToTotal(op(OP.countOnes, op(VECTOR_OP.bitmask, unpaired)))],
    });
  } catch {
    return null;
  }
}

/** The length of a prefix that has no bare CR or LF. The caller examines the rest. */
export function wellFormedPrefix(text: Buffer): number {
  if (text.length < SCANNED_BYTES_MIN || text[0] === LF) return 0;
  if (kernel === undefined) kernel = compileKernel();
  let at = 0;
  while (kernel !== null && at + VECTOR_BYTES < text.length) {
    // Each byte is compared with the next, so the window needs one more.
    const count = Math.min(WINDOW_BYTES, (text.length - 1 - at) & -VECTOR_BYTES);
    text.copy(kernel.memory, 0, at, at + count + 1);
    if (kernel.countUnpaired(count) > 0) break;
    at += count;
  }
  return text[at] === LF ? at + 1 : at;
}
