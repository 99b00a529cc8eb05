// The settings of `cjson` and the Lua functions that change them. Each function takes new values
// for its settings and returns all of them. A nil or missing argument changes nothing.

import type { HostFunction } from './host-functions.js';
import { LUA_TBOOLEAN, LUA_TNIL } from './lua-api.js';
import type { LuaVm } from './lua-vm.js';

export interface JsonSettings {
  sparseConvert: boolean;
  sparseRatio: number;
  sparseSafe: number;
  encodeDepth: number;
  decodeDepth: number;
  precision: number;
  keepBuffer: boolean;
  /** For NaN and infinity: false raises an error, true writes the number, 'null' writes null. */
  encodeInvalid: boolean | 'null';
  decodeInvalid: boolean;
}

export function defaultSettings(): JsonSettings {
  return {
    sparseConvert: false,
    sparseRatio: 2,
    sparseSafe: 10,
    encodeDepth: 1000,
    decodeDepth: 1000,
    precision: 14,
    keepBuffer: true,
    encodeInvalid: false,
    decodeInvalid: true,
  };
}

type Setting = JsonSettings[keyof JsonSettings];

/** A parameter with a range is an integer. Others are booleans, or the strings `on` and `off`. */
interface Parameter {
  readonly setting: keyof JsonSettings;
  readonly range?: readonly [low: number, high: number];
}

const INT_MAX = 2 ** 31 - 1;

const PARAMETERS_BY_FUNCTION: Readonly<Record<string, readonly Parameter[]>> = {
  encode_sparse_array: [
    { setting: 'sparseConvert' },
    { setting: 'sparseRatio', range: [0, INT_MAX] },
    { setting: 'sparseSafe', range: [0, INT_MAX] },
  ],
  encode_max_depth: [{ setting: 'encodeDepth', range: [1, INT_MAX] }],
  decode_max_depth: [{ setting: 'decodeDepth', range: [1, INT_MAX] }],
  encode_number_precision: [{ setting: 'precision', range: [1, 14] }],
  encode_keep_buffer: [{ setting: 'keepBuffer' }],
  encode_invalid_numbers: [{ setting: 'encodeInvalid' }],
  decode_invalid_numbers: [{ setting: 'decodeInvalid' }],
};

export function settingFunctions(
  vm: LuaVm,
  settings: JsonSettings,
  onChange: () => void,
): Record<string, HostFunction> {
  const functions: Record<string, HostFunction> = {};
  for (const [name, parameters] of Object.entries(PARAMETERS_BY_FUNCTION)) {
    functions[name] = (state) => {
      const given = vm.lua.lua_gettop(state);
      if (given > parameters.length) {
        const at = parameters.length + 1;
        vm.raise(state, `bad argument #${at} to '${name}' (found too many arguments)`);
      }
      for (const [i, parameter] of parameters.entries()) {
        if (i >= given || vm.lua.lua_type(state, i + 1) === LUA_TNIL) continue;
        const value = readSetting(vm, state, { at: i + 1, name, parameter });
        Object.assign(settings, { [parameter.setting]: value });
        onChange();
      }
      for (const { setting } of parameters) pushSetting(vm, state, settings[setting]);
      return parameters.length;
    };
  }
  return functions;
}

interface SettingArgument {
  readonly at: number;
  readonly name: string;
  readonly parameter: Parameter;
}

function readSetting(vm: LuaVm, state: number, { at, name, parameter }: SettingArgument): Setting {
  const { range, setting } = parameter;
  if (range !== undefined) {
    const value = Math.trunc(vm.numberArgument(state, at, name));
    const [low, high] = range;
    if (value >= low && value <= high) return value;
    const expected = `expected integer between ${low} and ${high}`;
    return vm.raise(state, `bad argument #${at} to '${name}' (${expected})`);
  }
  if (vm.lua.lua_type(state, at) === LUA_TBOOLEAN) return vm.lua.lua_toboolean(state, at) !== 0;
  const text = vm.textArgument(state, at, name);
  if (text === 'on' || text === 'off') return text === 'on';
  if (text === 'null' && setting === 'encodeInvalid') return text;
  return vm.raise(state, `bad argument #${at} to '${name}' (invalid option '${text}')`);
}

function pushSetting(vm: LuaVm, state: number, value: Setting): void {
  if (value === 'null') vm.pushString(state, value);
  else if (typeof value === 'number') vm.lua.lua_pushnumber(state, value);
  else vm.lua.lua_pushboolean(state, value ? 1 : 0);
}
