// The `redis` table of a script: call, pcall and the small functions around them, with the error
// texts of Redis 7.2.

import { LIBRARY_FUEL_LEVEL } from '../../../base/feature-levels.js';
import { latin1, putInteger } from '../../../base/text/latin1.js';
import { formatDouble } from '../../../base/text/numbers.js';
import { sha1HexOfBytes } from '../../base/sha1.js';
import type { HostFunction } from '../../lua/host-functions.js';
import type { Library } from '../../lua/library.js';
import { LUA_TNUMBER, LUA_TSTRING } from '../../lua/lua-api.js';
import type { LuaVm } from '../../lua/lua-vm.js';
import { ErrorReply, type Reply } from '../../resp/reply.js';
import { cText } from '../errors.js';
import { pushError, pushReply, type RespVersion } from './conversion.js';

const FUEL_PER_CALL = 100;
const FUEL_PER_ARGUMENT = 20;
const FUEL_PER_FRACTION = 40;
const FUEL_PER_EXPONENT = 300;
const LOG_LEVEL_MAX = 3;
const REPL_FLAGS_MASK = 3;

const CONSTANTS = {
  REDIS_VERSION: '7.2.4',
  REDIS_VERSION_NUM: 0x00070204,
  LOG_DEBUG: 0,
  LOG_VERBOSE: 1,
  LOG_NOTICE: 2,
  LOG_WARNING: 3,
  REPL_NONE: 0,
  REPL_AOF: 1,
  REPL_SLAVE: 2,
  REPL_REPLICA: 2,
  REPL_ALL: 3,
} as const;

/** The constants of Valkey. Its first release continued the versions of Redis. */
const VALKEY_CONSTANTS = {
  ...CONSTANTS,
  SERVER_NAME: 'helios',
  VALKEY_VERSION: CONSTANTS.REDIS_VERSION,
  VALKEY_VERSION_NUM: CONSTANTS.REDIS_VERSION_NUM,
} as const;

/** The commands as the running script sees them. */
export interface ScriptCalls {
  /** Protocol of the replies (redis.setresp). */
  resp: RespVersion;
  call(args: readonly string[]): Reply;
  /** Whether the user of the script may run a command; null if there is no such command. */
  mayCall(args: readonly string[]): boolean | null;
}

/** `more` adds functions that are specific to EVAL or to libraries. */
export function redisLibrary(
  vm: LuaVm,
  scripting: ScriptCalls,
  level: number,
  more: (vm: LuaVm) => Library['functions'] = () => ({}),
): Library {
  return {
    name: 'redis',
    constants: level >= LIBRARY_FUEL_LEVEL ? VALKEY_CONSTANTS : CONSTANTS,
    functions: {
      call: (state) => callCommand(vm, scripting, state, true),
      pcall: (state) => callCommand(vm, scripting, state, false),
      acl_check_cmd: (state) => aclCheckCommand(vm, scripting, state),
      setresp: (state) => setResp(vm, scripting, state),
      ...replyFunctions(vm),
      ...noOpFunctions(vm),
      ...more(vm),
    },
  };
}

/** Pushes {err = 'ERR ...'} and raises it. */
function raiseError(vm: LuaVm, state: number, message: string): never {
  pushError(vm, state, `ERR ${message}`, false);
  return vm.throwTop(state);
}

/** The arguments on the stack as strings, or an error message. */
function argumentsOf(vm: LuaVm, state: number): string[] | string {
  const { memory } = vm;
  const count = memory.count(state);
  if (count === 0) return 'Please specify at least one argument for this redis lib call';
  const args: string[] = new Array(count);
  for (let i = 1; i <= count; i++) {
    const type = memory.typeAt(state, i);
    if (type === LUA_TSTRING) args[i - 1] = memory.textOf(vm.readString(state, i));
    else if (type === LUA_TNUMBER) args[i - 1] = numberText(vm, memory.numberAt(state, i));
    else return 'Lua redis lib command arguments must be strings or integers';
  }
  memory.pop(state, count);
  return args;
}

const digitBuffer = Buffer.allocUnsafeSlow(20);

/** Formats a number at full precision; Lua's own conversion keeps only 14 digits. */
function numberText(vm: LuaVm, value: number): string {
  if (!Number.isSafeInteger(value)) {
    const isOrdinary = Math.abs(value) > 1e-6 && Math.abs(value) < 2 ** 53;
    vm.surcharge(isOrdinary ? FUEL_PER_FRACTION : FUEL_PER_EXPONENT);
    return formatDouble(value);
  }
  // V8's own conversion is slow for negative and large integers, such as timestamps.
  return latin1(digitBuffer, 0, putInteger(digitBuffer, 0, value));
}

function callCommand(vm: LuaVm, scripting: ScriptCalls, state: number, raise: boolean): number {
  const args = argumentsOf(vm, state);
  vm.charge(FUEL_PER_CALL + FUEL_PER_ARGUMENT * args.length);
  if (typeof args === 'string') {
    pushError(vm, state, `ERR ${args}`, false);
    return raise ? vm.throwTop(state) : 1;
  }
  const reply = scripting.call(args);
  pushReply(vm, state, reply, scripting.resp);
  return raise && reply instanceof ErrorReply ? vm.throwTop(state) : 1;
}

function aclCheckCommand(vm: LuaVm, scripting: ScriptCalls, state: number): number {
  const args = argumentsOf(vm, state);
  if (typeof args === 'string') raiseError(vm, state, args);
  vm.surcharge(FUEL_PER_CALL + FUEL_PER_ARGUMENT * args.length);
  const allowed = scripting.mayCall(args);
  if (allowed === null) {
    raiseError(vm, state, 'Invalid command passed to redis.acl_check_cmd()');
  }
  vm.lua.lua_pushboolean(state, allowed ? 1 : 0);
  return 1;
}

function setResp(vm: LuaVm, scripting: ScriptCalls, state: number): number {
  if (vm.lua.lua_gettop(state) !== 1) {
    raiseError(vm, state, 'redis.setresp() requires one argument.');
  }
  const version = Math.trunc(vm.lua.lua_tonumber(state, 1));
  if (version !== 2 && version !== 3) raiseError(vm, state, 'RESP version must be 2 or 3.');
  scripting.resp = version;
  return 0;
}

/** error_reply, status_reply and sha1hex. */
function replyFunctions(vm: LuaVm): Record<string, HostFunction> {
  const oneString = (state: number): string | null =>
    vm.lua.lua_gettop(state) === 1 && vm.lua.lua_type(state, 1) === LUA_TSTRING
      ? vm.toText(state, 1)
      : null;
  return {
    error_reply: (state) => {
      const text = oneString(state);
      const error = text === null ? 'ERR wrong number or type of arguments' : withErrorCode(text);
      pushError(vm, state, error, false);
      return 1;
    },
    status_reply: (state) => {
      const text = oneString(state);
      if (text === null) {
        pushError(vm, state, 'ERR wrong number or type of arguments', false);
        return 1;
      }
      vm.lua.lua_createtable(state, 0, 1);
      vm.lua.lua_pushvalue(state, 1);
      vm.setField(state, -2, 'ok');
      return 1;
    },
    sha1hex: (state) => {
      if (vm.memory.count(state) !== 1) raiseError(vm, state, 'wrong number of arguments');
      const bytes = vm.toBytes(state, 1);
      vm.charge(200 + bytes.length);
      vm.pushString(state, sha1HexOfBytes(bytes));
      return 1;
    },
  };
}

/** The first of two or more words is the error code; a single word gets ERR. */
function withErrorCode(text: string): string {
  const line = cText(text);
  const body = line.startsWith('-') ? line.slice(1) : line;
  const space = body.indexOf(' ');
  const code = space < 0 ? 'ERR' : body.slice(0, space);
  const message = space < 0 ? body : body.slice(space + 1);
  return `${code} ${message.replace(/^[\r\n]+|[\r\n]+$/g, '')}`;
}

/** Functions for replication and logging: they check their arguments and do nothing. */
function noOpFunctions(vm: LuaVm): Record<string, HostFunction> {
  return {
    log: (state) => {
      const count = vm.lua.lua_gettop(state);
      if (count < 2) raiseError(vm, state, 'redis.log() requires two arguments or more.');
      if (vm.lua.lua_isnumber(state, 1) === 0) {
        raiseError(vm, state, 'First argument must be a number (log level).');
      }
      const level = Math.trunc(vm.lua.lua_tonumber(state, 1));
      if (!(level >= 0 && level <= LOG_LEVEL_MAX)) raiseError(vm, state, 'Invalid debug level.');
      return 0;
    },
    set_repl: (state) => {
      if (vm.lua.lua_gettop(state) !== 1) {
        raiseError(vm, state, 'redis.set_repl() requires one argument.');
      }
      if ((Math.trunc(vm.lua.lua_tonumber(state, 1)) & ~REPL_FLAGS_MASK) !== 0) {
        raiseError(
          vm,
          state,
          'Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.',
        );
      }
      return 0;
    },
  };
}

/** Functions that exist only in EVAL scripts, not in libraries. */
export function evalFunctions(vm: LuaVm): Library['functions'] {
  return {
    replicate_commands: (state) => {
      vm.lua.lua_pushboolean(state, 1);
      return 1;
    },
    breakpoint: (state) => {
      vm.lua.lua_pushboolean(state, 0);
      return 1;
    },
    debug: () => 0,
  };
}
