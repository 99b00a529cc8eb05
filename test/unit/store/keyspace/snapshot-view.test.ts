// Writes to large values during a snapshot take little memory, which the snapshot counts, and do
// not change its file.

import { expect, it } from 'vitest';
import { Rng } from '../../../../src/store/base/rng.js';
import { SnapshotWriter } from '../../../../src/store/storage/rdb/snapshot-writer.js';
import { randomCollectionCommand } from '../../../harness/collection-commands.js';
import { liveMemory } from '../../../harness/live-memory.js';
import { LoneMachine } from '../../../harness/lone-machine.js';
import { tries } from '../../../harness/scale.js';

const ELEMENTS = 30_000;
const ELEMENT_BYTES = 150;
const DATA_BYTES = ELEMENTS * ELEMENT_BYTES;

/** Runs a command for every `step`th element. # stands for its number, and @ for its text. */
function forElements(member: LoneMachine, line: string, step: number): void {
  const words = line.split(' ');
  const commands = Array.from({ length: ELEMENTS / step }, (_, i) => {
    const number = String(i * step);
    return words.map((word) =>
      word === '@' ? number.padEnd(ELEMENT_BYTES) : word.replace('#', number),
    );
  });
  member.pipeline(commands);
  // The machine holds its last entry.
  member.write('DEL', 'nothing');
}

function finish(writer: SnapshotWriter, betweenSteps = () => {}): Buffer {
  while (!writer.step(1)) betweenSteps();
  return Buffer.concat(writer.drain());
}

it.each([
  ['HSET k # @', 'HSET k # new'],
  ['SADD k @', 'SREM k @'],
  ['ZADD k # @', 'ZREM k @'],
  ['RPUSH k @', 'LSET k # new'],
])('after %s, one %s in every block does not copy the value', (fill, edit) => {
  const member = new LoneMachine();
  const { keyspace } = member.machine;
  forElements(member, fill, 1);
  const expected = finish(new SnapshotWriter(keyspace, []));
  const writer = new SnapshotWriter(keyspace, []);
  const before = liveMemory().total;
  forElements(member, edit, 100);
  expect(liveMemory().total - before).toBeLessThan(DATA_BYTES / 2);
  expect(writer.savedBytes).toBeGreaterThan(DATA_BYTES / 100);
  forElements(member, edit, 2);
  expect(writer.savedBytes).toBeGreaterThan(DATA_BYTES / 2);
  expect(finish(writer).equals(expected)).toBe(true);
  expect(writer.savedBytes).toBe(0);
});

it.each([
  ['XADD k #-1 f @', 'XDEL k #-1'],
  ['HSET k # @', 'HDEL k #'],
])('after %s, the copies for %s count until the snapshot is aborted', (fill, edit) => {
  const member = new LoneMachine();
  forElements(member, fill, 10);
  const writer = new SnapshotWriter(member.machine.keyspace, []);
  forElements(member, edit, 100);
  expect(writer.savedBytes).toBeGreaterThan(DATA_BYTES / 100);
  writer.abort();
  forElements(member, edit, 10);
  expect(writer.savedBytes).toBe(0);
});

it.each([200, 2000])(
  'random writes of up to %i elements between steps leave the file as it is',
  (scale) => {
    const rng = new Rng(scale);
    const member = new LoneMachine();
    const { keyspace } = member.machine;
    const change = (count: number): void => {
      for (let i = 0; i < count; i++) {
        member.time++;
        member.pipeline([randomCollectionCommand(rng, rng.below(4) === 0 ? scale : 3)]);
      }
    };
    for (let round = 0; round < tries(15); round++) {
      const expected = finish(new SnapshotWriter(keyspace, []));
      const writer = new SnapshotWriter(keyspace, []);
      change(100);
      expect(finish(writer, () => change(2)).equals(expected)).toBe(true);
      expect(writer.savedBytes).toBe(0);
    }
  },
);
