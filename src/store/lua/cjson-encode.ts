// Encodes a Lua value as JSON. The members of an object are in the order of the Lua table.

import { JsonOutput } from './cjson-output.js';
import type { JsonSettings } from './cjson-settings.js';
import {
  LUA_TBOOLEAN,
  LUA_TLIGHTUSERDATA,
  LUA_TNIL,
  LUA_TNUMBER,
  LUA_TSTRING,
  LUA_TTABLE,
  TYPE_NAMES,
} from './lua-api.js';
import type { LuaVm } from './lua-vm.js';
import { formatGeneral } from './number-format.js';

const FUEL_PER_VALUE = 20;
const FUEL_PER_EXPONENT = 200;

export class JsonEncoder {
  readonly #vm: LuaVm;
  readonly #luaState: number;
  readonly #settings: JsonSettings;
  readonly #out = new JsonOutput();

  constructor(vm: LuaVm, state: number, settings: JsonSettings) {
    this.#vm = vm;
    this.#luaState = state;
    this.#settings = settings;
  }

  /** Encodes the value on top of the stack, and pushes the JSON text. */
  encode(): void {
    this.#encodeValue(0);
    this.#vm.pushBytes(this.#luaState, this.#out.bytes, 0, this.#out.length);
  }

  #encodeValue(depth: number): void {
    const { lua, memory } = this.#vm;
    this.#vm.charge(FUEL_PER_VALUE);
    this.#vm.countCopy();
    const type = memory.typeAt(this.#luaState, -1);
    switch (type) {
      case LUA_TSTRING:
        this.#encodeString();
        return;
      case LUA_TNUMBER:
        this.#encodeNumber();
        return;
      case LUA_TBOOLEAN:
        this.#out.putText(lua.lua_toboolean(this.#luaState, -1) !== 0 ? 'true' : 'false');
        return;
      case LUA_TTABLE:
        this.#encodeTable(depth + 1);
        return;
      case LUA_TNIL:
        this.#out.putText('null');
        return;
      default:
        if (type === LUA_TLIGHTUSERDATA && lua.lua_touserdata(this.#luaState, -1) === 0) {
          this.#out.putText('null');
          return;
        }
        this.#fail(type, 'type not supported');
    }
  }

  #fail(type: number, reason: string): never {
    return this.#vm.raise(this.#luaState, `Cannot serialise ${TYPE_NAMES[type]}: ${reason}`);
  }

  #encodeString(): void {
    const vm = this.#vm;
    const string = vm.readString(this.#luaState, -1);
    const start = vm.memory.startOf(string);
    const length = vm.memory.lengthOf(string);
    vm.charge(length >> 2);
    const unescapedEnd = this.#out.length + length + 2;
    this.#out.putQuoted(vm.memory.bytes, start, start + length);
    if (this.#out.length > unescapedEnd) vm.surcharge(this.#out.length - unescapedEnd);
  }

  #encodeNumber(): void {
    const value = this.#vm.memory.numberAt(this.#luaState, -1);
    const { encodeInvalid, precision } = this.#settings;
    if (!Number.isFinite(value)) {
      if (encodeInvalid === false) this.#fail(LUA_TNUMBER, 'must not be NaN or Inf');
      if (encodeInvalid === 'null') {
        this.#out.putText('null');
        return;
      }
    }
    if (this.#out.putPlainNumber(value, precision)) return;
    this.#vm.surcharge(FUEL_PER_EXPONENT);
    this.#out.putText(formatGeneral(value, precision));
  }

  #encodeTable(depth: number): void {
    if (depth > this.#settings.encodeDepth || !this.#vm.growStack(this.#luaState, 3)) {
      this.#vm.raise(this.#luaState, `Cannot serialise, excessive nesting (${depth})`);
    }
    const length = this.#arrayLength();
    if (length > 0) this.#encodeArray(length, depth);
    else this.#encodeObject(depth);
  }

  /**
   * The largest index if all keys are positive integers without too many gaps. Otherwise 0 or less,
   * and the table becomes an object.
   */
  #arrayLength(): number {
    const keys = this.#vm.integerKeys(this.#luaState, FUEL_PER_VALUE);
    if (keys === null) return -1;
    const { largest, count } = keys;
    const { sparseRatio, sparseSafe, sparseConvert } = this.#settings;
    if (sparseRatio > 0 && largest > count * sparseRatio && largest > sparseSafe) {
      if (!sparseConvert) this.#fail(LUA_TTABLE, 'excessively sparse array');
      return -1;
    }
    return largest;
  }

  #encodeArray(length: number, depth: number): void {
    const { memory } = this.#vm;
    this.#out.putChar('[');
    for (let i = 1; i <= length; i++) {
      if (i > 1) this.#out.putChar(',');
      this.#vm.pushElement(this.#luaState, i);
      this.#encodeValue(depth);
      memory.pop(this.#luaState);
    }
    this.#out.putChar(']');
  }

  #encodeObject(depth: number): void {
    const { lua, memory } = this.#vm;
    const state = this.#luaState;
    this.#out.putChar('{');
    lua.lua_pushnil(state);
    for (let count = 0; lua.lua_next(state, -2) !== 0; count++) {
      if (count > 0) this.#out.putChar(',');
      this.#encodeKey();
      this.#encodeValue(depth);
      memory.pop(state);
    }
    this.#out.putChar('}');
  }

  /** Encodes the key below the value on top of the stack. */
  #encodeKey(): void {
    const { memory } = this.#vm;
    const state = this.#luaState;
    const type = memory.typeAt(state, -2);
    if (type !== LUA_TSTRING && type !== LUA_TNUMBER) {
      this.#fail(type, 'table key must be a number or string');
    }
    // All versions must write this stack slot; see lua-memory.ts.
    memory.pushValue(state, -2);
    if (type === LUA_TSTRING) {
      this.#encodeString();
    } else {
      this.#out.putChar('"');
      this.#encodeNumber();
      this.#out.putChar('"');
    }
    memory.pop(state);
    this.#out.putChar(':');
  }
}
