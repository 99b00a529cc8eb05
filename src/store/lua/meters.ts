// Fast access to the globals that fuel-metering.ts adds. `WebAssembly.Global.value` calls into V8's
// runtime, which costs several times as much as calling a generated WebAssembly accessor.

import { moduleOf, name, section, vector } from './wasm-bytes.js';

export interface Meter {
  get(): number;
  set(value: number): void;
}

const I32 = 0x7f;
const FUNCTION_TYPE = 0x60;
const FUNCTION_KIND = 0;
const GLOBAL_KIND = 3;
const MUTABLE = 1;
const NO_LOCALS = 0;
const END = 0x0b;
const LOCAL_GET = 0x20;
const GLOBAL_GET = 0x23;
const GLOBAL_SET = 0x24;

function accessors(): WebAssembly.Module {
  const types = [
    [FUNCTION_TYPE, 0, 1, I32],
    [FUNCTION_TYPE, 1, I32, 0],
  ];
  const imports = [[...name('host'), ...name('global'), GLOBAL_KIND, I32, MUTABLE]];
  const functionTypes = [[0], [1]];
  const exports = ['get', 'set'].map((text, index) => [...name(text), FUNCTION_KIND, index]);
  const bodies = [
    [NO_LOCALS, GLOBAL_GET, 0, END],
    [NO_LOCALS, LOCAL_GET, 0, GLOBAL_SET, 0, END],
  ];
  return moduleOf([
    section(1, vector(types)),
    section(2, vector(imports)),
    section(3, vector(functionTypes)),
    section(7, vector(exports)),
    section(10, vector(bodies.map((body) => [body.length, ...body]))),
  ]);
}

export function meterOf(global: WebAssembly.Global): Meter {
  return new WebAssembly.Instance(accessors(), { host: { global } }).exports as unknown as Meter;
}
