// Functions and constants of the Lua 5.1 C API (lua.h) that the binary exports. All values are i32
// or double; lua-vm.ts copies strings through linear memory.

import type { ALARM_EXPORT, DEPTH_EXPORT, FUEL_EXPORT } from './fuel-metering.js';

/** Exports added by Emscripten and by fuel-metering.ts. */
interface WasmExports {
  readonly memory: WebAssembly.Memory;
  readonly __indirect_function_table: WebAssembly.Table;
  readonly [FUEL_EXPORT]: WebAssembly.Global;
  readonly [DEPTH_EXPORT]: WebAssembly.Global;
  readonly [ALARM_EXPORT]: WebAssembly.Global;
  __wasm_call_ctors(): void;
  emscripten_stack_init(): void;
  emscripten_stack_get_end(): number;
  emscripten_stack_get_base(): number;
  stackSave(): number;
  stackRestore(pointer: number): void;
  setThrew(threw: number, value: number): void;
  malloc(bytes: number): number;
  free(pointer: number): void;
}

export interface LuaExports extends WasmExports {
  luaL_newstate(): number;
  luaopen_base(state: number): number;
  luaopen_string(state: number): number;
  luaopen_table(state: number): number;
  luaopen_math(state: number): number;
  luaopen_debug(state: number): number;
  luaL_loadbuffer(state: number, text: number, length: number, chunkName: number): number;
  luaL_where(state: number, level: number): void;
  lua_pcall(state: number, args: number, results: number, handler: number): number;
  lua_gc(state: number, what: number, data: number): number;
  lua_error(state: number): number;
  lua_gettop(state: number): number;
  lua_settop(state: number, index: number): void;
  lua_pushvalue(state: number, index: number): void;
  lua_replace(state: number, index: number): void;
  lua_checkstack(state: number, extra: number): number;
  lua_concat(state: number, count: number): void;
  lua_type(state: number, index: number): number;
  lua_isnumber(state: number, index: number): number;
  lua_tonumber(state: number, index: number): number;
  lua_toboolean(state: number, index: number): number;
  lua_tolstring(state: number, index: number, length: number): number;
  lua_touserdata(state: number, index: number): number;
  lua_pushnil(state: number): void;
  lua_pushnumber(state: number, value: number): void;
  lua_pushboolean(state: number, value: number): void;
  lua_pushlstring(state: number, text: number, length: number): void;
  lua_pushlightuserdata(state: number, pointer: number): void;
  lua_pushcclosure(state: number, index: number, upvalues: number): void;
  lua_createtable(state: number, array: number, hash: number): void;
  lua_getfield(state: number, index: number, name: number): void;
  lua_setfield(state: number, index: number, name: number): void;
  lua_settable(state: number, index: number): void;
  lua_rawget(state: number, index: number): void;
  lua_rawset(state: number, index: number): void;
  lua_rawgeti(state: number, index: number, n: number): void;
  lua_rawseti(state: number, index: number, n: number): void;
  lua_next(state: number, index: number): number;
}

export const LUA_GLOBALSINDEX = -10002;
/** For lua_gc: a full collection, and the kilobytes in use. */
export const LUA_GCCOLLECT = 2;
export const LUA_GCCOUNT = 3;

/** Types returned by lua_type. */
export const LUA_TNONE = -1;
export const LUA_TNIL = 0;
export const LUA_TBOOLEAN = 1;
export const LUA_TLIGHTUSERDATA = 2;
export const LUA_TNUMBER = 3;
export const LUA_TSTRING = 4;
export const LUA_TTABLE = 5;

export const TYPE_NAMES = [
  'nil',
  'boolean',
  'userdata',
  'number',
  'string',
  'table',
  'function',
  'userdata',
  'thread',
] as const;
