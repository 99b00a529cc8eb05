// Loads function libraries and calls their functions. Loading runs the library's code, which
// registers the functions, and then captures a memory image. Every call starts from that image, so
// changes to the library's variables last only for one call.

import { LIBRARY_FUEL_LEVEL } from '../../base/feature-levels.js';
import type { LibraryMaker } from './library.js';
import { libraryPrelude } from './library-prelude.js';
import { ERROR_FUEL, LuaEngine, type RunHandlers, type RunInput } from './lua-engine.js';
import { type Image, type LuaInterpreter, stringHashAt } from './lua-vm.js';

/** Lua stack indexes of the prelude's results. */
const CALLBACKS_INDEX = 3;
const LOADER_INDEX = 4;
/** Half a second, as in Redis. */
const LOAD_FUEL = 40_000_000;
/** Libraries are limited in size because every call copies the library's heap. */
const LIBRARY_BYTES_MAX = 16 * 2 ** 20;
const BYTES_PER_FUEL = 64;
const TIMED_OUT_MAX = 1000;
const LOAD_TIMEOUT = 'ERR FUNCTION LOAD timeout';

export interface RegisteredFunction {
  readonly name: string;
  readonly description: string | null;
  /** In the order of FUNCTION LIST. */
  readonly flags: readonly string[];
}

export class LibraryEngine extends LuaEngine {
  /** The fuel that the last `load` used. It depends only on the code. */
  lastLoadFuel = 0;
  /**
   * The fuel of libraries whose load timed out. Every instance of an application loads the same
   * library, and gets the same result, so an endless one runs only once.
   */
  readonly #timedOut = new Map<string, number>();

  /** `level`: the feature level whose behavior the engine has. */
  constructor(interpreter: LuaInterpreter, makers: readonly LibraryMaker[], level: number) {
    super(interpreter.moduleWith(stringHashAt(level)), makers, {
      code: libraryPrelude(level >= LIBRARY_FUEL_LEVEL),
      results: LOADER_INDEX,
      errorFuel: ERROR_FUEL,
    });
    this.vm.hasSurcharges = level >= LIBRARY_FUEL_LEVEL;
  }

  /** Runs a library and caches the VM's memory as `name`. Returns its functions or an error. */
  load(name: string, code: string): readonly RegisteredFunction[] | string {
    const knownFuel = this.#timedOut.get(name);
    if (knownFuel !== undefined) {
      this.lastLoadFuel = knownFuel;
      return registrationError(LOAD_TIMEOUT);
    }
    const { vm } = this;
    vm.restore(this.base, LOAD_FUEL);
    const { lua, state } = vm;
    try {
      lua.lua_pushvalue(state, LOADER_INDEX);
      if (!vm.load(state, code, '@user_function')) {
        return `Error compiling function: ${vm.toText(state, -1)}`;
      }
      if (lua.lua_pcall(state, 1, 2, 0) !== 0)
        return registrationError(`ERR ${vm.toText(state, -1)}`);
      if (lua.lua_toboolean(state, -2) === 0) return registrationError(vm.toText(state, -1) ?? '');
      const functions = this.#readRegistrations(state);
      lua.lua_settop(state, CALLBACKS_INDEX);
      const image = vm.capture();
      if (image.heap.length > LIBRARY_BYTES_MAX) return registrationError('ERR not enough memory');
      this.remember(name, image);
      return functions;
    } catch (error) {
      if (this.reasonOf(error) !== 'fuel')
        return registrationError('ERR the library cannot be run');
      if (this.#timedOut.size === TIMED_OUT_MAX) this.#timedOut.clear();
      this.#timedOut.set(name, LOAD_FUEL - vm.fuel);
      return registrationError(LOAD_TIMEOUT);
    } finally {
      this.lastLoadFuel = LOAD_FUEL - vm.fuel;
    }
  }

  /** Calls a function of a library. Reloads the library if it was evicted from the cache. */
  run<T>(
    library: { readonly name: string; readonly code: string },
    functionName: string,
    { keys, args, fuel }: RunInput,
    handlers: RunHandlers<T>,
  ): T {
    const prepare = (state: number): number => {
      this.vm.charge(Math.ceil(image.heap.length / BYTES_PER_FUEL));
      this.vm.getField(state, CALLBACKS_INDEX, functionName);
      this.pushTexts(state, keys);
      this.pushTexts(state, args);
      return 2;
    };
    const image = this.#getOrLoadImage(library);
    return this.call(image, fuel, prepare, handlers);
  }

  #getOrLoadImage({ name, code }: { readonly name: string; readonly code: string }): Image {
    const known = this.imageOf(name);
    if (known !== undefined) return known;
    this.load(name, code);
    return this.imageOf(name)!;
  }

  /** Reads the flat list of (name, description or false, flags) on top of the stack. */
  #readRegistrations(state: number): readonly RegisteredFunction[] {
    const { lua } = this.vm;
    const item = (place: number): string | null => {
      lua.lua_rawgeti(state, -1, place);
      const text = this.vm.toText(state, -1);
      lua.lua_settop(state, -2);
      return text;
    };
    const functions: RegisteredFunction[] = [];
    for (let place = 1; ; place += 3) {
      const name = item(place);
      if (name === null) return functions;
      const flags = item(place + 2) ?? '';
      functions.push({
        name,
        description: item(place + 1),
        flags: flags === '' ? [] : flags.split(','),
      });
    }
  }
}

function registrationError(why: string): string {
  return `Error registering functions: ${why}`;
}
