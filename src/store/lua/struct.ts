// The Lua library `struct` (by Roberto Ierusalimschy, as included in Redis), which packs values
// into bytes according to a format. Sizes are those of 64-bit Linux: short 2, int 4, long and
// size_t 8. The byte order is little endian unless the format contains `>`.

import { ByteOutput, scratch } from './byte-output.js';
import type { Library } from './library.js';
import type { LuaVm } from './lua-vm.js';

const INTEGER_SIZE_MAX = 32;
const ALIGN_DEFAULT = 8;
const FUEL_PER_CALL = 60;
const FUEL_PER_ITEM = 30;
const TOO_SHORT = "bad argument #2 to 'unpack' (data string too short)";

const OPTION_SIZES: ReadonlyMap<string, number> = new Map(
  Object.entries({ b: 1, B: 1, h: 2, H: 2, l: 8, L: 8, T: 8, f: 4, d: 8, x: 1 }),
);

interface FormatItem {
  readonly option: string;
  readonly size: number;
  readonly little: boolean;
  /** Number of padding bytes before the item. */
  readonly padding: number;
}

/** Parses a format. The caller passes the position in the data, because alignment depends on it. */
class FormatParser {
  readonly #vm: LuaVm;
  readonly #luaState: number;
  readonly #functionName: string;
  readonly #format: string;
  #offset = 0;
  #isLittleEndian = true;
  #alignment = 1;

  constructor(vm: LuaVm, state: number, name: string) {
    this.#vm = vm;
    this.#luaState = state;
    this.#functionName = name;
    vm.charge(FUEL_PER_CALL);
    this.#format = vm.textArgument(state, 1, name);
  }

  /** The next item, at position `place` in the data; null at the end of the format. */
  next(place: number): FormatItem | null {
    for (;;) {
      const option = this.#format[this.#offset];
      if (option === undefined || option === '\0') return null;
      this.#offset++;
      this.#vm.charge(FUEL_PER_ITEM);
      const size = this.#sizeOf(option);
      if (size === null) {
        this.#applyModifier(option);
        continue;
      }
      const padding = this.#paddingOf(option, size, place);
      return { option, size, little: this.#isLittleEndian, padding };
    }
  }

  #readNumber(missing: number): number {
    const start = this.#offset;
    let digits = 0;
    for (; this.#offset < this.#format.length; this.#offset++) {
      const digit = this.#format.charCodeAt(this.#offset) - 48;
      if (digit < 0 || digit > 9) break;
      digits = 10 * digits + digit;
    }
    this.#vm.surcharge(this.#offset - start);
    const value = this.#offset === start ? missing : digits;
    if (value >= 2 ** 31) this.#vm.raise(this.#luaState, 'integral size overflow');
    return value;
  }

  #sizeOf(option: string): number | null {
    if (option === 's') return 0;
    if (option === 'c') return this.#readNumber(1);
    if (option !== 'i' && option !== 'I') return OPTION_SIZES.get(option) ?? null;
    const size = this.#readNumber(4);
    if (size <= INTEGER_SIZE_MAX) return size;
    const limit = `limit of ${INTEGER_SIZE_MAX}`;
    return this.#vm.raise(this.#luaState, `integral size ${size} is larger than ${limit}`);
  }

  #applyModifier(option: string): void {
    if (option === '<' || option === '>') {
      this.#isLittleEndian = option === '<';
    } else if (option === '!') {
      const align = this.#readNumber(ALIGN_DEFAULT);
      if (align <= 0 || (align & (align - 1)) !== 0) {
        this.#vm.raise(this.#luaState, 'alignment is not a power of 2');
      }
      this.#alignment = align;
    } else if (option !== ' ') {
      const place = `bad argument #1 to '${this.#functionName}'`;
      this.#vm.raise(this.#luaState, `${place} (invalid format option '${option}')`);
    }
  }

  #paddingOf(option: string, size: number, place: number): number {
    if (size === 0 || option === 'c') return 0;
    const unit = Math.min(size, this.#alignment);
    return unit > 1 ? (unit - (place & (unit - 1))) & (unit - 1) : 0;
  }
}

export function struct(vm: LuaVm): Library {
  return {
    name: 'struct',
    functions: {
      pack: (state) => pack(vm, state),
      unpack: (state) => unpack(vm, state),
      size: (state) => size(vm, state),
    },
  };
}

function pack(vm: LuaVm, state: number): number {
  const format = new FormatParser(vm, state, 'pack');
  const out = new ByteOutput();
  let argument = 2;
  for (let item = format.next(0); item !== null; item = format.next(out.length)) {
    vm.charge(item.size >> 2);
    if (item.padding > 0) out.putText('\0'.repeat(item.padding));
    if (item.option === 'x') out.putByte(0);
    else if (item.option === 's' || item.option === 'c') {
      // Converting a number may run a finalizer, which may use the shared buffer.
      if (!vm.isString(state, argument)) out.detach();
      const text = vm.textArgument(state, argument++, 'pack');
      if (text.length < item.size) {
        vm.raise(state, `bad argument #${argument} to 'pack' (string too short)`);
      }
      out.putText(item.size === 0 ? text : text.slice(0, item.size));
      if (item.option === 's') out.putByte(0);
    } else putNumber(out, item, vm.numberArgument(state, argument++, 'pack'));
  }
  vm.pushBytes(state, out.bytes, 0, out.length);
  return 1;
}

function unpack(vm: LuaVm, state: number): number {
  const format = new FormatParser(vm, state, 'unpack');
  const data = vm.textArgument(state, 2, 'unpack');
  const start = vm.memory.count(state) < 3 ? 1 : Math.trunc(vm.numberArgument(state, 3, 'unpack'));
  if (start <= 0) {
    vm.raise(state, "bad argument #3 to 'unpack' (offset must be 1 or greater)");
  }
  let at = start - 1;
  let count = 0;
  for (let item = format.next(at); item !== null; item = format.next(at)) {
    at += item.padding;
    if (at + item.size > data.length) vm.raise(state, TOO_SHORT);
    vm.ensureStack(state, 2);
    if (item.option === 'x') {
      at += 1;
      continue;
    }
    const text = item.option === 's' || item.option === 'c';
    if (item.option === 'c' && item.size === 0) count--;
    at += text ? pushText(vm, state, item, data, at) : pushNumber(vm, state, item, data, at);
    count++;
  }
  vm.pushNumber(state, at + 1);
  return count + 1;
}

/** Returns the number of bytes read. */
function pushNumber(vm: LuaVm, state: number, item: FormatItem, data: string, at: number): number {
  vm.pushNumber(state, decodeNumber(item, data, at));
  return item.size;
}

/** Returns the number of bytes read. */
function pushText(vm: LuaVm, state: number, item: FormatItem, data: string, at: number): number {
  if (item.option === 's') {
    const end = data.indexOf('\0', at);
    if (end < 0) vm.raise(state, 'unfinished string in data');
    vm.pushString(state, data.slice(at, end));
    return end - at + 1;
  }
  let { size } = item;
  if (size === 0) {
    if (vm.lua.lua_isnumber(state, -1) === 0) {
      vm.raise(state, "format 'c0' needs a previous size");
    }
    size = Math.trunc(vm.lua.lua_tonumber(state, -1));
    vm.lua.lua_settop(state, -2);
    if (!(size >= 0 && at + size <= data.length)) vm.raise(state, TOO_SHORT);
  }
  vm.pushString(state, data.slice(at, at + size));
  return size;
}

function size(vm: LuaVm, state: number): number {
  const format = new FormatParser(vm, state, 'size');
  let at = 0;
  for (let item = format.next(at); item !== null; item = format.next(at)) {
    if (item.size === 0) {
      const option = item.option === 's' ? 's' : 'c0';
      vm.raise(state, `bad argument #1 to 'size' (option '${option}' has no fixed size)`);
    }
    at += item.padding + item.size;
  }
  vm.lua.lua_pushnumber(state, at);
  return 1;
}

/** An integer has its low 64 bits in two's complement, and then zeros. */
function putNumber(out: ByteOutput, { option, size, little }: FormatItem, value: number): void {
  const whole = Math.abs(value) < 2 ** 64 ? Math.trunc(value) : 2 ** 63;
  if (option === 'f') scratch.setFloat32(0, value, true);
  else if (option === 'd') scratch.setFloat64(0, value, true);
  else {
    scratch.setInt32(0, whole, true);
    scratch.setInt32(4, Math.floor(whole / 2 ** 32), true);
  }
  for (let i = 0; i < size; i++) {
    const at = little ? i : size - 1 - i;
    out.putByte(at < 8 ? scratch.getUint8(at) : 0);
  }
}

function decodeNumber({ option, size, little }: FormatItem, data: string, start: number): number {
  const isSigned = option >= 'a';
  let filler = 0;
  for (let i = 0; i < 8; i++) {
    const byte = i < size ? data.charCodeAt(start + (little ? i : size - 1 - i)) : filler;
    filler = isSigned && byte >= 0x80 ? 0xff : 0;
    scratch.setUint8(i, byte);
  }
  if (option === 'f') return scratch.getFloat32(0, true);
  if (option === 'd') return scratch.getFloat64(0, true);
  const high = isSigned ? scratch.getInt32(4, true) : scratch.getUint32(4, true);
  return high * 2 ** 32 + scratch.getUint32(0, true);
}
