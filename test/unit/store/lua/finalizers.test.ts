// Lua can run a `__gc` finalizer while a library function is returning a string.

import { expect, it } from 'vitest';
import { LoneMachine } from '../../../harness/lone-machine.js';

function corruptedResults(level: number, roundTrip: string, finalizer: string): unknown {
  const member = new LoneMachine();
  member.raise(level);
  const script = `
    local function finalize() ${finalizer} end
    local corrupted = 0
    for i = 1, 500 do
      getmetatable(newproxy(true)).__gc = finalize
      local text = ('a'):rep(i)
      local ok, result = pcall(function() return ${roundTrip} end)
      if result ~= text then corrupted = corrupted + 1 end
    end
    return corrupted`;
  return member.write('eval', script, '0');
}

it.each([
  ['cjson.decode(cjson.encode({text}))[1]', "cjson.encode('finalizer')"],
  ['cmsgpack.unpack(cmsgpack.pack(text))', "pcall(cjson.decode, '[')"],
  ["redis.call('ECHO', text .. 'b'):sub(1, -2)", "redis.call('PING')"],
])(
  'from feature level 5, the result of %s is not corrupted by a finalizer that calls %s',
  (roundTrip, finalizer) => {
    expect(corruptedResults(4, roundTrip, finalizer)).toBeGreaterThan(0);
    expect(corruptedResults(5, roundTrip, finalizer)).toBe(0);
  },
);
