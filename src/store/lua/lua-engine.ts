// Runs code in a Lua VM with Redis's script environment. Compiled code is captured as a memory
// image, and each run starts from one (lua-vm.ts explains why). A run returns a value, raises a Lua
// error, or is stopped for fuel, memory, recursion depth or a VM fault. None of these crashes the
// process.

import { AssertionError, assert } from '../../base/assert.js';
import { UnreadableValueError } from '../base/value-storage.js';
import { bit } from './bit.js';
import { cjson } from './cjson.js';
import { cmsgpack } from './cmsgpack.js';
import type { HostFunction } from './host-functions.js';
import type { Library, LibraryMaker } from './library.js';
import { LUA_GCCOLLECT, LUA_GLOBALSINDEX } from './lua-api.js';
import { type Image, LuaVm, OutOfFuel, OutOfMemory } from './lua-vm.js';
import { mathRandom, RandomSequence } from './math-random.js';
import { struct } from './struct.js';

/** Compiled code may take this share of the limit for data, within the bounds below. */
const IMAGE_CACHE_SHARE = 1 / 16;
const IMAGE_CACHE_BYTES_MIN = 12 * 2 ** 20;
const IMAGE_CACHE_BYTES_MAX = 64 * 2 ** 20;
const PER_STRING_FUEL = 8;
/** The extra cost of raising an error, from feature level 3 on. */
export const ERROR_FUEL = 250;

/** Lua stack indexes of the prelude's first two results. */
export const GLOBALS = 1;
export const HANDLER = 2;

export type StopReason = 'fuel' | 'memory' | 'depth' | 'fault';

export interface RunInput {
  readonly keys: readonly string[];
  readonly args: readonly string[];
  /** The run is stopped when it has used this much, at the same step on every member. */
  readonly fuel: number;
}

/** Callbacks for each outcome. For `value` and `failure`, the result is on top of the stack. */
export interface RunHandlers<T> {
  value(state: number): T;
  failure(state: number): T;
  stopped(reason: StopReason): T;
}

/** Lua setup code and its result count. `errorFuel` pays for an error's JavaScript exception. */
export interface Prelude {
  readonly code: string;
  readonly results: number;
  readonly errorFuel: number;
  /** Load the prelude with `LuaEngine.reloadCompactly`. */
  readonly isCompact?: boolean;
}

export class LuaEngine {
  readonly vm: LuaVm;
  readonly random = new RandomSequence();
  /** The limit of LuaVm.countCopy for the next run. */
  copyBytesMax = Number.POSITIVE_INFINITY;
  /** The limit for data as of the last run, which sizes the image cache. */
  dataBytesMax = 0;
  /** A copy of the VM's memory after the prelude, before any user code. */
  protected readonly base: Image;
  /** Least recently used first. */
  readonly #memoryImages = new Map<string, Image>();
  #newestImage: Image | undefined;
  #imageBytes = 0;
  readonly #resetHooks: (() => void)[] = [];

  constructor(module: WebAssembly.Module, makers: readonly LibraryMaker[], prelude: Prelude) {
    const libraries: Library[] = [];
    const all = [cjson, cmsgpack, struct, bit, ...makers];
    this.vm = new LuaVm(module, prelude.errorFuel, (vm) => {
      libraries.push(mathRandom(vm, this.random), ...all.map((make) => make(vm)));
      return [
        ...globalGuards(vm),
        ...libraries.flatMap(({ functions }) => Object.values(functions)),
      ];
    });
    for (const { begin } of libraries) if (begin !== undefined) this.#resetHooks.push(begin);
    this.#openLibraries(libraries, prelude);
    this.base = this.vm.capture();
  }

  /** Total size of the cached VM memory images, one per compiled script or library. */
  get imageBytes(): number {
    return this.#imageBytes;
  }

  /** Call after a run that has left the VM oversized. Returns the bytes that became garbage. */
  shrink(): number {
    const { length } = this.vm.memory.bytes;
    this.vm.restore(this.base, 0);
    return length;
  }

  forgetImages(): void {
    this.#memoryImages.clear();
    this.#imageBytes = 0;
  }

  protected imageOf(name: string): Image | undefined {
    const known = this.#memoryImages.get(name);
    if (known === undefined || known === this.#newestImage) return known;
    this.#newestImage = known;
    this.#memoryImages.delete(name);
    this.#memoryImages.set(name, known);
    return known;
  }

  protected remember(name: string, image: Image): void {
    const bytes = image.data.length + image.heap.length;
    this.#memoryImages.set(name, image);
    this.#newestImage = image;
    this.#imageBytes += bytes;
    const share = Math.min(IMAGE_CACHE_SHARE * this.dataBytesMax, IMAGE_CACHE_BYTES_MAX);
    const bytesMax = Math.max(share, IMAGE_CACHE_BYTES_MIN);
    for (const [oldest, evicted] of this.#memoryImages) {
      if (this.#imageBytes <= bytesMax || oldest === name) break;
      this.#memoryImages.delete(oldest);
      this.#imageBytes -= evicted.data.length + evicted.heap.length;
      this.vm.discard(evicted);
    }
  }

  /** Resets the VM to `image`. `prepare` pushes a function and returns its argument count. */
  protected call<T>(
    image: Image,
    fuel: number,
    prepare: (state: number) => number,
    handlers: RunHandlers<T>,
  ): T {
    const { vm } = this;
    vm.restore(image, fuel, this.copyBytesMax);
    for (let i = 0; i < this.#resetHooks.length; i++) this.#resetHooks[i]!();
    const { lua, state } = vm;
    try {
      const failed = lua.lua_pcall(state, prepare(state), 1, HANDLER) !== 0;
      vm.resetCopies();
      return failed ? handlers.failure(state) : handlers.value(state);
    } catch (error) {
      return handlers.stopped(this.reasonOf(error));
    }
  }

  /**
   * Restores `image` and loads the function that was on top of the stack into it, as bytecode. That
   * avoids the gaps that the compiler leaves in the heap, which every run would have to copy.
   * Returns false, with the VM in no defined state, if Lua refuses the bytecode.
   */
  protected reloadCompactly(image: Image): boolean {
    const { vm } = this;
    const { state } = vm;
    vm.getField(state, LUA_GLOBALSINDEX, 'string');
    vm.getField(state, -1, 'dump');
    vm.lua.lua_pushvalue(state, -3);
    if (vm.lua.lua_pcall(state, 1, 1, 0) !== 0) return false;
    const bytecode = vm.toText(state, -1)!;
    vm.restore(image, vm.fuel);
    return vm.loadBytecode(state, bytecode);
  }

  /** The reason for an exception from the VM. Failed assertions and disk errors are rethrown. */
  protected reasonOf(error: unknown): StopReason {
    if (error instanceof AssertionError || error instanceof UnreadableValueError) throw error;
    if (error instanceof OutOfMemory) return 'memory';
    if (error instanceof OutOfFuel || this.vm.fuel < 0) return 'fuel';
    return this.vm.tooDeep ? 'depth' : 'fault';
  }

  protected pushTexts(state: number, values: readonly string[]): void {
    const { vm } = this;
    vm.lua.lua_createtable(state, values.length, 0);
    if (values.length > 64) vm.charge(values.length * PER_STRING_FUEL);
    for (let i = 0; i < values.length; i++) {
      vm.pushString(state, values[i]!);
      vm.lua.lua_rawseti(state, -2, i + 1);
    }
  }

  #openLibraries(libraries: readonly Library[], prelude: Prelude): void {
    const { vm } = this;
    const { lua, state } = vm;
    lua.luaopen_base(state);
    lua.luaopen_table(state);
    lua.luaopen_string(state);
    lua.luaopen_math(state);
    lua.luaopen_debug(state);
    lua.lua_settop(state, 0);
    let functionIndex = GLOBAL_GUARD_COUNT;
    for (const library of libraries) functionIndex = this.#addLibrary(library, functionIndex);
    const opened = vm.capture();
    assert(vm.load(state, prelude.code, '=prelude'), 'the prelude compiles');
    if (prelude.isCompact) assert(this.reloadCompactly(opened), 'the prelude loads as bytecode');
    for (let i = 0; i < GLOBAL_GUARD_COUNT; i++) vm.pushFunction(state, i);
    assert(lua.lua_pcall(state, GLOBAL_GUARD_COUNT, prelude.results, 0) === 0, 'the prelude runs');
    if (prelude.isCompact) lua.lua_gc(state, LUA_GCCOLLECT, 0);
  }

  #addLibrary(library: Library, firstIndex: number): number {
    const { vm } = this;
    const { lua, state } = vm;
    let functionIndex = firstIndex;
    vm.getField(state, LUA_GLOBALSINDEX, library.name);
    if (lua.lua_type(state, -1) === 0) {
      lua.lua_settop(state, -2);
      lua.lua_createtable(state, 0, 0);
    }
    for (const name of Object.keys(library.functions)) {
      vm.pushFunction(state, functionIndex++);
      vm.setField(state, -2, name);
    }
    for (const [name, value] of Object.entries(library.constants ?? {})) {
      if (typeof value === 'number') lua.lua_pushnumber(state, value);
      else vm.pushString(state, value);
      vm.setField(state, -2, name);
    }
    for (const name of library.nulls ?? []) {
      lua.lua_pushlightuserdata(state, 0);
      vm.setField(state, -2, name);
    }
    vm.setField(state, LUA_GLOBALSINDEX, library.name);
    return functionIndex;
  }
}

const GLOBAL_GUARD_COUNT = 2;

/** Functions called when a script reads an unknown global or writes any global. */
function globalGuards(vm: LuaVm): readonly HostFunction[] {
  return [
    (state) => {
      const name = vm.toText(state, 2);
      if (name === null) {
        vm.raise(state, 'Second argument to luaProtectedTableError must be a string or number');
      }
      vm.raise(state, `Script attempted to access nonexistent global variable '${name}'`);
    },
    (state) => vm.raise(state, 'Attempt to modify a readonly table'),
  ];
}
