// A Lua 5.1 interpreter in its own WebAssembly memory, and the conversion of strings between it and
// JavaScript.
//
// Every run starts from an image of that memory, taken just after the script was compiled. The
// image depends only on the interpreter and the script. So addresses, hash order, garbage
// collection, memory limits and fuel costs are the same on every member, whatever ran there before,
// and a script cannot affect later runs, not even by a trap.
//
// Strings are latin1: one character is one byte. Host functions raise Lua errors with `raise`,
// which throws through JavaScript frames, so a host function must not catch unknown exceptions.

import { assert } from '../../base/assert.js';
import { FULL_STRING_HASH_LEVEL } from '../../base/feature-levels.js';
import { copyBytes, putLatin1 } from '../../base/text/latin1.js';
import { DEPTH_MAX, meterFuel, type StringHash } from './fuel-metering.js';
import { type HostFunction, installHostFunctions } from './host-functions.js';
import { ImageBuffers } from './image-buffers.js';
import { LUA_GCCOUNT, LUA_TNUMBER, LUA_TSTRING, type LuaExports, TYPE_NAMES } from './lua-api.js';
import type { LuaMemory } from './lua-memory.js';
import { instantiate, type LuaInstance } from './wasm-imports.js';

/** Limit for linear memory in bytes, including the interpreter and its stack. */
export const MEMORY_MAX = 160 * 2 ** 20;
/** WebAssembly memory cannot shrink, so a larger instance is replaced before the next run. */
const REUSED_MEMORY_BYTES_MAX = 32 * 2 ** 20;
/** Start of the static data in every Emscripten binary. */
const CONSTANTS_START = 1024;
/** The static data below this address is read-only (.rodata ends at 26,112 in this binary). */
export const DATA_START = 25 * 1024;
/** Strings are copied through the low end of the C stack, which the depth limits keep free. */
const SCRATCH_BYTES = 2 ** 16;
const FUEL_UNLIMITED = 2 ** 31 - 1;
const BYTES_PER_FUEL = 64;
/** Approximate heap cost of one converted Lua value, without its text. */
const VALUE_BYTES = 48;
const FUEL_PER_RAISE = 200;
const FUEL_BATCH_SIZE = 2048;
/** Some 10 to 50 ms of work. */
const ALARM_FUEL = 4_000_000;
const NOT_ENOUGH_MEMORY = 'not enough memory';

/** The compiled, metered interpreter. It is stateless, so all VMs of a process share it. */
export class LuaInterpreter {
  static readonly #byBinary = new WeakMap<Uint8Array, LuaInterpreter>();
  readonly #binary: Uint8Array;
  readonly #modules = new Map<StringHash, WebAssembly.Module>();

  /** Returns the cached interpreter for this binary. */
  static of(binary: Uint8Array): LuaInterpreter {
    const known = LuaInterpreter.#byBinary.get(binary) ?? new LuaInterpreter(binary);
    LuaInterpreter.#byBinary.set(binary, known);
    return known;
  }

  /** `binary`: liblua5.1.wasm of the package wasmoon-lua5.1. */
  constructor(binary: Uint8Array) {
    this.#binary = binary;
  }

  /** Compiled when it is first needed. */
  moduleWith(hash: StringHash): WebAssembly.Module {
    const module = this.#modules.get(hash) ?? new WebAssembly.Module(meterFuel(this.#binary, hash));
    this.#modules.set(hash, module);
    return module;
  }
}

export function stringHashAt(level: number): StringHash {
  return level >= FULL_STRING_HASH_LEVEL ? 'full' : 'stock';
}

/** A copy of the memory: static variables and heap. */
export interface Image {
  readonly data: Uint8Array;
  readonly heap: Uint8Array;
}

/** Thrown in a host function when the script runs out of fuel. The interpreter traps instead. */
export class OutOfFuel {}

/** Thrown in a host function to stop a script that needs too much memory. pcall cannot catch it. */
export class OutOfMemory {}

export class LuaVm {
  readonly #module: WebAssembly.Module;
  /** Extra fuel charged for each Lua error. */
  readonly #errorFuel: number;
  readonly #hostFunctions: readonly HostFunction[];
  /** The main lua_State. */
  readonly state: number;
  #instance: LuaInstance;
  readonly #readOnlyData: Uint8Array;
  #lastImage: Image | null = null;
  readonly #imageBuffers = new ImageBuffers();
  readonly #dataEnd: number;
  readonly #heapStart: number;
  readonly #stackTop: number;
  readonly #scratchAddress: number;
  /** Address of the variable in which the C library keeps the end of the heap. */
  readonly #breakAddress: number;
  #firstFunctionIndex = 0;
  /** Fuel charged but not subtracted yet. */
  #pendingFuel = 0;
  /** Length of the string in the scratch area that Lua has yet to copy. */
  #pendingBytes = 0;
  /** True from SAFE_FINALIZERS_LEVEL on. */
  protectsScratch = false;
  /** Called once a run has used ALARM_FUEL. It must not use the VM. */
  onLongRun: () => void = () => {};
  /** True from LIBRARY_FUEL_LEVEL on. */
  hasSurcharges = false;
  #copiedBytes = 0;
  #copyBytesMax = Number.POSITIVE_INFINITY;

  /** Calls `makeFunctions` during construction, so it must not use the VM yet. */
  constructor(
    module: WebAssembly.Module,
    errorFuel: number,
    makeFunctions: (vm: LuaVm) => readonly HostFunction[],
  ) {
    this.#module = module;
    this.#errorFuel = errorFuel;
    this.#hostFunctions = makeFunctions(this).map((run) => (state) => {
      this.resetCopies();
      const isInFinalizer = this.#pendingBytes > 0;
      return isInFinalizer && this.protectsScratch ? this.#runInFinalizer(run, state) : run(state);
    });
    this.#instance = this.#instantiate();
    this.#readOnlyData = new Uint8Array(this.memory.bytes.subarray(CONSTANTS_START, DATA_START));
    this.#dataEnd = this.lua.emscripten_stack_get_end();
    this.#heapStart = this.lua.emscripten_stack_get_base();
    this.#stackTop = this.lua.stackSave();
    this.#scratchAddress = (this.#dataEnd + 4095) & -4096;
    const candidates = this.#findStaticWords(this.#heapStart);
    this.lua.__wasm_call_ctors();
    this.state = this.lua.luaL_newstate();
    assert(this.state !== 0, 'a new interpreter has memory for its state');
    const moved = candidates.filter((at) => this.memory.words[at >>> 2]! > this.#heapStart);
    assert(moved.length === 1, 'the end of the heap is kept in one place');
    this.#breakAddress = moved[0]!;
  }

  /** `restore` may replace this and `memory`. */
  get lua(): LuaExports {
    return this.#instance.wasm;
  }

  get memory(): LuaMemory {
    return this.#instance.memory;
  }

  /** Copies the current memory. */
  capture(): Image {
    const end = this.memory.words[this.#breakAddress >>> 2]!;
    const heapBytes = end - this.#heapStart;
    const dataBytes = this.#dataEnd - DATA_START;
    const buffer = this.#imageBuffers.take(heapBytes + dataBytes);
    const heap = new Uint8Array(buffer, 0, heapBytes);
    const data = new Uint8Array(buffer, heapBytes, dataBytes);
    heap.set(this.memory.bytes.subarray(this.#heapStart, end));
    data.set(this.memory.bytes.subarray(DATA_START, this.#dataEnd));
    return { data, heap };
  }

  /** Lets a later `capture` overwrite an image that will not be restored again. */
  discard(image: Image): void {
    this.#imageBuffers.recycle(image.heap.buffer);
  }

  get isOversized(): boolean {
    return this.memory.bytes.length > REUSED_MEMORY_BYTES_MAX;
  }

  /** Restores the memory from an image and sets the available fuel. */
  restore(image: Image, fuel: number, copyBytesMax = Number.POSITIVE_INFINITY): void {
    if (this.isOversized) this.#instance = this.#instantiate();
    const { wasm, memory } = this.#instance;
    const missing = this.#heapStart + image.heap.length - memory.bytes.length;
    if (missing > 0) memory.grow(Math.ceil(missing / 65536));
    // Only a bug in the interpreter could change its constants. That must not reach another script.
    if (image !== this.#lastImage) memory.bytes.set(this.#readOnlyData, CONSTANTS_START);
    this.#lastImage = image;
    memory.bytes.set(image.data, DATA_START);
    memory.bytes.set(image.heap, this.#heapStart);
    wasm.stackRestore(this.#stackTop);
    this.#instance.fuel.set(fuel);
    this.#instance.alarm.set(Math.max(0, fuel - ALARM_FUEL));
    this.#instance.depth.set(0);
    this.#instance.wasOutOfMemory = false;
    this.#pendingFuel = 0;
    this.#pendingBytes = 0;
    this.#copyBytesMax = copyBytesMax;
    this.resetCopies();
  }

  /** The size of the Lua heap, as Redis reports it. */
  get usedBytes(): number {
    this.#instance.fuel.set(FUEL_UNLIMITED);
    return 1024 * this.lua.lua_gc(this.state, LUA_GCCOUNT, 0);
  }

  get fuel(): number {
    return this.#instance.fuel.get();
  }

  addFuel(units: number): void {
    this.#instance.fuel.set(this.fuel + units);
  }

  /** Whether the run has reached MEMORY_MAX, which raises a Lua error. */
  get wasOutOfMemory(): boolean {
    return this.#instance.wasOutOfMemory;
  }

  /** Whether a trap was caused by the depth limit. */
  get tooDeep(): boolean {
    return this.#instance.depth.get() > DEPTH_MAX;
  }

  /**
   * Charges fuel for work that the host does for the script. Small amounts are collected first,
   * because access to the meter is slower than an addition.
   */
  charge(units: number): void {
    this.#pendingFuel += units;
    if (this.#pendingFuel < FUEL_BATCH_SIZE) return;
    const left = this.fuel - this.#pendingFuel;
    this.#pendingFuel = 0;
    this.#instance.fuel.set(Math.max(left, -1));
    if (left < 0) throw new OutOfFuel();
  }

  /** Like `charge`, for work that is free below LIBRARY_FUEL_LEVEL. */
  surcharge(units: number): void {
    if (this.hasSurcharges) this.charge(units);
  }

  /**
   * Counts memory that one host function, or the reply, takes outside the interpreter. MEMORY_MAX
   * does not bound it, because a small table can refer to the same large value many times.
   */
  countCopy(bytes = VALUE_BYTES): void {
    this.#copiedBytes += bytes;
    if (this.#copiedBytes > this.#copyBytesMax) throw new OutOfMemory();
  }

  resetCopies(): void {
    this.#copiedBytes = 0;
  }

  pushString(state: number, text: string): void {
    const length = text.length;
    if (length > SCRATCH_BYTES) {
      this.#pushLongString(state, text);
      return;
    }
    putLatin1(this.memory.bytes, this.#scratchAddress, text);
    this.#pushScratch(state, length);
  }

  /** Like pushString, and at the same cost, for source[start, end). */
  pushBytes(state: number, source: Buffer, start: number, end: number): void {
    if (end - start > SCRATCH_BYTES) {
      this.#pushLongString(state, source.latin1Slice(start, end));
      return;
    }
    copyBytes(source, start, end, this.memory.bytes, this.#scratchAddress);
    this.#pushScratch(state, end - start);
  }

  #pushScratch(state: number, length: number): void {
    this.#pendingBytes = length;
    this.lua.lua_pushlstring(state, this.#scratchAddress, length);
    this.#pendingBytes = 0;
  }

  /**
   * lua_pushlstring collects garbage before it copies its string. A `__gc` finalizer can then call
   * a host function, which needs the scratch area too.
   */
  #runInFinalizer(run: HostFunction, state: number): number {
    const length = this.#pendingBytes;
    const saved = this.memory.bytes.latin1Slice(
      this.#scratchAddress,
      this.#scratchAddress + length,
    );
    this.charge(Math.ceil(length / BYTES_PER_FUEL));
    try {
      return run(state);
    } finally {
      putLatin1(this.memory.bytes, this.#scratchAddress, saved);
      this.#pendingBytes = length;
    }
  }

  /** Returns a string or number as text, null for other types. */
  toText(state: number, index: number): string | null {
    return this.#coerceToString(state, index)
      ? this.memory.textOf(this.readString(state, index))
      : null;
  }

  /** Like toText, but empty for other types. The view is valid until the next use of the VM. */
  toBytes(state: number, index: number): Uint8Array {
    if (!this.#coerceToString(state, index)) return new Uint8Array(0);
    const { memory } = this;
    const string = this.readString(state, index);
    return new Uint8Array(memory.words.buffer, memory.startOf(string), memory.lengthOf(string));
  }

  /** Converts a number in place. False if the value is neither a string nor a number. */
  #coerceToString(state: number, index: number): boolean {
    return this.isString(state, index) || this.lua.lua_tolstring(state, index, 0) !== 0;
  }

  /** Charges for reading the string at `index`, and returns its address. */
  readString(state: number, index: number): number {
    const { memory } = this;
    const string = memory.objectAt(state, index);
    const length = memory.lengthOf(string);
    if (length > 1024) this.charge(Math.ceil(length / BYTES_PER_FUEL));
    this.countCopy(length);
    return string;
  }

  /** Compiles source and pushes the function, or pushes the error message and returns false. */
  load(state: number, text: string, chunkName: string): boolean {
    const wasm = this.lua;
    const at = wasm.malloc(Math.max(text.length, 1));
    if (at === 0) {
      this.pushString(state, NOT_ENOUGH_MEMORY);
      return false;
    }
    this.memory.bytes.latin1Write(text, at, text.length);
    const name = this.memory.bytes.latin1Write(`${chunkName}\0`, this.#scratchAddress);
    assert(name === chunkName.length + 1, 'a chunk name is short');
    const failed = wasm.luaL_loadbuffer(state, at, text.length, this.#scratchAddress);
    wasm.free(at);
    return failed === 0;
  }

  /** Pushes the function that string.dump produced. False if it is invalid or too long. */
  loadBytecode(state: number, bytecode: string): boolean {
    if (bytecode.length > SCRATCH_BYTES) return false;
    putLatin1(this.memory.bytes, this.#scratchAddress, bytecode);
    return this.lua.luaL_loadbuffer(state, this.#scratchAddress, bytecode.length, 0) === 0;
  }

  /** Pops a value and stores it in a field of the table at `index`, with metamethods. */
  setField(state: number, index: number, field: string): void {
    this.lua.lua_setfield(state, index, this.#cString(field));
  }

  /** Pushes a field of the table at `index`, with metamethods. */
  getField(state: number, index: number, field: string): void {
    this.lua.lua_getfield(state, index, this.#cString(field));
  }

  /** Pushes a field of the table at `index` (negative), without metamethods. */
  rawGetField(state: number, index: number, field: string): void {
    this.pushString(state, field);
    this.lua.lua_rawget(state, index - 1);
  }

  /** Pushes a host function. `place`: its position in the list from the constructor. */
  pushFunction(state: number, place: number): void {
    this.lua.lua_pushcclosure(state, this.#firstFunctionIndex + place, 0);
  }

  /** Like lua_checkstack. */
  growStack(state: number, extra: number): boolean {
    return this.memory.hasRoom(state, extra) || this.lua.lua_checkstack(state, extra) !== 0;
  }

  /** Pushes an element of the table on top of the stack, without metamethods. `n` is positive. */
  pushElement(state: number, n: number): void {
    if (!this.memory.pushElement(state, n)) this.lua.lua_rawgeti(state, -1, n);
  }

  pushNumber(state: number, value: number): void {
    if (Number.isNaN(value)) this.lua.lua_pushnumber(state, value);
    else this.memory.pushNumber(state, value);
  }

  /** Makes sure that the stack has space for `extra` more values, or raises a Lua error. */
  ensureStack(state: number, extra: number): void {
    if (this.growStack(state, extra)) return;
    this.lua.lua_settop(state, -2);
    this.raise(state, 'stack overflow');
  }

  isString(state: number, index: number): boolean {
    return this.memory.typeAt(state, index) === LUA_TSTRING;
  }

  /** Raises an error with the position in the script, like luaL_error. Does not return. */
  raise(state: number, message: string): never {
    this.surcharge(FUEL_PER_RAISE);
    this.lua.luaL_where(state, 1);
    this.pushString(state, message);
    this.lua.lua_concat(state, 2);
    return this.throwTop(state);
  }

  /** An argument of a host function as a number; raises an error like luaL_checknumber. */
  numberArgument(state: number, index: number, functionName: string): number {
    const { memory } = this;
    if (memory.typeAt(state, index) === LUA_TNUMBER) return memory.numberAt(state, index);
    if (this.lua.lua_isnumber(state, index) !== 0) return this.lua.lua_tonumber(state, index);
    return this.#raiseBadArgument(state, index, functionName, 'number');
  }

  /** An argument of a host function as text; raises an error like luaL_checklstring. */
  textArgument(state: number, index: number, functionName: string): string {
    return this.memory.textOf(this.stringArgument(state, index, functionName));
  }

  /** Like textArgument, but returns the address of the string. */
  stringArgument(state: number, index: number, functionName: string): number {
    if (this.#coerceToString(state, index)) return this.readString(state, index);
    return this.#raiseBadArgument(state, index, functionName, 'string');
  }

  /** Inspects the table on top of the stack. Null unless all its keys are positive integers. */
  integerKeys(state: number, fuelPerKey: number): { largest: number; count: number } | null {
    const wasm = this.lua;
    const { memory } = this;
    let largest = 0;
    let count = 0;
    wasm.lua_pushnil(state);
    while (wasm.lua_next(state, -2) !== 0) {
      this.charge(fuelPerKey);
      memory.pop(state);
      const key = memory.typeAt(state, -1) === LUA_TNUMBER ? memory.numberAt(state, -1) : 0;
      if (!(key >= 1 && Math.floor(key) === key)) {
        memory.pop(state);
        return null;
      }
      largest = Math.max(largest, key);
      count++;
    }
    return { largest, count };
  }

  /** Raises an error like luaL_checktype: `bad argument #1 to 'f' (number expected, got nil)`. */
  #raiseBadArgument(state: number, index: number, functionName: string, expected: string): never {
    const type = this.memory.typeAt(state, index);
    const got = type < 0 ? 'no value' : TYPE_NAMES[type];
    return this.raise(
      state,
      `bad argument #${index} to '${functionName}' (${expected} expected, got ${got})`,
    );
  }

  /** Raises the value on top of the stack as an error. Does not return. */
  throwTop(state: number): never {
    this.lua.lua_error(state);
    throw new Error('lua_error returned');
  }

  #instantiate(): LuaInstance {
    const instance = instantiate(this.#module, MEMORY_MAX, this.#errorFuel, () => this.onLongRun());
    const table = instance.wasm.__indirect_function_table;
    this.#firstFunctionIndex = installHostFunctions(table, this.#hostFunctions);
    return instance;
  }

  #findStaticWords(value: number): number[] {
    const found: number[] = [];
    for (let at = DATA_START; at < this.#dataEnd; at += 4) {
      if (this.memory.words[at >>> 2] === value) found.push(at);
    }
    return found;
  }

  #pushLongString(state: number, text: string): void {
    const wasm = this.lua;
    const at = wasm.malloc(text.length);
    if (at === 0) {
      this.pushString(state, NOT_ENOUGH_MEMORY);
      this.throwTop(state);
    }
    this.charge(Math.ceil(text.length / BYTES_PER_FUEL));
    this.memory.bytes.latin1Write(text, at, text.length);
    wasm.lua_pushlstring(state, at, text.length);
    wasm.free(at);
  }

  /** Writes a C string to the scratch area. It is valid only for the next API call. */
  #cString(text: string): number {
    const at = this.#scratchAddress;
    putLatin1(this.memory.bytes, at, text);
    this.memory.bytes[at + text.length] = 0;
    return at;
  }
}
