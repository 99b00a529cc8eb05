// The Lua library `bit` (LuaBitOp): operations on numbers as 32-bit words, with signed results.

import type { HostFunction } from './host-functions.js';
import type { Library } from './library.js';
import type { LuaVm } from './lua-vm.js';

/** Adding this leaves the nearest integer (ties to even) in the low bits of the mantissa. */
const ROUNDING_BIAS = 2 ** 52 + 2 ** 51;
const FUEL_PER_TOHEX = 40;
const doubleView = new DataView(new ArrayBuffer(8));

function toInt32(value: number): number {
  if ((value | 0) === value) return value | 0;
  doubleView.setFloat64(0, value + ROUNDING_BIAS);
  return doubleView.getInt32(4);
}

type BinaryOperation = (a: number, b: number) => number;

const VARIADIC_OPERATIONS: Readonly<Record<string, BinaryOperation>> = {
  band: (a, b) => a & b,
  bor: (a, b) => a | b,
  bxor: (a, b) => a ^ b,
};

const SHIFTS: Readonly<Record<string, BinaryOperation>> = {
  lshift: (a, n) => a << n,
  rshift: (a, n) => a >>> n,
  arshift: (a, n) => a >> n,
  rol: (a, n) => (a << n) | (a >>> (32 - n)),
  ror: (a, n) => (a >>> n) | (a << (32 - n)),
};

const UNARY_OPERATIONS: Readonly<Record<string, (a: number) => number>> = {
  tobit: (a) => a,
  bnot: (a) => ~a,
  bswap: (a) => (a >>> 24) | ((a >>> 8) & 0xff00) | ((a & 0xff00) << 8) | (a << 24),
};

export function bit(vm: LuaVm): Library {
  const argument = (state: number, index: number, name: string): number =>
    toInt32(vm.numberArgument(state, index, name));
  const pushResult = (state: number, value: number): number => {
    vm.memory.pushNumber(state, value | 0);
    return 1;
  };
  const functions: Record<string, HostFunction> = {};
  for (const [name, run] of Object.entries(UNARY_OPERATIONS)) {
    functions[name] = (state) => pushResult(state, run(argument(state, 1, name)));
  }
  for (const [name, run] of Object.entries(SHIFTS)) {
    functions[name] = (state) => {
      const value = argument(state, 1, name);
      const places = argument(state, 2, name) & 31;
      return pushResult(state, places === 0 ? value : run(value, places));
    };
  }
  for (const [name, run] of Object.entries(VARIADIC_OPERATIONS)) {
    functions[name] = (state) => {
      let value = argument(state, 1, name);
      vm.surcharge(vm.memory.count(state));
      for (let i = vm.memory.count(state); i > 1; i--) value = run(value, argument(state, i, name));
      return pushResult(state, value);
    };
  }
  functions.tohex = (state) => {
    vm.surcharge(FUEL_PER_TOHEX);
    const value = argument(state, 1, 'tohex');
    const digits = vm.memory.count(state) < 2 ? 8 : argument(state, 2, 'tohex');
    const count = Math.min(Math.abs(digits), 8);
    const text = (value >>> 0)
      .toString(16)
      .padStart(8, '0')
      .slice(8 - count);
    vm.pushString(state, digits < 0 ? text.toUpperCase() : text);
    return 1;
  };
  return { name: 'bit', functions };
}
