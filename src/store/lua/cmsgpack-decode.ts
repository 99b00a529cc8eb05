// Decodes MessagePack to Lua values. Every length is checked against the input.

import { copyBytes, viewOf } from '../../base/text/latin1.js';
import type { LuaVm } from './lua-vm.js';

const FUEL_PER_VALUE = 10;
/** Deeper nesting would overflow the Lua stack, so it is an error. */
const DEPTH_MAX = 1000;
const TOO_DEEP = 'too many return values at once; use unpack_one or unpack_limit instead.';

const scratchBytes = Buffer.alloc(8);
const scratch = viewOf(scratchBytes);

const readInt64 = (): number => scratch.getInt32(0) * 2 ** 32 + scratch.getUint32(4);

/** Formats followed by a number of fixed size, and how to read it. */
const NUMBER_FORMATS: ReadonlyMap<number, readonly [size: number, read: () => number]> = new Map([
  [0xca, [4, () => scratch.getFloat32(0)]],
  [0xcb, [8, () => scratch.getFloat64(0)]],
  [0xcc, [1, () => scratch.getUint8(0)]],
  [0xcd, [2, () => scratch.getUint16(0)]],
  [0xce, [4, () => scratch.getUint32(0)]],
  [0xcf, [8, readInt64]],
  [0xd0, [1, () => scratch.getInt8(0)]],
  [0xd1, [2, () => scratch.getInt16(0)]],
  [0xd2, [4, () => scratch.getInt32(0)]],
  [0xd3, [8, readInt64]],
]);

type Container = 'string' | 'array' | 'map';

const LENGTH_PREFIXED_FORMATS: ReadonlyMap<number, readonly [kind: Container, size: number]> =
  new Map([
    [0xd9, ['string', 1]],
    [0xda, ['string', 2]],
    [0xdb, ['string', 4]],
    [0xdc, ['array', 2]],
    [0xdd, ['array', 4]],
    [0xde, ['map', 2]],
    [0xdf, ['map', 4]],
  ]);

export class MessageReader {
  readonly #vm: LuaVm;
  readonly #luaState: number;
  /** The address of the input's bytes. */
  readonly #start: number;
  readonly #length: number;
  at: number;

  /** `source` must stay on the Lua stack. */
  constructor(vm: LuaVm, state: number, source: number, offset: number) {
    this.#vm = vm;
    this.#luaState = state;
    this.#start = vm.memory.startOf(source);
    this.#length = vm.memory.lengthOf(source);
    this.at = offset;
  }

  get atEnd(): boolean {
    return this.at >= this.#length;
  }

  /** Decodes and pushes the next value. */
  value(depth: number): void {
    const { lua, memory } = this.#vm;
    const state = this.#luaState;
    this.#vm.charge(FUEL_PER_VALUE);
    if (depth > DEPTH_MAX || !this.#vm.growStack(state, 4)) this.#vm.raise(state, TOO_DEEP);
    const first = memory.bytes[this.#take(1)]!;
    if (first <= 0x7f) memory.pushNumber(state, first);
    else if (first >= 0xe0) memory.pushNumber(state, first - 256);
    else if (first <= 0x8f) this.#readContainer('map', first & 0x0f, depth);
    else if (first <= 0x9f) this.#readContainer('array', first & 0x0f, depth);
    else if (first <= 0xbf) this.#readContainer('string', first & 0x1f, depth);
    else if (first === 0xc0) lua.lua_pushnil(state);
    else if (first === 0xc2 || first === 0xc3) lua.lua_pushboolean(state, first & 1);
    else this.#readPrefixed(first, depth);
  }

  #readPrefixed(first: number, depth: number): void {
    const { bytes } = this.#vm.memory;
    const number = NUMBER_FORMATS.get(first);
    if (number !== undefined) {
      const from = this.#take(number[0]);
      copyBytes(bytes, from, from + number[0], scratchBytes, 0);
      this.#vm.pushNumber(this.#luaState, number[1]());
      return;
    }
    const counted = LENGTH_PREFIXED_FORMATS.get(first);
    if (counted === undefined) this.#vm.raise(this.#luaState, 'Bad data format in input.');
    const [kind, size] = counted;
    this.#readContainer(kind, bytes.readUIntBE(this.#take(size), size), depth);
  }

  #readContainer(kind: Container, length: number, depth: number): void {
    const { lua } = this.#vm;
    if (kind === 'string') {
      const from = this.#take(length);
      this.#vm.pushBytes(this.#luaState, this.#vm.memory.bytes, from, from + length);
      return;
    }
    lua.lua_createtable(this.#luaState, 0, 0);
    for (let i = 1; i <= length; i++) {
      if (kind === 'array') {
        this.value(depth + 1);
        lua.lua_rawseti(this.#luaState, -2, i);
      } else {
        this.value(depth + 1);
        this.value(depth + 1);
        // This raises a Lua error if the key is nil or NaN.
        lua.lua_settable(this.#luaState, -3);
      }
    }
  }

  /** Skips bytes, and returns their address. */
  #take(count: number): number {
    if (this.at + count > this.#length) this.#vm.raise(this.#luaState, 'Missing bytes in input.');
    this.at += count;
    return this.#start + this.at - count;
  }
}
