// TTL between entries, when this node's clock is ahead of replicated time.

import { describe, expect, it } from 'vitest';
import { Rng } from '../../../../../src/store/base/rng.js';
import { MemoryBudget } from '../../../../../src/store/commands/memory-budget.js';
import { dataCommands } from '../../../../../src/store/commands/registry.js';
import type { CommandContext } from '../../../../../src/store/commands/spec.js';
import { Keyspace } from '../../../../../src/store/keyspace/keyspace.js';
import { SubscriberTable } from '../../../../../src/store/machine/subscriber-table.js';

const NOW = 1_700_000_000_000;

function context(keyspace: Keyspace, clock: number): CommandContext {
  const db = keyspace.database(0);
  const fixed = {
    inScript: false,
    outOfMemory: false,
    memory: new MemoryBudget(keyspace),
    clocksAhead: 0,
    level: 1,
    publish: () => 0,
    subscribers: new SubscriberTable(),
    stop: () => {},
    scripting: null,
    settings: null,
    users: null,
    permissions: null,
  };
  return { keyspace, db, now: NOW, clock, rng: new Rng(1), ...fixed };
}

describe('TTL and PTTL', () => {
  const keyspace = new Keyspace();
  keyspace.database(0).set('a', '1');
  keyspace.database(0).setExpireAt('a', NOW + 2600);
  const runAt = (name: string, clock: number) =>
    dataCommands.get(name)!.run(context(keyspace, clock), [name, 'a']);

  it('count down with the clock while nothing is written', () => {
    expect(runAt('pttl', NOW)).toBe(2600);
    expect(runAt('ttl', NOW)).toBe(3);
    expect(runAt('pttl', NOW + 1000)).toBe(1600);
    expect(runAt('ttl', NOW + 1200)).toBe(1);
  });

  it('are not negative for a key that has not expired', () => {
    expect(runAt('pttl', NOW + 10_000)).toBe(0);
    expect(runAt('ttl', NOW + 10_000)).toBe(0);
    expect(runAt('pexpiretime', NOW + 10_000)).toBe(NOW + 2600);
  });
});
