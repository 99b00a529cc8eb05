// Determinism: one member applies the whole log, while the other is repeatedly reloaded from its
// snapshot. Each entry must give the same reply and work count on both. The work count decides when
// scripts abort, so a difference of one unit can make the data diverge.

import { rmSync } from 'node:fs';
import { afterAll, describe, expect, it } from 'vitest';
import { Rng } from '../../../../src/store/base/rng.js';
import { dataRows } from '../../../../src/store/commands/registry.js';
import { FEATURE_LEVEL } from '../../../../src/store/commands/spec.js';
import { work } from '../../../../src/store/keyspace/work.js';
import { encodeReply } from '../../../../src/store/resp/encoder.js';
import type { Reply } from '../../../../src/store/resp/reply.js';
import { allCommands } from '../../../../src/store/server/commands/registry.js';
import { LoneMachine } from '../../../harness/lone-machine.js';
import { SCALE, tries } from '../../../harness/scale.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';
import { COMMANDS, randomCall } from './random-commands.js';

const STEPS = SCALE === 1 ? 300 : 1000;

const CALL_ONCE = 'return redis.pcall(unpack(ARGV))';
const CALL_UNTIL_ABORTED =
  "while true do redis.pcall(unpack(ARGV)) redis.call('INCR', 'rounds') end";
/** Scripts that make more keys or fields expire at once than a single entry deletes. */
const EXPIRING = [
  "for i = 1, 320 do redis.call('SET', 'expiring:' .. i, i, 'PX', 20) end",
  "for i = 1, 320 do redis.call('HSETEX', 'hash1', 'PX', 20, 'FIELDS', 1, i, i) end",
];

/** A command, alone or in a script. */
function nextWrite(rng: Rng): string[] {
  if (rng.below(80) === 0) return ['eval', EXPIRING[rng.below(2)]!, '0'];
  const words = COMMANDS[rng.below(COMMANDS.length)]!;
  if (words[0]!.startsWith('flush') && rng.below(8) > 0) return nextWrite(rng);
  const args = randomCall(rng, words);
  if (words[0] === 'config') return args;
  if (rng.below(5) === 0) return ['eval', CALL_UNTIL_ABORTED, '0', ...args];
  const isWrite = allCommands.find(args)!.flags.includes('write');
  return isWrite && rng.below(2) === 0 ? args : ['eval', CALL_ONCE, '0', ...args];
}

function measure(member: LoneMachine, run: () => Reply) {
  const before = member.machine.work;
  const reply = encodeReply(run(), 3);
  return { reply, work: member.machine.work - before, bytes: member.machine.keyspace.bytes };
}

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));

describe('members', () => {
  const seeds = Array.from({ length: tries(2) }, (_, i) => i + 1);

  it.each(seeds)(
    'return the same replies and work counts with and without snapshot reloads: seed %i',
    async (seed) => {
      const rng = new Rng(seed);
      const longRunning = new LoneMachine();
      const reloaded = new LoneMachine();
      for (const member of [longRunning, reloaded]) {
        member.raise(FEATURE_LEVEL);
        member.write('config', 'set', 'busy-reply-threshold', '1');
        member.machine.settings.luaTimeLimitMin = 1;
      }
      for (let step = 0; step < STEPS; step++) {
        if (rng.below(30) === 0) {
          await reloaded.reload(`${directory}/snapshot.rdb`);
          reloaded.machine.settings.luaTimeLimitMin = 1;
          // Access times are local to each member.
          reloaded.machine.keyspace.readAccess = () => ({ kind: 'idle', seconds: step });
        }
        const args = nextWrite(rng);
        const method = rng.below(50) === 0 ? 'skip' : 'write';
        const time = longRunning.time + rng.below(12);
        const outOfMemory = rng.below(40) === 0;
        const [expected, found] = [longRunning, reloaded].map((member) => {
          Object.assign(member, { time, outOfMemory });
          // The work counter's starting value depends on a process's reads and uptime.
          work.units = member === longRunning ? 0 : 2 ** 60;
          return measure(member, () => member[method](...args));
        });
        expect(found, `step ${step}: ${args.join(' ').slice(0, 200)}`).toEqual(expected);
      }
      expect(reloaded.digest).toEqual(longRunning.digest);
    },
  );

  it('are fuzzed with every write command', () => {
    const tried = new Set(COMMANDS.map((words) => allCommands.find(words)!.name));
    const writes = dataRows.filter(({ flags }) => flags.includes('write'));
    expect(writes.map(({ name }) => name).filter((name) => !tried.has(name))).toEqual([]);
  });
});
