// Fast access to the globals that fuel-metering.ts adds. `WebAssembly.Global.value` calls into V8's
// runtime, which costs several times as much as calling a generated WebAssembly accessor.

import { KIND, moduleOf, name, SECTION, section, vector } from '../../base/wasm/encoding.js';
import { F64, FUNCTION_TYPE, I32, I64, MUTABLE, OP } from '../../base/wasm/instructions.js';

export interface Meter {
  get(): number;
  set(value: number): void;
}

const NO_LOCALS = 0;

type MeterType = typeof I32 | typeof I64;

/** A 64-bit meter is passed as a double, because a bigint is slow. */
function accessorModule(type: MeterType): WebAssembly.Module {
  const isWide = type === I64;
  const types = [
    [FUNCTION_TYPE, 0, 1, isWide ? F64 : I32],
    [FUNCTION_TYPE, 1, isWide ? F64 : I32, 0],
  ];
  const imports = [[...name('host'), ...name('global'), KIND.global, type, MUTABLE]];
  const functionTypes = [[0], [1]];
  const exports = ['get', 'set'].map((text, index) => [...name(text), KIND.function, index]);
  const bodies = [
    [NO_LOCALS, OP.globalGet, 0, ...(isWide ? [OP.toDouble64] : []), OP.end],
    [NO_LOCALS, OP.localGet, 0, ...(isWide ? [OP.truncateDouble64] : []), OP.globalSet, 0, OP.end],
  ];
  return moduleOf([
    section(SECTION.types, vector(types)),
    section(SECTION.imports, vector(imports)),
    section(SECTION.functions, vector(functionTypes)),
    section(SECTION.exports, vector(exports)),
    section(SECTION.code, vector(bodies.map((body) => [body.length, ...body]))),
  ]);
}

export function meterOf(global: WebAssembly.Global, type: MeterType): Meter {
  return new WebAssembly.Instance(accessorModule(type), { host: { global } })
    .exports as unknown as Meter;
}
