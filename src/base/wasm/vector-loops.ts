// Builds WebAssembly modules of SIMD loops from expressions. Each loop walks over the start of a
// 64 KB memory, one block of 16-byte vectors per iteration.

import { KIND, moduleOf, name, SECTION, section, u32, vector } from './encoding.js';
import { FUNCTION_TYPE, I32, NO_RESULT, OP, V128, VECTOR_OP } from './instructions.js';

export const VECTOR_BYTES = 16;

/** The instructions of an expression or a statement. */
export type WasmCode = readonly number[];

/** Runs for the blocks that begin before `end`, and at least once. Returns the total. */
export type VectorLoop = (end: number, operand?: number) => number;

/** The two parameters, then the local variables. */
const LOCAL = { end: 0, operand: 1, at: 2, total: 3, saved: 4 } as const;
/** The address of the current block. */
export const AT: WasmCode = [OP.localGet, LOCAL.at];
export const OPERAND: WasmCode = [OP.localGet, LOCAL.operand];
/** The vector that was last passed to `save`. */
export const SAVED: WasmCode = [OP.localGet, LOCAL.saved];
const UNALIGNED = 0;

/** An instruction with its operands. */
export function op(opcode: number | WasmCode, ...operands: readonly WasmCode[]): WasmCode {
  return [...operands, opcode].flat();
}

/** An integer from 0 to 63, which takes one byte. */
export function small(value: number): WasmCode {
  return [OP.const, value];
}

export function constantVector(byteAt: (index: number) => number): WasmCode {
  return [...VECTOR_OP.const, ...Array.from({ length: VECTOR_BYTES }, (_, index) => byteAt(index))];
}

export function loadVector(offset: number, address = AT): WasmCode {
  return [...op(VECTOR_OP.load, address), UNALIGNED, ...u32(offset)];
}

export function load64(offset: number): WasmCode {
  return [...op(OP.load64, AT), UNALIGNED, ...u32(offset)];
}

export function storeVector(offset: number, value: WasmCode, address = AT): WasmCode {
  return [...op(VECTOR_OP.store, address, value), UNALIGNED, ...u32(offset)];
}

export function save(value: WasmCode): WasmCode {
  return [...value, OP.localSet, LOCAL.saved];
}

/** Combines the values with a binary instruction. */
export function fold(opcode: number | WasmCode, values: readonly WasmCode[]): WasmCode {
  return values.reduce((all, value) => op(opcode, all, value));
}

export function addToTotal(value: WasmCode): WasmCode {
  return [...op(OP.add, [OP.localGet, LOCAL.total], value), OP.localSet, LOCAL.total];
}

function loopFunction(statements: readonly WasmCode[], blockVectors: number): WasmCode {
  const body = [
    vector([I32, I32, V128].map((type) => [1, type])),
    [OP.loop, NO_RESULT],
    ...statements,
    [
      ...op(OP.add, AT, op(OP.multiply, small(VECTOR_BYTES), small(blockVectors))),
      OP.localTee,
      LOCAL.at,
    ],
    [OP.localGet, LOCAL.end, OP.lessThan, OP.branchIf, 0],
    [OP.end, OP.localGet, LOCAL.total, OP.end],
  ].flat();
  return [...u32(body.length), ...body];
}

/**
 * `loops` has the statements of each loop's body. Throws if the CPU has no vector instructions, or
 * the process cannot reserve a WebAssembly memory.
 */
export function compileLoops<Name extends string>(
  loops: Readonly<Record<Name, readonly WasmCode[]>>,
  blockVectors = 1,
): Readonly<Record<Name, VectorLoop>> & { readonly memory: Buffer } {
  const names = Object.keys(loops) as Name[];
  const onePage = [0, 1];
  const functions = names.map((each, index) => [...name(each), KIND.function, index]);
  const module = moduleOf([
    section(SECTION.types, vector([[FUNCTION_TYPE, 2, I32, I32, 1, I32]])),
    section(SECTION.functions, vector(names.map(() => [0]))),
    section(SECTION.memories, vector([onePage])),
    section(SECTION.exports, vector([...functions, [...name('memory'), KIND.memory, 0]])),
    section(SECTION.code, vector(names.map((each) => loopFunction(loops[each], blockVectors)))),
  ]);
  const { exports } = new WebAssembly.Instance(module, {});
  const memory = Buffer.from((exports.memory as WebAssembly.Memory).buffer);
  return { ...(exports as Record<Name, VectorLoop>), memory };
}
