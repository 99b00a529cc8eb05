// Reads and writes the basic encodings of the WebAssembly binary format (core specification,
// section 5.2): LEB128 integers, names and sections. It reads only the Lua interpreter's
// binary, so invalid data fails an assertion.

import { assert } from '../assert.js';

export const SECTION = {
  types: 1,
  imports: 2,
  functions: 3,
  memories: 5,
  globals: 6,
  exports: 7,
  code: 10,
  tags: 13,
} as const;

/** The kinds of imports and exports. */
export const KIND = { function: 0, memory: 2, global: 3 } as const;

export class WasmReader {
  readonly bytes: Uint8Array;
  at: number;

  constructor(bytes: Uint8Array, at = 0) {
    this.bytes = bytes;
    this.at = at;
  }

  byte(): number {
    const value = this.bytes[this.at++];
    assert(value !== undefined, 'a wasm section is complete');
    return value;
  }

  u32(): number {
    let value = 0;
    for (let shift = 0; shift < 35; shift += 7) {
      const byte = this.byte();
      value += (byte & 0x7f) * 2 ** shift;
      if (byte < 0x80) break;
    }
    return value;
  }

  /** Skips a LEB128 integer of any size, signed or unsigned. */
  skipInteger(): void {
    while (this.byte() >= 0x80);
  }

  take(count: number): Uint8Array {
    const part = this.bytes.subarray(this.at, this.at + count);
    this.at += count;
    return part;
  }
}

/** Unsigned LEB128. */
export function u32(value: number): number[] {
  const out: number[] = [];
  let rest = value;
  while (rest >= 0x80) {
    out.push((rest & 0x7f) | 0x80);
    rest = Math.floor(rest / 128);
  }
  out.push(rest);
  return out;
}

export function name(text: string): number[] {
  const bytes = Array.from(text, (char) => char.charCodeAt(0));
  return [...u32(bytes.length), ...bytes];
}

export function section(id: number, content: readonly number[]): number[] {
  return [id, ...u32(content.length), ...content];
}

/** A vector: the number of elements, then the elements. */
export function vector(elements: readonly (readonly number[])[]): number[] {
  return [...u32(elements.length), ...elements.flat()];
}

const MODULE_HEADER = [0x00, 0x61, 0x73, 0x6d, 0x01, 0x00, 0x00, 0x00];

export function moduleOf(sections: readonly (readonly number[])[]): WebAssembly.Module {
  return new WebAssembly.Module(Uint8Array.from([...MODULE_HEADER, ...sections.flat()]));
}
