// Adds meters to a WebAssembly binary. They limit the work of the interpreter and its C library by
// counts that are equal on every member.
// Fuel: each loop iteration takes one unit from the exported global `fuel`, and the code traps when
// it is negative. A script cannot catch a trap, because pcall is based on longjmp.
// Alarm: the interpreter's main loop calls the host once the fuel falls below the exported global
// `alarm`, so that the host learns of a long script that calls no command.
// Depth: a function that calls itself (the pattern matcher) counts its depth in the exported global
// `depth` and traps above DEPTH_MAX, before the native stack overflows, which would happen at
// different depths on different machines. The interpreter itself limits other recursion (200 C
// calls).
// Bulk memory instructions would do unmetered work. The interpreter has none, and a binary with
// them is refused.
// The same pass removes the interpreter's test for debug hooks (debug-hooks.ts), and can replace
// its string hash (string-hash.ts).

import { assert } from '../../base/assert.js';
import { KIND, name, SECTION, u32, WasmReader } from '../../base/wasm/encoding.js';
import {
  I32,
  I64,
  MUTABLE,
  NO_RESULT,
  OP,
  scannerFor,
  skipImmediates,
} from '../../base/wasm/instructions.js';
import { withoutHookTest } from './debug-hooks.js';
import { withFullHash } from './string-hash.js';

export const FUEL_EXPORT = 'fuel';
export const DEPTH_EXPORT = 'depth';
export const ALARM_EXPORT = 'alarm';
/** An import that the interpreter never calls, reused for the alarm. It returns 1 to trap. */
export const ALARM_IMPORT = '_emscripten_get_now_is_monotonic';

/** A tenth of the depth possible with the default stack of Node. */
export const DEPTH_MAX = 500;

const HEADER_BYTES = 8;
/** The new globals: type, mutability, initial value 0. */
const FUEL_GLOBAL = [I64, MUTABLE, OP.const64, 0, OP.end];
const DEPTH_GLOBAL = [I32, MUTABLE, OP.const, 0, OP.end];
/** Both take the fuel from the stack. The first leaves one unit less, the second opens a block. */
const TAKE_ONE = [OP.const64, 1, OP.subtract64];
const IF_EXHAUSTED = [OP.const64, 0, OP.lessThan64, OP.if, NO_RESULT];
/** The number of parameters of luaV_execute. Its local variables are numbered after them. */
const EXECUTE_PARAMETERS = 2;

const skipUnmetered = scannerFor([OP.loop, OP.return, OP.call, OP.callIndirect]);

interface Meters {
  readonly atLoop: readonly number[];
  /** These are also inserted before a `return`. */
  readonly beforeCall: readonly number[];
  readonly afterCall: readonly number[];
  readonly beforeSelfCall: readonly number[];
  readonly afterSelfCall: readonly number[];
}

/** `stock` is the hash of Lua 5.1, and `full` reads every byte. */
export type StringHash = 'stock' | 'full';

/** Returns the module with meters. */
export function meterFuel(binary: Uint8Array, hash: StringHash): Uint8Array {
  const reader = new WasmReader(binary, HEADER_BYTES);
  const out = new ByteWriter(binary.length * 2);
  out.write(binary.subarray(0, HEADER_BYTES));
  let imports: readonly string[] = [];
  let firstGlobal = -1;
  while (reader.at < binary.length) {
    const id = reader.byte();
    const content = reader.take(reader.u32());
    let written = content;
    if (id === SECTION.imports) {
      imports = importNames(content);
    } else if (id === SECTION.globals) {
      firstGlobal = new WasmReader(content).u32();
      written = appendToVector(content, [FUEL_GLOBAL, DEPTH_GLOBAL, FUEL_GLOBAL]);
    } else if (id === SECTION.exports) {
      assert(firstGlobal >= 0, 'the global section is before the export section');
      written = appendToVector(content, [
        [...name(FUEL_EXPORT), KIND.global, ...u32(firstGlobal)],
        [...name(DEPTH_EXPORT), KIND.global, ...u32(firstGlobal + 1)],
        [...name(ALARM_EXPORT), KIND.global, ...u32(firstGlobal + 2)],
      ]);
    } else if (id === SECTION.code) {
      written = meteredCode(content, imports, firstGlobal, hash);
    }
    out.write([id, ...u32(written.length)]);
    out.write(written);
  }
  return out.bytes();
}

function importNames(content: Uint8Array): string[] {
  const reader = new WasmReader(content);
  return Array.from({ length: reader.u32() }, () => {
    reader.take(reader.u32());
    const field = String.fromCharCode(...reader.take(reader.u32()));
    assert(reader.byte() === KIND.function, 'the interpreter imports only functions');
    reader.skipInteger();
    return field;
  });
}

function appendToVector(content: Uint8Array, elements: readonly (readonly number[])[]): Uint8Array {
  const reader = new WasmReader(content);
  const count = reader.u32();
  const more = elements.flat();
  const out = new ByteWriter(content.length + more.length + 8);
  out.write(u32(count + elements.length));
  out.write(content.subarray(reader.at));
  out.write(more);
  return out.bytes();
}

/** `fuel` is the index of the fuel global. The depth and the alarm follow it. */
function metersFor(fuel: number): Meters {
  const getFuel = [OP.globalGet, ...u32(fuel)];
  const takeFuel = [...getFuel, ...TAKE_ONE, OP.globalSet, ...u32(fuel)];
  const depth = u32(fuel + 1);
  const getDepth = [OP.globalGet, ...depth];
  const step = (operation: number): number[] => [
    ...getDepth,
    OP.const,
    1,
    operation,
    OP.globalSet,
    ...depth,
  ];
  const ifTooDeep = [...getDepth, OP.const, ...u32(DEPTH_MAX), OP.greaterThan, OP.if, NO_RESULT];
  return {
    atLoop: [...takeFuel, ...getFuel, ...IF_EXHAUSTED, OP.unreachable, OP.end],
    beforeCall: [],
    afterCall: [],
    beforeSelfCall: [...step(OP.add), ...ifTooDeep, OP.unreachable, OP.end],
    afterSelfCall: step(OP.subtract),
  };
}

function meteredCode(
  content: Uint8Array,
  imports: readonly string[],
  fuel: number,
  hash: StringHash,
): Uint8Array {
  const firstIndex = imports.length;
  const meters = metersFor(fuel);
  const reader = new WasmReader(content);
  const count = reader.u32();
  const out = new ByteWriter(content.length * 2);
  out.write(u32(count));
  const body = new ByteWriter(content.length * 2);
  for (let i = 0; i < count; i++) {
    body.clear();
    const original = reader.take(reader.u32());
    const execute = withoutHookTest(original);
    const newString = hash === 'full' ? withFullHash(original, fuel) : null;
    if (execute !== null) {
      writeInterpreterLoop(body, execute, firstIndex + i, fuel, imports.indexOf(ALARM_IMPORT));
    } else if (newString !== null) {
      body.write(newString.head);
      writeInstructions(body, new WasmReader(newString.rest), firstIndex + i, meters);
    } else {
      writeFunction(body, original, firstIndex + i, meters);
    }
    out.write(u32(body.length));
    out.write(body.bytes());
  }
  return out.bytes();
}

function writeFunction(out: ByteWriter, body: Uint8Array, self: number, meters: Meters): void {
  const reader = new WasmReader(body);
  readLocals(reader);
  out.write(body.subarray(0, reader.at));
  writeInstructions(out, reader, self, meters);
}

/**
 * luaV_execute loops once per Lua instruction, so it keeps the fuel above the alarm in a local
 * variable. It updates the global whenever other code can read it: at calls, and when it returns.
 */
function writeInterpreterLoop(
  out: ByteWriter,
  body: Uint8Array,
  self: number,
  fuel: number,
  onAlarm: number,
): void {
  const reader = new WasmReader(body);
  const local = u32(EXECUTE_PARAMETERS + readLocals(reader));
  const alarm = [OP.globalGet, ...u32(fuel + 2)];
  const load = [OP.globalGet, ...u32(fuel), ...alarm, OP.subtract64, OP.localSet, ...local];
  const store = [OP.localGet, ...local, ...alarm, OP.add64, OP.globalSet, ...u32(fuel)];
  const step = [OP.localGet, ...local, ...TAKE_ONE, OP.localTee, ...local];
  const ring = [OP.call, ...u32(onAlarm), OP.if, NO_RESULT, OP.unreachable, OP.end];
  const trap = [...IF_EXHAUSTED, ...store, ...ring, ...load, OP.end];
  const meters = { atLoop: [...step, ...trap], beforeCall: store, afterCall: load };
  out.write(appendToVector(body.subarray(0, reader.at), [[1, I64]]));
  // The function's own `end` closes this block, so every branch out of it reaches the store.
  out.write([...load, OP.block, NO_RESULT]);
  writeInstructions(out, reader, self, { ...metersFor(fuel), ...meters });
  out.write([...store, OP.end]);
}

/** Reads the declarations at the start of a function body and returns the number of variables. */
function readLocals(reader: WasmReader): number {
  let count = 0;
  for (let groups = reader.u32(); groups > 0; groups--) {
    count += reader.u32();
    reader.byte();
  }
  return count;
}

function writeInstructions(
  out: ByteWriter,
  reader: WasmReader,
  self: number,
  meters: Meters,
): void {
  const { bytes } = reader;
  let copied = reader.at;
  const insert = (at: number, instructions: readonly number[]): void => {
    if (instructions.length === 0) return;
    out.write(bytes.subarray(copied, at));
    out.write(instructions);
    copied = at;
  };
  while (skipUnmetered(reader)) {
    const start = reader.at;
    const opcode = reader.byte();
    const isSelfCall = opcode === OP.call && reader.u32() === self;
    if (opcode !== OP.call) skipImmediates(reader, opcode);
    if (opcode === OP.loop) insert(reader.at, meters.atLoop);
    if (opcode === OP.return) insert(start, meters.beforeCall);
    if (opcode !== OP.call && opcode !== OP.callIndirect) continue;
    insert(start, meters.beforeCall);
    if (isSelfCall) {
      insert(start, meters.beforeSelfCall);
      insert(reader.at, meters.afterSelfCall);
    }
    insert(reader.at, meters.afterCall);
  }
  out.write(bytes.subarray(copied));
}

class ByteWriter {
  readonly #bytes: Uint8Array;
  length = 0;

  constructor(capacity: number) {
    this.#bytes = new Uint8Array(capacity);
  }

  write(bytes: ArrayLike<number>): void {
    assert(this.length + bytes.length <= this.#bytes.length, 'the meters fit');
    this.#bytes.set(bytes, this.length);
    this.length += bytes.length;
  }

  clear(): void {
    this.length = 0;
  }

  bytes(): Uint8Array {
    return this.#bytes.subarray(0, this.length);
  }
}
