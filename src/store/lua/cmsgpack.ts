// The Lua library `cmsgpack`, compatible with lua-cmsgpack 0.4.0 in Redis: MessagePack for nil,
// booleans, numbers, strings and tables. Tables nested deeper than 16 levels are packed as nil.

import { MessageReader } from './cmsgpack-decode.js';
import { packAll } from './cmsgpack-encode.js';
import type { Library } from './library.js';
import { LUA_TNIL } from './lua-api.js';
import type { LuaVm } from './lua-vm.js';

export function cmsgpack(vm: LuaVm): Library {
  const unpack = (state: number, limit: number, offset: number, withOffset: boolean): number => {
    const source = vm.stringArgument(state, 1, 'unpack');
    const length = vm.memory.lengthOf(source);
    if (offset < 0 || limit < 0) {
      const place = `offset of ${offset} and limit of ${length}`;
      vm.raise(state, `Invalid request to unpack with ${place}.`);
    }
    if (offset > length) {
      const message = `Start offset ${offset} greater than input length ${length}.`;
      vm.raise(state, message);
    }
    const reader = new MessageReader(vm, state, source, offset);
    if (withOffset) vm.lua.lua_pushnumber(state, 0);
    const decodeAll = limit === 0;
    let count = 0;
    while (!reader.atEnd && (decodeAll || count < limit)) {
      reader.value(0);
      count++;
    }
    if (!withOffset) return count;
    vm.lua.lua_pushnumber(state, reader.atEnd ? -1 : reader.at);
    vm.lua.lua_replace(state, -2 - count);
    return count + 1;
  };
  const integerAt = (
    state: number,
    index: number,
    name: string,
    missing: number | null,
  ): number => {
    if (missing !== null && vm.lua.lua_type(state, index) <= LUA_TNIL) return missing;
    return Math.trunc(vm.numberArgument(state, index, name));
  };
  return {
    name: 'cmsgpack',
    constants: {
      _NAME: 'cmsgpack',
      _VERSION: 'lua-cmsgpack 0.4.0',
      _COPYRIGHT: 'Copyright (C) 2012, Redis Ltd.',
      _DESCRIPTION: 'MessagePack C implementation for Lua',
    },
    functions: {
      pack: (state) => packAll(vm, state),
      unpack: (state) => unpack(state, 0, 0, false),
      unpack_one: (state) => unpack(state, 1, integerAt(state, 2, 'unpack_one', 0), true),
      unpack_limit: (state) => {
        const limit = integerAt(state, 2, 'unpack_limit', null);
        return unpack(state, limit, integerAt(state, 3, 'unpack_limit', 0), true);
      },
    },
  };
}
