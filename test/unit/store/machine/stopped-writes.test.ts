// A stopped script or transaction leaves no trace. Members that get random stopped writes must stay
// equal to a member that never gets them: in state, memory, snapshots and all that they announce.

import { rmSync } from 'node:fs';
import { afterAll, expect, it } from 'vitest';
import { Rng } from '../../../../src/store/base/rng.js';
import { FEATURE_LEVEL } from '../../../../src/store/commands/spec.js';
import { encodeReply } from '../../../../src/store/resp/encoder.js';
import { ErrorReply, type Reply } from '../../../../src/store/resp/reply.js';
import { allCommands } from '../../../../src/store/server/commands/registry.js';
import { LoneMachine } from '../../../harness/lone-machine.js';
import { SCALE, tries } from '../../../harness/scale.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';
import { COMMANDS, randomCall } from './random-commands.js';

const STEPS = SCALE === 1 ? 120 : 400;
/** A script that completes must fit without overtime, which only the spared member would give it. */
const BUDGET_MS = 5;

/** Runs the commands in ARGV, each after its length. Then it loops if it has a second key. */
const SCRIPT = `
  local at = 1
  while at <= #ARGV do
    redis.pcall(unpack(ARGV, at + 1, at + ARGV[at]))
    at = at + 1 + ARGV[at]
  end
  while KEYS[2] do end`;
/** Scripts with this first key are never suspended. */
const EXEMPT_KEY = '{cluster}:test';

/** A rollback keeps the records of which calls were stopped and which have completed. */
const CALL_RECORDS = ['helios-level-7-script-suspensions', 'helios-level-8-script-completions'];

const BODY = 'b'.repeat(1500);
const MORE_COMMANDS = [
  `set {q}:job:1 ${BODY}; set {q}:job:2 ${BODY}1; del {q}:job:1; append {q}:job:2 T`,
  'rename {q}:job:1 {q}:job:2; rename {q}:job:2 K; publish news T; script load return(1)',
]
  .flatMap((line) => line.split('; '))
  .map((command) => command.split(' '));

const ALL = [...COMMANDS, ...MORE_COMMANDS].filter((words) => {
  const { flags, name } = allCommands.find(words)!;
  return !flags.includes('no_multi') && name !== 'config|set';
});
const WRITES = ALL.filter((words) => !allCommands.find(words)!.flags.includes('readonly'));
const FILLING = ALL.filter(([name]) => /^(rpush|sadd|hset|hsetex|zadd|xadd|setrange)$/.test(name!));
const GROUP_WORK = ['xgroup create X g 0 mkstream', 'xreadgroup group g C count I streams X >'].map(
  (command) => command.split(' '),
);

function pick<T>(rng: Rng, items: readonly T[]): T {
  return items[rng.below(items.length)]!;
}

/** Often stays with one type, so that a value is edited many times over. */
function randomCalls(rng: Rng, first: readonly string[]): string[][] {
  const { group } = allCommands.find(first)!;
  const pool =
    rng.below(3) === 0 ? ALL : WRITES.filter((w) => allCommands.find(w)!.group === group);
  const more = Array.from({ length: rng.below(rng.below(3) === 0 ? 40 : 6) }, () =>
    pick(rng, pool),
  );
  return [first, ...more].map((words) => randomCall(rng, words));
}

function scriptOf(calls: readonly string[][], isEndless: boolean): string[] {
  const keys = isEndless ? [EXEMPT_KEY, 'endless'] : [EXEMPT_KEY];
  const args = calls.flatMap((call) => [String(call.length), ...call]);
  return ['eval', SCRIPT, String(keys.length), ...keys, ...args];
}

/** A member, and everything that it has announced. */
class Observed extends LoneMachine {
  announced: string[] = [];

  observe(): this {
    const { machine } = this;
    const note = (...words: unknown[]): number => this.announced.push(JSON.stringify(words));
    machine.settings.luaTimeLimitMin = 1;
    machine.keyspace.addListener({ keyChanged: note, databaseChanged: note, flushing: note });
    machine.keyspace.onMiss = note;
    machine.on('publish', note);
    machine.on('bug', (_command, error) => expect.fail(String(error)));
    machine.setEffectsListener({ deletionFor: () => 'DEL', changed: note, lost: note });
    return this;
  }

  get comparedDigest(): string {
    return this.beginSnapshot(CALL_RECORDS)().digest;
  }

  /** What must be equal after each entry. */
  take(reply: Reply) {
    const { keyspace } = this.machine;
    return {
      reply: encodeReply(reply, 3),
      announced: this.announced.splice(0),
      bytes: [keyspace.totalBytes, keyspace.externalBytes, keyspace.externalValues.bufferedBytes],
      tables: keyspace.databases
        .slice(0, 2)
        .map((db) => [db.bytes, db.volatileSize, db.expiringHashes, db.nextDeadline()]),
    };
  }
}

function newMember(): Observed {
  const member = new Observed().observe();
  member.raise(FEATURE_LEVEL);
  member.write('config', 'set', 'busy-reply-threshold', String(BUDGET_MS));
  member.write('script', 'load', SCRIPT);
  return member;
}

/** Fills the keys with values of all sizes. */
function fill(rng: Rng, members: readonly Observed[], count: number): void {
  for (let i = 0; i < count; i++) {
    const call = randomCall(rng, pick(rng, rng.below(8) === 0 ? GROUP_WORK : FILLING));
    const calls =
      call[0] === 'xadd' ? new Array(60).fill(['xadd', call[1], '5-*', 'f', 'v']) : [call];
    for (const member of members) member.pipeline(calls);
  }
}

function isStop(reply: Reply): boolean {
  return reply instanceof ErrorReply && reply.text.includes('was stopped; it changed nothing');
}

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));

const seeds = Array.from({ length: tries(4) }, (_, i) => i + 1);

it.each(seeds)('stopped scripts and transactions leave no trace: seed %i', async (seed) => {
  const rng = new Rng(seed);
  const spared = newMember();
  const running = newMember();
  const reloaded = newMember();
  const members = [spared, running, reloaded];
  fill(rng, members, 60);
  const untried = WRITES.toSorted(() => rng.below(3) - 1);
  for (let step = 0; step < STEPS || untried.length > 0; step++) {
    if (rng.below(25) === 0) {
      await reloaded.reload(`${directory}/snapshot.rdb`);
      reloaded.observe();
    }
    fill(rng, members, rng.below(2));
    const time = spared.time + rng.below(12);
    for (const member of members) member.time = time;
    const snapshots =
      rng.below(4) === 0 ? members.map((member) => member.beginSnapshot(CALL_RECORDS, 0)) : [];
    const calls = randomCalls(rng, untried.pop() ?? pick(rng, WRITES));
    const context = `step ${step}: ${calls.map((call) => call.slice(0, 3).join(' ').slice(0, 40))}`;

    const split = allCommands.find(calls[0]!)!.isNoScript
      ? calls.length
      : rng.below(2) * rng.below(9);
    const script = scriptOf(calls.slice(split), true);
    spared.transaction([]);
    for (const member of [running, reloaded]) {
      const reply =
        split === 0
          ? member.write(...script)
          : member.transaction([...calls.slice(0, split), script, ['set', 'after', 'stop']]);
      expect(isStop(reply), context).toBe(true);
    }

    // A write that completes shows whether the restored values and their indexes still work.
    const next = randomCalls(rng, pick(rng, WRITES)).slice(0, 4);
    const isScript = rng.below(2) === 0;
    const results = members.map((member) =>
      member.take(isScript ? member.write(...scriptOf(next, false)) : member.pipeline(next)),
    );
    const files = snapshots.map((finish) => finish().digest);
    const states = rng.below(3) === 0 ? members.map((member) => member.comparedDigest) : [];
    for (const at of [1, 2]) {
      expect([results[at], files[at], states[at]], context).toEqual([
        results[0],
        files[0],
        states[0],
      ]);
    }
  }
  expect([running.comparedDigest, reloaded.comparedDigest]).toEqual([
    spared.comparedDigest,
    spared.comparedDigest,
  ]);
  expect(running.machine.keyspace.dirty).toBe(spared.machine.keyspace.dirty);
});
