// The Lua library `cmsgpack`, compatible with lua-cmsgpack 0.4.0 in Redis: MessagePack for nil,
// booleans, numbers, strings and tables. Tables nested deeper than 16 levels are packed as nil.

import { latin1, viewOf } from '../../base/text/latin1.js';
import { MessageReader } from './cmsgpack-decode.js';
import type { Library } from './library.js';
import { LUA_TBOOLEAN, LUA_TNIL, LUA_TNUMBER, LUA_TSTRING, LUA_TTABLE } from './lua-api.js';
import type { LuaVm } from './lua-vm.js';

const FUEL_PER_VALUE = 10;
const NESTING_MAX = 16;

const scratchBytes = Buffer.alloc(8);
const scratch = viewOf(scratchBytes);

export function cmsgpack(vm: LuaVm): Library {
  const unpack = (state: number, limit: number, offset: number, withOffset: boolean): number => {
    const text = vm.textArgument(state, 1, 'unpack');
    if (offset < 0 || limit < 0) {
      const place = `offset of ${offset} and limit of ${text.length}`;
      vm.raise(state, `Invalid request to unpack with ${place}.`);
    }
    if (offset > text.length) {
      const message = `Start offset ${offset} greater than input length ${text.length}.`;
      vm.raise(state, message);
    }
    const reader = new MessageReader(vm, state, text, offset);
    if (withOffset) vm.lua.lua_pushnumber(state, 0);
    const decodeAll = limit === 0;
    let count = 0;
    while (!reader.atEnd && (decodeAll || count < limit)) {
      reader.value(0);
      count++;
    }
    if (!withOffset) return count;
    vm.lua.lua_pushnumber(state, reader.atEnd ? -1 : reader.at);
    vm.lua.lua_replace(state, -2 - count);
    return count + 1;
  };
  const integerAt = (
    state: number,
    index: number,
    name: string,
    missing: number | null,
  ): number => {
    if (missing !== null && vm.lua.lua_type(state, index) <= LUA_TNIL) return missing;
    return Math.trunc(vm.numberArgument(state, index, name));
  };
  return {
    name: 'cmsgpack',
    constants: {
      _NAME: 'cmsgpack',
      _VERSION: 'lua-cmsgpack 0.4.0',
      _COPYRIGHT: 'Copyright (C) 2012, Redis Ltd.',
      _DESCRIPTION: 'MessagePack C implementation for Lua',
    },
    functions: {
      pack: (state) => packAll(vm, state),
      unpack: (state) => unpack(state, 0, 0, false),
      unpack_one: (state) => unpack(state, 1, integerAt(state, 2, 'unpack_one', 0), true),
      unpack_limit: (state) => {
        const limit = integerAt(state, 2, 'unpack_limit', null);
        return unpack(state, limit, integerAt(state, 3, 'unpack_limit', 0), true);
      },
    },
  };
}

function packAll(vm: LuaVm, state: number): number {
  const count = vm.lua.lua_gettop(state);
  if (count === 0) vm.raise(state, "bad argument #0 to 'pack' (MessagePack pack needs input.)");
  if (vm.lua.lua_checkstack(state, count + 4) === 0) {
    vm.raise(state, "bad argument #0 to 'pack' (Too many arguments for MessagePack pack.)");
  }
  let bytes = '';
  for (let i = 1; i <= count; i++) {
    vm.lua.lua_pushvalue(state, i);
    bytes += packValue(vm, state, 0);
    vm.lua.lua_settop(state, -2);
  }
  vm.pushString(state, bytes);
  return 1;
}

/** Packs the value on top of the stack, without popping it. */
function packValue(vm: LuaVm, state: number, level: number): string {
  vm.charge(FUEL_PER_VALUE);
  vm.countCopy();
  const { lua } = vm;
  const type = lua.lua_type(state, -1);
  if (type === LUA_TSTRING) return packString(vm.toText(state, -1) ?? '');
  if (type === LUA_TNUMBER) return packNumber(lua.lua_tonumber(state, -1));
  if (type === LUA_TBOOLEAN) return lua.lua_toboolean(state, -1) !== 0 ? '\xc3' : '\xc2';
  if (type !== LUA_TTABLE || level === NESTING_MAX) return '\xc0';
  vm.ensureStack(state, 4);
  const keys = vm.integerKeys(state, FUEL_PER_VALUE);
  const isArray = keys !== null && keys.largest === keys.count;
  return isArray ? packArray(vm, state, level, keys.count) : packMap(vm, state, level);
}

function uint16(value: number): string {
  return String.fromCharCode(value >>> 8, value & 0xff);
}

function uint32(value: number): string {
  return uint16(value >>> 16) + uint16(value & 0xffff);
}

function packString(text: string): string {
  const length = text.length;
  if (length < 32) return String.fromCharCode(0xa0 | length) + text;
  if (length <= 0xff) return `\xd9${String.fromCharCode(length)}${text}`;
  if (length <= 0xffff) return `\xda${uint16(length)}${text}`;
  return `\xdb${uint32(length)}${text}`;
}

function packNumber(value: number): string {
  if (Number.isInteger(value) && value >= -(2 ** 63) && value < 2 ** 63) {
    return value >= 0 ? packUnsigned(value) : packNegative(value);
  }
  if (Math.fround(value) === value) {
    scratch.setFloat32(0, value);
    return `\xca${latin1(scratchBytes, 0, 4)}`;
  }
  scratch.setFloat64(0, value);
  return `\xcb${latin1(scratchBytes, 0, 8)}`;
}

function packUnsigned(value: number): string {
  if (value <= 0x7f) return String.fromCharCode(value);
  if (value <= 0xff) return `\xcc${String.fromCharCode(value)}`;
  if (value <= 0xffff) return `\xcd${uint16(value)}`;
  if (value <= 0xffffffff) return `\xce${uint32(value)}`;
  scratch.setBigUint64(0, BigInt(value));
  return `\xcf${latin1(scratchBytes, 0, 8)}`;
}

function packNegative(value: number): string {
  if (value >= -32) return String.fromCharCode(256 + value);
  if (value >= -128) return `\xd0${String.fromCharCode(256 + value)}`;
  if (value >= -32768) return `\xd1${uint16(value & 0xffff)}`;
  if (value >= -(2 ** 31)) return `\xd2${uint32(value >>> 0)}`;
  scratch.setBigInt64(0, BigInt(value));
  return `\xd3${latin1(scratchBytes, 0, 8)}`;
}

function containerHeader(count: number, small: number, wide: string): string {
  if (count <= 15) return String.fromCharCode(small | count);
  const next = String.fromCharCode(wide.charCodeAt(0) + 1);
  return count <= 0xffff ? wide + uint16(count) : next + uint32(count);
}

function packArray(vm: LuaVm, state: number, level: number, length: number): string {
  let bytes = containerHeader(length, 0x90, '\xdc');
  for (let i = 1; i <= length; i++) {
    vm.lua.lua_rawgeti(state, -1, i);
    bytes += packValue(vm, state, level + 1);
    vm.lua.lua_settop(state, -2);
  }
  return bytes;
}

function packMap(vm: LuaVm, state: number, level: number): string {
  const { lua } = vm;
  let count = 0;
  let bytes = '';
  lua.lua_pushnil(state);
  while (lua.lua_next(state, -2) !== 0) {
    lua.lua_pushvalue(state, -2);
    bytes += packValue(vm, state, level + 1);
    lua.lua_settop(state, -2);
    bytes += packValue(vm, state, level + 1);
    lua.lua_settop(state, -2);
    count++;
  }
  return containerHeader(count, 0x80, '\xde') + bytes;
}
