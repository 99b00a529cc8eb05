// The imports of the interpreter's binary, which was built with Emscripten. Only longjmp, memcpy
// and heap growth are used, because no library for files, time or the environment is opened. All
// others return an error, so that scripts cannot reach the host.

import { I32, I64 } from '../../base/wasm/instructions.js';
import { ALARM_EXPORT, ALARM_IMPORT, DEPTH_EXPORT, FUEL_EXPORT } from './fuel-metering.js';
import { makeLongjmp } from './longjmp.js';
import type { LuaExports } from './lua-api.js';
import { LuaMemory } from './lua-memory.js';
import { type Meter, meterOf } from './meters.js';

const ENOSYS = -52;
const BYTES_PER_FUEL = 64;
const WASM_PAGE_BYTES = 65536;
const GROWTH_FACTOR = 1.25;

export interface LuaInstance {
  readonly wasm: LuaExports;
  readonly memory: LuaMemory;
  readonly fuel: Meter;
  readonly depth: Meter;
  readonly alarm: Meter;
  /** Set when the heap was refused more memory. */
  wasOutOfMemory: boolean;
}

type ProtectedFunction = (state: number, data: number) => void;

const UNUSED_ENV_IMPORTS = [
  'exit',
  'strftime',
  'emscripten_date_now',
  '__syscall_openat',
  '__syscall_fcntl64',
  '__syscall_ioctl',
  '__syscall_dup3',
  '__syscall_unlinkat',
  '__syscall_rmdir',
  '__syscall_renameat',
  '__syscall_readlinkat',
  '_emscripten_system',
  '_tzset_js',
  '_mktime_js',
  '_localtime_js',
  '_gmtime_js',
];
const UNUSED_WASI_IMPORTS = ['fd_write', 'fd_read', 'fd_close', 'fd_seek'];

function enosysStubs(names: readonly string[]): Record<string, unknown> {
  return Object.fromEntries(names.map((name) => [name, () => ENOSYS]));
}

/** Creates an instance limited to `memoryMax` bytes. Each Lua error costs `errorFuel` extra. */
export function instantiate(
  module: WebAssembly.Module,
  memoryMax: number,
  errorFuel: number,
  onAlarm: () => void,
): LuaInstance {
  // Caches lookups in the function table, which are slow.
  const protectedFunctions: ProtectedFunction[] = [];
  const env = {
    ...enosysStubs(UNUSED_ENV_IMPORTS),
    [ALARM_IMPORT]: () => {
      alarm.set(0);
      if (fuel.get() < 0) return 1;
      onAlarm();
      return 0;
    },
    // Emscripten's longjmp continues at the nearest invoke_vii.
    _emscripten_throw_longjmp: makeLongjmp(),
    invoke_vii: (index: number, a: number, b: number) => {
      protectedFunctions[index] ??= wasm.__indirect_function_table.get(index) as ProtectedFunction;
      const stack = wasm.stackSave();
      try {
        protectedFunctions[index](a, b);
      } catch (error) {
        if (!(error instanceof WebAssembly.Exception)) throw error;
        if (errorFuel > 0) fuel.set(fuel.get() - errorFuel);
        wasm.stackRestore(stack);
        // Functions with a depth meter never call back into Lua, so longjmp has left all of them.
        depth.set(0);
        wasm.setThrew(1, 0);
      }
    },
    emscripten_memcpy_js: (to: number, from: number, count: number) => {
      fuel.set(fuel.get() - Math.ceil(count / BYTES_PER_FUEL));
      memory.bytes.copyWithin(to, from, from + count);
    },
    emscripten_resize_heap: (bytes: number) => {
      const grown = growTo(memory, bytes >>> 0, memoryMax);
      if (grown === 0) lua.wasOutOfMemory = true;
      return grown;
    },
  };
  const wasi = {
    ...enosysStubs(UNUSED_WASI_IMPORTS),
    environ_sizes_get: (count: number, size: number) => {
      const view = new DataView(wasm.memory.buffer);
      view.setUint32(count, 0, true);
      view.setUint32(size, 0, true);
      return 0;
    },
    environ_get: () => 0,
  };
  const instance = new WebAssembly.Instance(module, { env, wasi_snapshot_preview1: wasi });
  const wasm = instance.exports as unknown as LuaExports;
  const memory = new LuaMemory(wasm.memory);
  const fuel = meterOf(wasm[FUEL_EXPORT], I64);
  const depth = meterOf(wasm[DEPTH_EXPORT], I32);
  const alarm = meterOf(wasm[ALARM_EXPORT], I64);
  fuel.set(2 ** 31 - 1);
  wasm.emscripten_stack_init();
  const lua: LuaInstance = { wasm, memory, fuel, depth, alarm, wasOutOfMemory: false };
  return lua;
}

/**
 * Returns 1 when the heap may grow to `bytes`. The result must not depend on how much earlier
 * scripts used. V8 may collect all garbage at each step, so the steps grow with the memory.
 */
function growTo(memory: LuaMemory, bytes: number, memoryMax: number): number {
  if (bytes > memoryMax) return 0;
  const present = memory.bytes.length;
  if (bytes <= present) return 1;
  const wanted = Math.min(Math.max(bytes, present * GROWTH_FACTOR), memoryMax);
  memory.grow(Math.ceil((wanted - present) / WASM_PAGE_BYTES));
  return 1;
}
