// The interpreter for tests.

import { readLuaBinary } from '../../../../src/platform/lua-binary.js';
import { LuaInterpreter } from '../../../../src/store/lua/lua-vm.js';

export const interpreter = LuaInterpreter.of(readLuaBinary());
