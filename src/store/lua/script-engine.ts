// Compiles and runs the scripts of EVAL. A compiled script is cached by its SHA1.

import type { LibraryMaker } from './library.js';
import { LUA_GCCOLLECT } from './lua-api.js';
import { ERROR_FUEL, GLOBALS, LuaEngine, type RunHandlers, type RunInput } from './lua-engine.js';
import type { Image, LuaInterpreter } from './lua-vm.js';
import { scriptPrelude } from './prelude.js';

const COMPILE_FUEL = 50_000_000;

export class ScriptEngine extends LuaEngine {
  readonly #isStrict: boolean;

  /** `isStrict`: as since the third feature level. */
  constructor(interpreter: LuaInterpreter, makers: readonly LibraryMaker[], isStrict: boolean) {
    const errorFuel = isStrict ? ERROR_FUEL : 0;
    super(interpreter, makers, { code: scriptPrelude(isStrict), results: 2, errorFuel });
    this.#isStrict = isStrict;
  }

  /** Returns the compiled script or an error message. The result depends only on `text`. */
  compile(sha: string, text: string): Image | string {
    const known = this.imageOf(sha);
    if (known !== undefined) return known;
    const { vm } = this;
    vm.restore(this.base, COMPILE_FUEL);
    try {
      if (!vm.load(vm.state, text, '@user_script')) return vm.toText(vm.state, -1) ?? '';
      // Or each run would collect the garbage of the compiler again.
      if (this.#isStrict) vm.lua.lua_gc(vm.state, LUA_GCCOLLECT, 0);
      const image = vm.capture();
      this.remember(sha, image);
      return image;
    } catch (error) {
      return this.reasonOf(error) === 'fuel'
        ? 'script is too complex'
        : 'script cannot be compiled';
    }
  }

  run<T>(image: Image, { keys, args, fuel }: RunInput, handlers: RunHandlers<T>): T {
    const prepare = (state: number): number => {
      this.pushTexts(state, keys);
      this.vm.setField(state, GLOBALS, 'KEYS');
      this.pushTexts(state, args);
      this.vm.setField(state, GLOBALS, 'ARGV');
      return 0;
    };
    return this.call(image, fuel, prepare, handlers);
  }
}
