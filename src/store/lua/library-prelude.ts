// The prelude for function libraries: the script prelude plus redis.register_function.

import { ENVIRONMENT_SETUP, METATABLE_GUARD } from './prelude.js';

const IS_VALKEY_CONSTANT = "or find(name, '^VALKEY_VERSION') or name == 'SERVER_NAME' ";

/**
 * Returns the real globals, the error handler, the table of registered functions, and a loader. The
 * loader runs library code with access only to redis.register_function, redis.log and constants. It
 * returns true and the registrations, or false and an error message.
 */
export const libraryPrelude = (
  hasValkeyConstants: boolean,
): string => `${ENVIRONMENT_SETUP}${METATABLE_GUARD}
local lower, find, ipairs, pairs, tostring = string.lower, string.find, ipairs, pairs, tostring
local FLAGS = {
  ['no-writes'] = 1, ['allow-oom'] = 2, ['allow-stale'] = 3, ['no-cluster'] = 4,
  ['allow-cross-slot-keys'] = 5,
}
local BAD_NAME = 'Library names can only contain letters, numbers, or underscores(_) ' ..
  'and must be at least one character long'
local callbacks, registered, known, loading = {}, {}, {}, false

local function refuse(text)
  error({ err = 'ERR ' .. text })
end

local function textOf(value, problem)
  if type(value) ~= 'string' and type(value) ~= 'number' then refuse(problem) end
  return tostring(value)
end

local function flagsOf(list)
  if type(list) ~= 'table' then
    refuse('flags argument to redis.register_function must be a table representing function flags')
  end
  local given, flags = {}, {}
  for _, flag in ipairs(list) do
    local place = type(flag) == 'string' and FLAGS[lower(flag)]
    if not place then refuse('unknown flag given') end
    given[place] = lower(flag)
  end
  for place = 1, 5 do flags[#flags + 1] = given[place] end
  return concat(flags, ',')
end

local function named(arguments)
  if type(arguments) ~= 'table' then
    refuse('calling redis.register_function with a single argument is only applicable to Lua ' ..
      'table (representing named arguments).')
  end
  local name, callback, description, flags
  for key, value in pairs(arguments) do
    local word = lower(textOf(key,
      'named argument key given to redis.register_function is not a string'))
    if word == 'function_name' then
      name = textOf(value, 'function_name argument given to redis.register_function must be a string')
    elseif word == 'description' then
      description = textOf(value,
        'description argument given to redis.register_function must be a string')
    elseif word == 'callback' then
      if type(value) ~= 'function' then
        refuse('callback argument given to redis.register_function must be a function')
      end
      callback = value
    elseif word == 'flags' then
      flags = flagsOf(value)
    else
      refuse('unknown argument given to redis.register_function')
    end
  end
  if not name then refuse('redis.register_function must get a function name argument') end
  if not callback then refuse('redis.register_function must get a callback argument') end
  return name, callback, description, flags
end

local function positional(name, callback)
  name = textOf(name, 'first argument to redis.register_function must be a string')
  if type(callback) ~= 'function' then
    refuse('second argument to redis.register_function must be a function')
  end
  return name, callback
end

local function register(...)
  if not loading then
    refuse('redis.register_function can only be called on FUNCTION LOAD command')
  end
  local count = select('#', ...)
  if count < 1 or count > 2 then
    refuse('wrong number of arguments to redis.register_function')
  end
  local name, callback, description, flags = (count == 1 and named or positional)(...)
  if not find(name, '^[%w_]+$') then refuse(BAD_NAME) end
  if known[lower(name)] then refuse('Function already exists in the library') end
  known[lower(name)] = true
  callbacks[name] = callback
  for _, part in ipairs({ name, description or false, flags or '' }) do
    registered[#registered + 1] = part
  end
end

local function locked0(contents)
  return setmetatable0({}, {
    __index = setmetatable0(contents, { __index = refuseRead }), __newindex = refuseWrite,
  })
end

local api = { register_function = register }
for name, value in pairs(locked[globals.redis]) do
  if name == 'log' or find(name, '^LOG_') or find(name, '^REDIS_VERSION') ${hasValkeyConstants ? IS_VALKEY_CONSTANT : ''}then api[name] = value end
end
api = locked0(api)
api = setmetatable0({ redis = api, server = api }, { __index = refuseRead })

local view = access
local function run(code)
  view.__index, loading = api, true
  local ok, failure = rawpcall(code)
  view.__index, loading = globals, false
  if ok then return true, registered end
  return false, type(failure) == 'table' and failure.err or 'ERR ' .. tostring(failure)
end

local function describe(failure)
  local level = getinfo(2, 'S').what == 'C' and 3 or 2
  while getinfo(level, 'S') and getinfo(level, 'S').source == '=prelude' do level = level + 1 end
  local place = getinfo(level, 'Sl')
  if type(failure) ~= 'table' then failure = { err = 'ERR ' .. tostring(failure) } end
  if place then
    failure.source = place.source
    failure.line = place.currentline
  end
  return failure
end

return globals, describe, callbacks, run
`;
