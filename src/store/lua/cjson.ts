// The Lua library `cjson`, compatible with lua-cjson 2.1.0 as included in Redis. Its settings are
// reset before each run of a script.

import { JsonDecoder } from './cjson-decode.js';
import { JsonEncoder } from './cjson-encode.js';
import { defaultSettings, settingFunctions } from './cjson-settings.js';
import type { Library } from './library.js';
import type { LuaVm } from './lua-vm.js';

const FUEL_PER_SETTING = 20;

export function cjson(vm: LuaVm): Library {
  const settings = defaultSettings();
  let isChanged = false;
  const oneArgument = (state: number, name: string): void => {
    if (vm.memory.count(state) !== 1) {
      vm.raise(state, `bad argument #1 to '${name}' (expected 1 argument)`);
    }
  };
  return {
    name: 'cjson',
    nulls: ['null'],
    constants: { _NAME: 'cjson', _VERSION: '2.1.0' },
    begin: () => {
      if (isChanged) Object.assign(settings, defaultSettings());
      isChanged = false;
    },
    functions: {
      encode: (state) => {
        oneArgument(state, 'encode');
        new JsonEncoder(vm, state, settings).encode();
        return 1;
      },
      decode: (state) => {
        oneArgument(state, 'decode');
        new JsonDecoder(vm, state, settings, vm.stringArgument(state, 1, 'decode')).decode();
        return 1;
      },
      ...settingFunctions(vm, settings, () => {
        vm.surcharge(FUEL_PER_SETTING);
        isChanged = true;
      }),
    },
  };
}
