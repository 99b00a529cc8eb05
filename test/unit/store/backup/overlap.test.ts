// The bounds and the order of overlapping tasks.

import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { overlap } from '../../../../src/store/backup/overlap.js';

it('holds no more than its limits for a slow consumer, except for one large result', async () => {
  const sizes = [1, 1, 1, 1, 6, 6, 20, 1];
  const held: number[] = [];
  const seen: string[] = [];
  const limits = { tasks: 3, memory: { bytes: 10, sizeOf: (size: number) => size } };
  for await (const _ of overlap(sizes, limits, async (size) => held.push(size))) {
    await nextTurn();
    seen.push(held.join('+'));
    held.shift();
  }
  expect(seen).toEqual(['1+1+1', '1+1+1', '1+1+6', '1+6', '6', '6', '20', '1']);
});

it('throws a failure in its turn, after the running tasks have ended', async () => {
  const events: string[] = [];
  const run = async (name: string): Promise<string> => {
    if (name === 'b') throw new Error('b failed');
    for (let turn = name === 'a' ? 1 : 3; turn > 0; turn--) await nextTurn();
    events.push(`${name} ended`);
    return name;
  };
  const consume = async (): Promise<void> => {
    for await (const name of overlap([...'abc'], { tasks: 3 }, run)) events.push(`${name} used`);
  };
  await expect(consume()).rejects.toThrow('b failed');
  expect(events).toEqual(['a ended', 'a used', 'c ended']);
});
