// The exception with which the interpreter's longjmp unwinds. At each `throw`, V8 collects a source
// location, which takes several times as long as the unwinding. A generated WebAssembly function
// therefore throws one exception again and again.

import { KIND, moduleOf, name, SECTION, section, vector } from '../../base/wasm/encoding.js';
import { EXCEPTION, FUNCTION_TYPE, MUTABLE, NO_RESULT, OP } from '../../base/wasm/instructions.js';

const NO_LOCALS = 0;
const CATCH_ALL_WITH_REFERENCE = 3;

/** `prepare` throws the exception once, and keeps it in a global. `longjmp` throws it again. */
function throwerModule(): WebAssembly.Module {
  const prepare = [
    [NO_LOCALS, OP.block, EXCEPTION],
    [OP.tryTable, NO_RESULT, ...vector([[CATCH_ALL_WITH_REFERENCE, 0]]), OP.throw, 0, OP.end],
    [OP.unreachable, OP.end, OP.globalSet, 0, OP.end],
  ].flat();
  const longjmp = [NO_LOCALS, OP.globalGet, 0, OP.throwAgain, OP.end];
  const exports = ['prepare', 'longjmp'].map((text, at) => [...name(text), KIND.function, at]);
  return moduleOf([
    section(SECTION.types, vector([[FUNCTION_TYPE, 0, 0]])),
    section(SECTION.functions, vector([[0], [0]])),
    section(SECTION.tags, vector([[0, 0]])),
    section(SECTION.globals, vector([[EXCEPTION, MUTABLE, OP.nullReference, EXCEPTION, OP.end]])),
    section(SECTION.exports, vector(exports)),
    section(SECTION.code, vector([prepare, longjmp].map((body) => [body.length, ...body]))),
  ]);
}

/** Returns a function that throws a WebAssembly.Exception. Nothing else in a script throws one. */
export function makeLongjmp(): () => never {
  const { prepare, longjmp } = new WebAssembly.Instance(throwerModule()).exports;
  (prepare as () => void)();
  return longjmp as () => never;
}
