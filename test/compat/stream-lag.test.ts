// The lag and the read counter of a consumer group, under random reads, trims and deletions. A lag
// may be unknown, but never wrong.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { EXACT_LAG_LEVEL } from '../../src/base/feature-levels.js';
import { Rng } from '../../src/store/base/rng.js';
import type { MapReply } from '../../src/store/resp/reply.js';
import { LoneMachine } from '../harness/lone-machine.js';
import { plain } from '../harness/plain-reply.js';
import { isRedisAtLeast, RedisServer } from '../harness/redis-server.js';
import { tries } from '../harness/scale.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';

const START = [
  ['DEL', 's'],
  ['XGROUP', 'CREATE', 's', 'g', '0', 'MKSTREAM'],
];
const READ = ['XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 's', '>'];
const INFO = ['XINFO', 'GROUPS', 's'];

function randomCommands(seed: number): string[][] {
  const rng = new Rng(seed);
  let added = 0;
  const anyId = (): string => `${rng.below(added + 1)}-0`;
  const add = (): string[] => ['XADD', 's', `${++added}-0`, 'field', 'value'];
  const read = (): string[] => READ.toSpliced(4, 0, 'COUNT', String(1 + rng.below(2)));
  const choices = [
    ...Array<typeof add>(5).fill(add),
    ...Array<typeof read>(3).fill(read),
    () => ['XTRIM', 's', 'MAXLEN', String(rng.below(5))],
    () => ['XDEL', 's', anyId()],
    () => (rng.below(3) === 0 ? ['XGROUP', 'SETID', 's', 'g', anyId()] : READ),
  ];
  return Array.from({ length: 25 }, () => choices[rng.below(choices.length)]!());
}

function progressOf(groups: unknown): { lastId: string; entriesRead: unknown; lag: unknown } {
  const [fields] = groups as [unknown[]];
  const field = (name: string): unknown => fields[fields.indexOf(name) + 1];
  const lastId = String(field('last-delivered-id'));
  return { lastId, entriesRead: field('entries-read'), lag: field('lag') };
}

function memberAt(level: number): LoneMachine {
  const member = new LoneMachine();
  member.raise(level);
  return member;
}

/** Helios's progress after a command, and the true number of unread entries. */
function runOn(member: LoneMachine, command: readonly string[]) {
  member.write(...command);
  const [group] = member.read(...INFO) as [MapReply];
  const progress = progressOf([group.items]);
  const unread = plain(member.read('XRANGE', 's', `(${progress.lastId}`, '+')) as unknown[];
  return { ...progress, unread: unread.length };
}

it('a known lag is the number of unread entries', () => {
  const member = memberAt(EXACT_LAG_LEVEL);
  for (let seed = 0; seed < tries(300); seed++) {
    member.pipeline(START);
    for (const command of randomCommands(seed)) {
      const { lag, unread } = runOn(member, command);
      expect(lag ?? unread, `seed ${seed}`).toBe(unread);
    }
    member.write('XADD', 's', '*', 'field', 'value');
    expect(runOn(member, READ).lag, `seed ${seed}`).toBe(0);
  }
});

it('a false lag of an earlier feature level is corrected by the next read', () => {
  const member = memberAt(EXACT_LAG_LEVEL - 1);
  const add = ['XADD', 's', '*', 'field', 'value'];
  member.pipeline([...START, add, READ, add, add, add, ['XTRIM', 's', 'MAXLEN', '1']]);
  expect(runOn(member, READ)).toMatchObject({ lag: 2, unread: 0 });
  member.raise(EXACT_LAG_LEVEL);
  member.write(...add);
  expect(runOn(member, READ)).toMatchObject({ lag: 0, entriesRead: 5 });
});

describe.skipIf(!isRedisAtLeast('8.0'))('against a later server', () => {
  let server: RedisServer;
  beforeAll(async () => {
    server = await RedisServer.start(temporaryDirectory());
  });
  afterAll(() => server.kill());

  // Valkey 9 counts entries that were trimmed unread as lag until the group's next read.
  it('the read counter agrees, and so does the lag wherever that server has it right', async () => {
    const member = memberAt(EXACT_LAG_LEVEL);
    for (let seed = 0; seed < tries(300); seed++) {
      const commands = randomCommands(seed);
      const requests = [...START, ...commands.flatMap((command) => [command, INFO])];
      const replies = await Promise.all(
        requests.map(([name, ...args]) => server.client.call(name!, ...args)),
      );
      member.pipeline(START);
      for (const [i, command] of commands.entries()) {
        const ours = runOn(member, command);
        const theirs = progressOf(replies[START.length + 2 * i + 1]);
        const where = `seed ${seed}: ${commands.slice(0, i + 1).join('; ')}`;
        expect(ours.entriesRead, where).toBe(theirs.entriesRead);
        if (theirs.lag === ours.unread) expect(ours.lag, where).toBe(theirs.lag);
      }
    }
  });
});
