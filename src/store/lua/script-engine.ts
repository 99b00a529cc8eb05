// Compiles and runs the scripts of EVAL. A compiled script is cached by its SHA1.

import {
  COMPACT_IMAGE_LEVEL,
  LIBRARY_FUEL_LEVEL,
  STRICT_LUA_LEVEL,
} from '../../base/feature-levels.js';
import type { LibraryMaker } from './library.js';
import { LUA_GCCOLLECT } from './lua-api.js';
import { ERROR_FUEL, GLOBALS, LuaEngine, type RunHandlers, type RunInput } from './lua-engine.js';
import { type Image, type LuaInterpreter, stringHashAt } from './lua-vm.js';
import { scriptPrelude } from './prelude.js';

const COMPILE_FUEL = 50_000_000;
/** A larger heap has too much bytecode for LuaVm.loadBytecode. */
const COMPACTED_BYTES_MAX = 512 * 1024;
/** Defines both globals in advance, so that a run without keys or arguments can skip them. */
const EMPTY_KEYS_AND_ARGV = 'KEYS, ARGV = {}, {}';

export class ScriptEngine extends LuaEngine {
  readonly #isStrict: boolean;
  readonly #usesCompactImages: boolean;

  /** `level`: the feature level of the cluster. */
  constructor(interpreter: LuaInterpreter, makers: readonly LibraryMaker[], level: number) {
    const isStrict = level >= STRICT_LUA_LEVEL;
    const isCompact = level >= COMPACT_IMAGE_LEVEL;
    const errorFuel = isStrict ? ERROR_FUEL : 0;
    const code = (isCompact ? EMPTY_KEYS_AND_ARGV : '') + scriptPrelude(isStrict);
    const module = interpreter.moduleWith(stringHashAt(level));
    super(module, makers, { code, results: 2, errorFuel, isCompact });
    this.vm.hasSurcharges = level >= LIBRARY_FUEL_LEVEL;
    this.#isStrict = isStrict;
    this.#usesCompactImages = isCompact;
  }

  /** Returns the compiled script or an error message. The result depends only on `text`. */
  compile(sha: string, text: string): Image | string {
    const known = this.imageOf(sha);
    if (known !== undefined) return known;
    const { vm } = this;
    vm.restore(this.base, COMPILE_FUEL);
    try {
      if (!vm.load(vm.state, text, '@user_script')) return vm.toText(vm.state, -1) ?? '';
      // Otherwise every run would collect the compiler's garbage again.
      if (this.#isStrict) vm.lua.lua_gc(vm.state, LUA_GCCOLLECT, 0);
      const image = this.#captureImage();
      this.remember(sha, image);
      return image;
    } catch (error) {
      return this.reasonOf(error) === 'fuel'
        ? 'script is too complex'
        : 'script cannot be compiled';
    }
  }

  /** Copies the VM's memory after compiling a script, compacting the heap first if possible. */
  #captureImage(): Image {
    const { vm } = this;
    const plain = vm.capture();
    if (!this.#usesCompactImages || plain.heap.length > COMPACTED_BYTES_MAX) return plain;
    vm.addFuel(COMPILE_FUEL);
    if (!this.reloadCompactly(this.base)) return plain;
    vm.discard(plain);
    vm.lua.lua_gc(vm.state, LUA_GCCOLLECT, 0);
    return vm.capture();
  }

  run<T>(image: Image, { keys, args, fuel }: RunInput, handlers: RunHandlers<T>): T {
    const prepare = (state: number): number => {
      this.#setGlobalArray(state, 'KEYS', keys);
      this.#setGlobalArray(state, 'ARGV', args);
      return 0;
    };
    return this.call(image, fuel, prepare, handlers);
  }

  #setGlobalArray(state: number, name: string, values: readonly string[]): void {
    if (this.#usesCompactImages && values.length === 0) return;
    this.pushTexts(state, values);
    this.vm.setField(state, GLOBALS, name);
  }
}
