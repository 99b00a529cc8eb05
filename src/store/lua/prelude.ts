// The part of the script environment that is written in Lua. It runs once, after the libraries are
// opened, removes unsafe functions, and returns the table of globals and the error handler. The
// globals of a script are an empty table. Reads fall through to the real globals, then to a host
// function that raises an error; writes raise an error. Redis locks its globals with a modified
// interpreter; the effect is the same.

/** The common start of the script and library preludes. */
export const ENVIRONMENT_SETUP = `
local refuseRead, refuseWrite = ...
local READONLY = 'Attempt to modify a readonly table'
local LIBRARIES = {
  'redis', 'string', 'table', 'math', 'coroutine', 'cjson', 'cmsgpack', 'struct', 'bit',
}
local globals = _G
local getinfo, setfenv0 = debug.getinfo, setfenv
local rawpcall, rawloadstring, rawset0, rawget0 = pcall, loadstring, rawset, rawget
local setmetatable0 = setmetatable
local type, byte, concat, error = type, string.byte, table.concat, error

globals.debug, globals.dofile, globals.loadfile, globals.print = nil, nil, nil, nil

local function plain(ok, ...)
  if ok then return true, ... end
  local failure = ...
  if type(failure) == 'table' then
    local text = failure.err
    if type(text) == 'string' or type(text) == 'number' then return false, text end
  end
  return false, failure
end

function globals.pcall(...)
  return plain(rawpcall(...))
end

-- A space makes the parser treat precompiled code as text, which is a syntax error.
local function loadText(text, name)
  if type(text) ~= 'string' and type(text) ~= 'number' then
    error("bad argument #1 to 'loadstring' (string expected, got " .. type(text) .. ')', 2)
  end
  if type(text) == 'string' and byte(text) == 27 then
    return rawloadstring(' ' .. text, name or text)
  end
  return rawloadstring(text, name)
end
globals.loadstring = loadText

function globals.load(reader, name)
  if type(reader) ~= 'function' then
    error("bad argument #1 to 'load' (function expected, got " .. type(reader) .. ')', 2)
  end
  local parts, count = {}, 0
  while true do
    local part = reader()
    if part == nil or part == '' then break end
    if type(part) ~= 'string' then return nil, 'reader function must return a string' end
    count = count + 1
    parts[count] = part
  end
  return loadText(concat(parts), name or '=(load)')
end

local env = {}
globals._G = env
-- From each read-only table to the table with its contents.
local locked = { [env] = globals }

function globals.rawset(t, ...)
  if locked[t] then error(READONLY, 0) end
  return rawset0(t, ...)
end

function globals.rawget(t, ...)
  return rawget0(locked[t] or t, ...)
end

function globals.setmetatable(t, ...)
  if locked[t] then error(READONLY, 0) end
  return setmetatable0(t, ...)
end

for _, name in ipairs(LIBRARIES) do
  local view = setmetatable0({}, { __index = globals[name], __newindex = refuseWrite })
  locked[view] = globals[name]
  globals[name] = view
end
getmetatable('').__index = globals.string
globals.server = globals.redis
setmetatable0(globals, { __index = refuseRead })
setmetatable0(env, { __index = globals, __newindex = refuseWrite })
setfenv0(0, env)

`;

/** Keeps scripts from changing the metatables of read-only tables. */
export const METATABLE_GUARD = `
local access = getmetatable(env)
local guard = setmetatable0({}, { __newindex = refuseWrite })
for view in pairs(locked) do getmetatable(view).__metatable = guard end

`;

/**
 * Takes the handlers for invalid reads and writes, and returns the real globals and the error
 * handler. The text must not change: heap addresses depend on it, and so does some table order.
 */
export const scriptPrelude = (
  protects: boolean,
): string => `${ENVIRONMENT_SETUP}${protects ? METATABLE_GUARD : ''}local function describe(failure)
  local place = getinfo(2, 'Sl')
  if place and place.what == 'C' then place = getinfo(3, 'Sl') end
  if place and place.source == '=prelude' then place = getinfo(4, 'Sl') end
  if type(failure) ~= 'table' then failure = { err = 'ERR ' .. tostring(failure) } end
  if place then
    failure.source = place.source
    failure.line = place.currentline
  end
  return failure
end

return globals, describe
`;
