// Views of the interpreter's linear memory, and direct access to the Lua stack in it.
//
// Each stack method replaces a function of the C API that neither allocates nor loops. It therefore
// uses no fuel either, and saves a call into WebAssembly. Indexes are stack positions as in the C
// API; pseudo-indexes are not supported.
//
// A replacement must also write the same stack slots. Lua's collector marks stale slots, so even a
// push that is popped at once affects later addresses and fuel.

import { LUA_TNIL, LUA_TNONE, LUA_TNUMBER } from './lua-api.js';
import { TextCache } from './text-cache.js';

// Byte offsets in the structures of Lua 5.1 (lstate.h and lobject.h) on wasm32.
const STATE_TOP = 8;
const STATE_BASE = 12;
const STATE_CALL = 20;
const STATE_STACK_LAST = 28;
const CALL_TOP = 8;
const VALUE_SIZE = 16;
const VALUE_TYPE = 8;
const STRING_HASH = 8;
const STRING_LENGTH = 12;
const STRING_BYTES = 16;
const TABLE_LOG_HASH_SIZE = 7;
const TABLE_ARRAY = 12;
const TABLE_HASH = 16;
const TABLE_ARRAY_SIZE = 28;
/** LUAI_MAXCSTACK of luaconf.h. */
const C_STACK_MAX = 8000;

export class LuaMemory {
  readonly #memory: WebAssembly.Memory;
  readonly #textCache = new TextCache();
  bytes: Buffer;
  words: Int32Array;
  #doubles: Float64Array;

  constructor(memory: WebAssembly.Memory) {
    this.#memory = memory;
    this.bytes = Buffer.from(memory.buffer);
    this.words = new Int32Array(memory.buffer);
    this.#doubles = new Float64Array(memory.buffer);
  }

  /** The only place where the memory grows, because that detaches the views. */
  grow(pages: number): void {
    this.#memory.grow(pages);
    const { buffer } = this.#memory;
    this.bytes = Buffer.from(buffer);
    this.words = new Int32Array(buffer);
    this.#doubles = new Float64Array(buffer);
  }

  /** Like lua_gettop. */
  count(state: number): number {
    const { words } = this;
    return (words[(state + STATE_TOP) >> 2]! - words[(state + STATE_BASE) >> 2]!) / VALUE_SIZE;
  }

  /** Like lua_pop. */
  pop(state: number, count = 1): void {
    this.words[(state + STATE_TOP) >> 2]! -= count * VALUE_SIZE;
  }

  /** Like lua_pushnumber, for any number but NaN, whose bits JavaScript does not define. */
  pushNumber(state: number, value: number): void {
    const { words } = this;
    const top = words[(state + STATE_TOP) >> 2]!;
    this.#doubles[top >> 3] = value;
    words[(top + VALUE_TYPE) >> 2] = LUA_TNUMBER;
    words[(state + STATE_TOP) >> 2] = top + VALUE_SIZE;
  }

  /** Like lua_pushvalue. */
  pushValue(state: number, index: number): void {
    this.#pushCopy(state, this.#addressOf(state, index));
  }

  /** Like lua_rawgeti for the table on top of the stack. False if `n` is not in its array part. */
  pushElement(state: number, n: number): boolean {
    const table = this.objectAt(state, -1);
    if (n > this.words[(table + TABLE_ARRAY_SIZE) >> 2]!) return false;
    this.#pushCopy(state, this.words[(table + TABLE_ARRAY) >> 2]! + (n - 1) * VALUE_SIZE);
    return true;
  }

  /** True if lua_checkstack would succeed and change nothing. */
  hasRoom(state: number, extra: number): boolean {
    const { words } = this;
    const top = words[(state + STATE_TOP) >> 2]! + extra * VALUE_SIZE;
    const isReserved = top <= words[(words[(state + STATE_CALL) >> 2]! + CALL_TOP) >> 2]!;
    const isAllocated = top < words[(state + STATE_STACK_LAST) >> 2]!;
    return isReserved && isAllocated && this.count(state) + extra <= C_STACK_MAX;
  }

  /** Like lua_type. */
  typeAt(state: number, index: number): number {
    const { words } = this;
    const value = this.#addressOf(state, index);
    return value < words[(state + STATE_TOP) >> 2]! ? words[(value + VALUE_TYPE) >> 2]! : LUA_TNONE;
  }

  /** The value must be a number. */
  numberAt(state: number, index: number): number {
    return this.#doubles[this.#addressOf(state, index) >> 3]!;
  }

  /** The address of a string or table. */
  objectAt(state: number, index: number): number {
    return this.words[this.#addressOf(state, index) >> 2]!;
  }

  lengthOf(string: number): number {
    return this.words[(string + STRING_LENGTH) >> 2]!;
  }

  /** The address of a string's bytes, which a NUL follows. */
  startOf(string: number): number {
    return string + STRING_BYTES;
  }

  textOf(string: number): string {
    const hash = this.words[(string + STRING_HASH) >> 2]!;
    return this.#textCache.textAt(this, this.startOf(string), this.lengthOf(string), hash);
  }

  /** True if the table has nothing outside its array part. May be false after deletions. */
  isPlainArray(table: number): boolean {
    if (this.bytes[table + TABLE_LOG_HASH_SIZE] !== 0) return false;
    const onlyNode = this.words[(table + TABLE_HASH) >> 2]!;
    return this.words[(onlyNode + VALUE_TYPE) >> 2] === LUA_TNIL;
  }

  #pushCopy(state: number, value: number): void {
    const { words } = this;
    const top = words[(state + STATE_TOP) >> 2]!;
    words[top >> 2] = words[value >> 2]!;
    words[(top >> 2) + 1] = words[(value >> 2) + 1]!;
    words[(top + VALUE_TYPE) >> 2] = words[(value + VALUE_TYPE) >> 2]!;
    words[(state + STATE_TOP) >> 2] = top + VALUE_SIZE;
  }

  #addressOf(state: number, index: number): number {
    return index > 0
      ? this.words[(state + STATE_BASE) >> 2]! + (index - 1) * VALUE_SIZE
      : this.words[(state + STATE_TOP) >> 2]! + index * VALUE_SIZE;
  }
}
