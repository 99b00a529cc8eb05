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

export class JsonEncoder {
  readonly #vm: LuaVm;
  readonly #state: number;
  readonly #settings: JsonSettings;
  readonly #out = new JsonOutput();

  constructor(vm: LuaVm, state: number, settings: JsonSettings) {
    this.#vm = vm;
    this.#state = state;
    this.#settings = settings;
  }

  /** Encodes the value on top of the stack, and pushes the JSON text. */
  encode(): void {
    this.#value(0);
    this.#vm.pushBytes(this.#state, this.#out.bytes, 0, this.#out.length);
  }

  #value(depth: number): void {
    const { lua, memory } = this.#vm;
    this.#vm.charge(FUEL_PER_VALUE);
    this.#vm.countCopy();
    const type = memory.typeAt(this.#state, -1);
    switch (type) {
      case LUA_TSTRING:
        this.#string();
        return;
      case LUA_TNUMBER:
        this.#number();
        return;
      case LUA_TBOOLEAN:
        this.#out.putText(lua.lua_toboolean(this.#state, -1) !== 0 ? 'true' : 'false');
        return;
      case LUA_TTABLE:
        this.#table(depth + 1);
        return;
      case LUA_TNIL:
        this.#out.putText('null');
        return;
      default:
        if (type === LUA_TLIGHTUSERDATA && lua.lua_touserdata(this.#state, -1) === 0) {
          this.#out.putText('null');
          return;
        }
        this.#fail(type, 'type not supported');
    }
  }

  #fail(type: number, reason: string): never {
    return this.#vm.raise(this.#state, `Cannot serialise ${TYPE_NAMES[type]}: ${reason}`);
  }

  #string(): void {
    const vm = this.#vm;
    const string = vm.readString(this.#state, -1);
    const start = vm.memory.startOf(string);
    const length = vm.memory.lengthOf(string);
    vm.charge(length >> 2);
    this.#out.putQuoted(vm.memory.bytes, start, start + length);
  }

  #number(): void {
    const value = this.#vm.memory.numberAt(this.#state, -1);
    const { encodeInvalid, precision } = this.#settings;
    if (!Number.isFinite(value)) {
      if (encodeInvalid === false) this.#fail(LUA_TNUMBER, 'must not be NaN or Inf');
      if (encodeInvalid === 'null') {
        this.#out.putText('null');
        return;
      }
    }
    this.#out.putText(formatGeneral(value, precision));
  }

  #table(depth: number): void {
    const { lua } = this.#vm;
    if (depth > this.#settings.encodeDepth || lua.lua_checkstack(this.#state, 3) === 0) {
      this.#vm.raise(this.#state, `Cannot serialise, excessive nesting (${depth})`);
    }
    const length = this.#arrayLength();
    if (length > 0) this.#array(length, depth);
    else this.#object(depth);
  }

  /**
   * The largest index if all keys are positive integers without too many gaps. Otherwise 0 or less,
   * and the table becomes an object.
   */
  #arrayLength(): number {
    const keys = this.#vm.integerKeys(this.#state, FUEL_PER_VALUE);
    if (keys === null) return -1;
    const { largest, count } = keys;
    const { sparseRatio, sparseSafe, sparseConvert } = this.#settings;
    if (sparseRatio > 0 && largest > count * sparseRatio && largest > sparseSafe) {
      if (!sparseConvert) this.#fail(LUA_TTABLE, 'excessively sparse array');
      return -1;
    }
    return largest;
  }

  #array(length: number, depth: number): void {
    const { lua, memory } = this.#vm;
    this.#out.putChar('[');
    for (let i = 1; i <= length; i++) {
      if (i > 1) this.#out.putChar(',');
      lua.lua_rawgeti(this.#state, -1, i);
      this.#value(depth);
      memory.pop(this.#state);
    }
    this.#out.putChar(']');
  }

  #object(depth: number): void {
    const { lua, memory } = this.#vm;
    const state = this.#state;
    this.#out.putChar('{');
    lua.lua_pushnil(state);
    for (let count = 0; lua.lua_next(state, -2) !== 0; count++) {
      if (count > 0) this.#out.putChar(',');
      this.#key();
      this.#value(depth);
      memory.pop(state);
    }
    this.#out.putChar('}');
  }

  /** Encodes the key below the value on top of the stack. */
  #key(): void {
    const { lua, memory } = this.#vm;
    const state = this.#state;
    const type = memory.typeAt(state, -2);
    if (type !== LUA_TSTRING && type !== LUA_TNUMBER) {
      this.#fail(type, 'table key must be a number or string');
    }
    // All versions must write this stack slot; see lua-memory.ts.
    lua.lua_pushvalue(state, -2);
    if (type === LUA_TSTRING) {
      this.#string();
    } else {
      this.#out.putChar('"');
      this.#number();
      this.#out.putChar('"');
    }
    memory.pop(state);
    this.#out.putChar(':');
  }
}
