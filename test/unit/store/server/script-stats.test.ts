// The log lines about suspended scripts.

import { expect, test } from 'vitest';
import { KEYED_SUSPENSION_LEVEL } from '../../../../src/base/feature-levels.js';
import { observeScriptCalls } from '../../../../src/store/server/script-stats.js';
import { LoneMachine } from '../../../harness/lone-machine.js';

/** The warnings after one endless call on each of the keys. */
function warningsAfter(keys: string[]): string[] {
  const member = new LoneMachine();
  member.raise(KEYED_SUSPENSION_LEVEL);
  member.write('config', 'set', 'busy-reply-threshold', '1');
  member.machine.settings.luaTimeLimitMin = 1;
  const warnings: string[] = [];
  const server = {
    group: { machine: member.machine },
    stats: { scriptCalls: new Map() },
    warn: (message: string) => warnings.push(message),
  };
  observeScriptCalls(server as never, []);
  member.write('SCRIPT', 'LOAD', 'while true do end');
  member.pipeline(keys.map((key) => ['EVAL', 'while true do end', '1', key]));
  return warnings;
}

test('a second endless script does not hide the first', () => {
  const member = new LoneMachine();
  member.machine.settings.luaTimeLimitMin = 1;
  member.write('config', 'set', 'busy-reply-threshold', '1');
  for (const script of ['return 1', 'while true do end', 'repeat until false'])
    member.write('EVAL', script, '0');
  const stall = { user: 'default', wasStopped: true };
  expect(member.machine.scripting!.running.stalls).toMatchObject([stall, stall]);
});

test('a suspension for one key names it', () => {
  expect(warningsAfter(['a b', 'a b'])).toEqual([
    expect.stringMatching(/it is suspended for 1 s on the key a%20b$/),
  ]);
});

test('a suspension for all keys names the key of the last call', () => {
  expect(warningsAfter(['q1', 'q2', 'q3', 'q4'])).toEqual([
    expect.stringMatching(/it is suspended for 1 s; its last call had the key q4$/),
  ]);
});
