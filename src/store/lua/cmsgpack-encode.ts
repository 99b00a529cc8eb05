// Encodes Lua values as MessagePack.

import { ByteOutput, scratch } from './byte-output.js';
import { LUA_TBOOLEAN, LUA_TNUMBER, LUA_TSTRING, LUA_TTABLE } from './lua-api.js';
import type { LuaVm } from './lua-vm.js';

const FUEL_PER_VALUE = 10;
const NESTING_MAX = 16;
const SMALL_CONTAINER_MAX = 15;

/** cmsgpack.pack. */
export function packAll(vm: LuaVm, state: number): number {
  const count = vm.memory.count(state);
  if (count === 0) vm.raise(state, "bad argument #0 to 'pack' (MessagePack pack needs input.)");
  if (!vm.growStack(state, count + 4)) {
    vm.raise(state, "bad argument #0 to 'pack' (Too many arguments for MessagePack pack.)");
  }
  const out = new ByteOutput();
  for (let i = 1; i <= count; i++) {
    vm.memory.pushValue(state, i);
    packAndPop(vm, state, out, 0);
  }
  vm.pushBytes(state, out.bytes, 0, out.length);
  return 1;
}

function packAndPop(vm: LuaVm, state: number, out: ByteOutput, level: number): void {
  vm.charge(FUEL_PER_VALUE);
  vm.countCopy();
  const { memory } = vm;
  const type = memory.typeAt(state, -1);
  if (type === LUA_TSTRING) packString(vm, out, vm.readString(state, -1));
  else if (type === LUA_TNUMBER) packNumber(out, memory.numberAt(state, -1));
  else if (type === LUA_TBOOLEAN) out.putByte(vm.lua.lua_toboolean(state, -1) !== 0 ? 0xc3 : 0xc2);
  else if (type !== LUA_TTABLE || level === NESTING_MAX) out.putByte(0xc0);
  else packTable(vm, state, out, level + 1);
  memory.pop(state);
}

/** Writes a format's first byte, and the low `size` bytes of the integer that follows it. */
function putFormat(out: ByteOutput, format: number, size: number, value: number): void {
  out.putByte(format);
  if (size === 8) scratch.setInt32(0, Math.floor(value / 2 ** 32));
  if (size === 8) scratch.setInt32(4, value);
  else scratch.setInt32(0, value << (32 - 8 * size));
  out.putScratch(size);
}

function packString({ memory }: LuaVm, out: ByteOutput, string: number): void {
  const length = memory.lengthOf(string);
  if (length < 32) out.putByte(0xa0 | length);
  else if (length <= 0xff) putFormat(out, 0xd9, 1, length);
  else if (length <= 0xffff) putFormat(out, 0xda, 2, length);
  else putFormat(out, 0xdb, 4, length);
  out.putBytes(memory.bytes, memory.startOf(string), memory.startOf(string) + length);
}

function packNumber(out: ByteOutput, value: number): void {
  if (!(Number.isInteger(value) && value >= -(2 ** 63) && value < 2 ** 63)) packFloat(out, value);
  else if (value >= -32 && value <= 0x7f) out.putByte(value & 0xff);
  else if (value > 0xffffffff) putFormat(out, 0xcf, 8, value);
  else if (value > 0xffff) putFormat(out, 0xce, 4, value);
  else if (value > 0xff) putFormat(out, 0xcd, 2, value);
  else if (value > 0) putFormat(out, 0xcc, 1, value);
  else if (value >= -128) putFormat(out, 0xd0, 1, value);
  else if (value >= -32768) putFormat(out, 0xd1, 2, value);
  else if (value >= -(2 ** 31)) putFormat(out, 0xd2, 4, value);
  else putFormat(out, 0xd3, 8, value);
}

function packFloat(out: ByteOutput, value: number): void {
  const isSingle = Math.fround(value) === value;
  out.putByte(isSingle ? 0xca : 0xcb);
  if (isSingle) scratch.setFloat32(0, value);
  else scratch.setFloat64(0, value);
  out.putScratch(isSingle ? 4 : 8);
}

function putCount(out: ByteOutput, count: number, small: number, wide: number): void {
  if (count <= SMALL_CONTAINER_MAX) out.putByte(small | count);
  else if (count <= 0xffff) putFormat(out, wide, 2, count);
  else putFormat(out, wide + 1, 4, count);
}

function packTable(vm: LuaVm, state: number, out: ByteOutput, level: number): void {
  vm.ensureStack(state, 4);
  const keys = vm.integerKeys(state, FUEL_PER_VALUE);
  if (keys === null || keys.largest !== keys.count) {
    packMap(vm, state, out, level);
    return;
  }
  putCount(out, keys.count, 0x90, 0xdc);
  for (let i = 1; i <= keys.count; i++) {
    vm.pushElement(state, i);
    packAndPop(vm, state, out, level);
  }
}

function packMap(vm: LuaVm, state: number, out: ByteOutput, level: number): void {
  const start = out.length;
  let count = 0;
  out.putByte(0);
  vm.lua.lua_pushnil(state);
  for (; vm.lua.lua_next(state, -2) !== 0; count++) {
    vm.memory.pushValue(state, -2);
    packAndPop(vm, state, out, level);
    packAndPop(vm, state, out, level);
  }
  // Only now is the size of the header known.
  const shift = count <= SMALL_CONTAINER_MAX ? 0 : count <= 0xffff ? 2 : 4;
  const end = out.length;
  out.reserve(shift);
  if (shift > 0) out.bytes.copyWithin(start + shift, start, end);
  out.length = start;
  putCount(out, count, 0x80, 0xde);
  out.length = end + shift;
}
