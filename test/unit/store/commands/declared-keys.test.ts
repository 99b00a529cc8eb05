// A command touches only the keys and databases that its row declares, because ACLs, slot routing
// and change feeds check nothing else.

import { describe, expect, it } from 'vitest';
import { EXACT_DESTINATIONS_LEVEL } from '../../../../src/base/feature-levels.js';
import { keySlot } from '../../../../src/base/protocol/key-slot.js';
import { Rng } from '../../../../src/store/base/rng.js';
import { keysOf } from '../../../../src/store/commands/key-specifications.js';
import { type Args, type Command, FEATURE_LEVEL } from '../../../../src/store/commands/spec.js';
import { SlotMap } from '../../../../src/store/machine/sharding/slot-map.js';
import { ErrorReply } from '../../../../src/store/resp/reply.js';
import { fixtureFor } from '../../../harness/every-write.js';
import { LoneMachine } from '../../../harness/lone-machine.js';
import { oddCall, VARIABLE_KEY_COMMANDS } from '../../../harness/odd-calls.js';
import { SCALE, tries } from '../../../harness/scale.js';

const SEED = Number(process.env.HELIOS_FUZZ_SEED ?? 1);
const LOOKUPS = ['slotForRead', 'slotForWrite', 'peek', 'has', 'expireAt'] as const;
const CHANGES = ['set', 'update', 'amend', 'delete', 'setExpireAt', 'persist'] as const;

interface Touch {
  readonly db: number;
  readonly key: string;
  readonly changes: boolean;
}

/** Returns the list to which the member's databases add each access. */
function recordTouches({ machine }: LoneMachine): Touch[] {
  const touches: Touch[] = [];
  for (const database of machine.keyspace.databases) {
    for (const method of [...LOOKUPS, ...CHANGES]) {
      const original = database[method];
      const changes = CHANGES.some((each) => each === method);
      Reflect.set(database, method, (key: string, ...rest: unknown[]) => {
        touches.push({ db: database.index, key, changes });
        return Reflect.apply(original, database, [key, ...rest]);
      });
    }
  }
  return touches;
}

function isDeclared(command: Command, args: Args, { db, key, changes }: Touch): boolean {
  // XREADGROUP is declared as in Redis: the state of a consumer group needs no write permission.
  const needsWrite = changes && command.name !== 'xreadgroup';
  return (
    (command.databases?.(args, 0) ?? [0]).includes(db) &&
    keysOf(command.keys, args).some(
      ({ at, use }) => args[at] === key && !(needsWrite && use.startsWith('RO')),
    )
  );
}

it.each(VARIABLE_KEY_COMMANDS)('$name touches only what it declares', (command) => {
  const rng = new Rng(SEED);
  const member = new LoneMachine();
  member.raise(FEATURE_LEVEL);
  // The patterns of SORT read undeclared keys, which needs `~*`.
  member.write('ACL', 'SETUSER', 'default', 'resetkeys', '~?*');
  const touches = recordTouches(member);
  const fixture = fixtureFor(command, 't');
  const reset = [['DEL', ...fixture.flat().filter((word) => word.startsWith('{'))], ...fixture];
  const outcomes = new Set<string>();
  const offenders: string[] = [];
  const hasOptionKeys = command.keys.every(({ place }) => place.type !== 'keynum');
  for (let round = 0; round < (hasOptionKeys ? 300 * SCALE : tries(400)); round++) {
    if (round % 5 === 0) member.pipeline(reset);
    const args = oddCall(command, 't', rng);
    touches.length = 0;
    const reply = member.write(...args);
    if (reply instanceof ErrorReply) outcomes.add('refused');
    else if (touches.length > 0) outcomes.add('executed');
    if (!touches.every((touch) => isDeclared(command, args, touch))) offenders.push(args.join(' '));
  }
  expect(offenders).toEqual([]);
  expect(outcomes).toEqual(new Set(['refused', 'executed']));
});

describe.each([
  { level: EXACT_DESTINATIONS_LEVEL - 1, isExact: false },
  { level: EXACT_DESTINATIONS_LEVEL, isExact: true },
])('at feature level $level, apply checks the last destination: $isExact', ({ level, isExact }) => {
  const SORT = 'SORT list STORE by STORE last'.split(' ');
  const IN_SCRIPT = ['EVAL', 'return redis.pcall(unpack(ARGV))', '0'];

  function memberWith(...rules: string[]): LoneMachine {
    const member = new LoneMachine();
    member.raise(level);
    member.write('RPUSH', 'list', '2', '1');
    member.write('ACL', 'SETUSER', 'default', ...rules);
    return member;
  }

  it.each([
    { rules: ['resetkeys', '~list', '~by'], call: SORT },
    { rules: ['resetkeys', '~list', '~by'], call: [...IN_SCRIPT, ...SORT] },
    { rules: ['db=0'], call: 'COPY list last DB 0 DB 1'.split(' ') },
    { rules: ['db=0'], call: [...IN_SCRIPT, ...'COPY list last DB 0 DB 1'.split(' ')] },
  ])('against $rules: $call', ({ rules, call }) => {
    const member = memberWith(...rules);
    expect(member.write(...call) instanceof ErrorReply).toBe(isExact);
    const isWritten = member.machine.keyspace.databases.some((db) => db.has('last', 0));
    expect(isWritten).toBe(!isExact);
  });

  it('for a user who may write only that one', () => {
    const sorter = memberWith('resetkeys', '~list', '~last');
    expect(sorter.write(...SORT) === 2).toBe(isExact);
    const copier = memberWith('db=0,1');
    expect(copier.write('COPY', 'list', 'last', 'DB', '2', 'DB', '1') === 1).toBe(isExact);
  });

  it('against the stream of a change feed', () => {
    const member = memberWith();
    member.write('FEED', 'CREATE', 'last', 'PREFIX', 'watched:');
    member.write(...SORT);
    expect(member.read('TYPE', 'last')).toMatchObject({ text: isExact ? 'stream' : 'list' });
  });

  it('against the slots of another shard', () => {
    const member = memberWith();
    const { slots } = member.machine;
    slots.self = 'A';
    slots.map = new SlotMap([[0, 16_383, 'A', 1]], [{ id: 'B', members: [] }]);
    slots.map.set(keySlot('last'), 'B', 2);
    expect(member.write(...SORT) instanceof ErrorReply).toBe(isExact);
    expect(member.write(...IN_SCRIPT, ...SORT) instanceof ErrorReply).toBe(isExact);
  });

  it('for COMMAND GETKEYS in a script', () => {
    const keys = memberWith().write(...IN_SCRIPT, 'COMMAND', 'GETKEYS', ...SORT);
    expect(keys).toEqual(['list', isExact ? 'last' : 'by']);
  });
});
