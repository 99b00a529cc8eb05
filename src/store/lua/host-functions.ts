// Makes JavaScript functions callable by the interpreter. Its function table accepts only
// WebAssembly functions, so a small generated module imports each function (type i32 -> i32) and
// exports it again.

import { KIND, moduleOf, name, SECTION, section, u32, vector } from '../../base/wasm/encoding.js';
import { FUNCTION_TYPE, I32 } from '../../base/wasm/instructions.js';

/** A lua_CFunction: gets the lua_State and returns the number of results on its stack. */
export type HostFunction = (state: number) => number;

function bridgeModule(count: number): WebAssembly.Module {
  const indexes = Array.from({ length: count }, (_, i) => i);
  const type = [FUNCTION_TYPE, 1, I32, 1, I32];
  const imports = indexes.map((i) => [...name('h'), ...name(`f${i}`), KIND.function, 0]);
  const exports = indexes.map((i) => [...name(`f${i}`), KIND.function, ...u32(i)]);
  return moduleOf([
    section(SECTION.types, vector([type])),
    section(SECTION.imports, vector(imports)),
    section(SECTION.exports, vector(exports)),
  ]);
}

/** Adds the functions to the table and returns the index of the first. */
export function installHostFunctions(
  table: WebAssembly.Table,
  functions: readonly HostFunction[],
): number {
  const imports = Object.fromEntries(functions.map((f, i) => [`f${i}`, f]));
  const instance = new WebAssembly.Instance(bridgeModule(functions.length), { h: imports });
  const first = table.grow(functions.length);
  functions.forEach((_, i) => {
    table.set(first + i, instance.exports[`f${i}`]);
  });
  return first;
}
