// The final checks of the sharded profiles, on a shard whose clock advances with every reading, as
// a simulated clock does.

import { describe, expect, it } from 'vitest';
import type { Rng } from '../../src/store/base/rng.js';
import type { Operation } from './cluster/client.js';
import { write } from './cluster/operations.js';
import { SlotClients } from './cluster/slot-clients.js';
import { type SlotGroup, TAGS } from './cluster/slot-groups.js';

const TTL_MS = 30_000;
const READING_COST_MS = 2;

/** The failures reported for `count` keys that were just set and have `leftMs` to live. */
function failuresFor(count: number, leftMs: number): string[] {
  let time = 0;
  const machine = {
    read: (_command: unknown, [, key]: string[]) => (key!.includes('session') ? 'value' : null),
    keyspace: { database: () => ({ expireAt: () => leftMs }) },
  };
  const mostCurrent = { machine, time: { now: () => (time += READING_COST_MS) } };
  const shard = { owned: TAGS.map(() => true), mostCurrent } as unknown as SlotGroup;
  const rng = { below: () => 0 } as unknown as Rng;
  const failures: string[] = [];
  const clients = new SlotClients([shard], rng, (what) => failures.push(what));
  for (let at = 0; at < count; at++) {
    const set = ['SET', `{${TAGS[0]}}session:${at}`, 'value', 'PX', String(TTL_MS)];
    const operation = { plan: write([set]), reply: '+OK\r\n', invokedAt: 0, returnedAt: 0 };
    clients.history.push(operation as Operation);
  }
  clients.verify(0);
  return failures;
}

describe('the final check of TTLs', () => {
  it('accepts correct TTLs, however many keys it checks', () => {
    expect(failuresFor(10_000, TTL_MS)).toHaveLength(0);
  });

  it('reports a TTL that is too short', () => {
    expect(failuresFor(1, TTL_MS / 2)).toEqual([expect.stringContaining('instead of 30000')]);
  });
});
