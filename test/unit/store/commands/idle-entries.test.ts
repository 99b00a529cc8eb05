// How XREADGROUP CLAIM finds idle entries among many pending ones.

import { expect, it, onTestFinished, vi } from 'vitest';
import { Rng } from '../../../../src/store/base/rng.js';
import {
  earliestDelivery,
  idleEntries,
} from '../../../../src/store/commands/streams/idle-entries.js';
import { IdTable } from '../../../../src/store/keyspace/id-table.js';
import type { StreamValue } from '../../../../src/store/keyspace/stream.js';
import { work } from '../../../../src/store/keyspace/work.js';
import { LoneMachine } from '../../../harness/lone-machine.js';

function groupWithPending(count: number) {
  const member = new LoneMachine();
  member.raise(12);
  const run = (line: string) => member.write(...line.split(' '));
  run('xgroup create s g 0 mkstream');
  for (let ms = 1; ms <= count; ms++) run(`xadd s ${ms} f v`);
  run('xreadgroup group g a streams s >');
  const stream = member.machine.keyspace.database(0).peek('s', member.time) as StreamValue;
  return { member, run, stream, group: stream.group('g')! };
}

it('reads few pending entries, whether none or all of them are idle', () => {
  const { member, run, stream, group } = groupWithPending(20_000);
  run('xreadgroup group g b count 10 claim 1000 streams s >');
  const reads = vi.spyOn(IdTable.prototype, 'getWide');
  onTestFinished(() => reads.mockRestore());
  const before = work.units;
  run('xreadgroup group g b count 10 claim 1000 streams s >');
  member.time += 1000;
  run('xreadgroup group g b count 10 claim 1000 streams s >');
  earliestDelivery(stream, group, member.time);
  expect(group.consumer('b')!.pending.size).toBe(10);
  expect(reads.mock.calls.length).toBeLessThan(1000);
  expect(work.units - before).toBeLessThan(20_000);
});

it('orders the entries by delivery time and ID after any changes', () => {
  const count = 1500;
  const { member, run, stream, group } = groupWithPending(count);
  const rng = new Rng(1);
  const someIds = (length: number) => {
    const first = 1 + rng.below(count);
    return Array.from({ length }, (_, at) => first + at).join(' ');
  };
  const claim = () => `xclaim s g a 0 ${someIds(1 + rng.below(100))} idle ${rng.below(50)} force`;
  const changes = [
    claim,
    () => `xack s g ${someIds(1 + rng.below(150))}`,
    () => `xdel s ${someIds(2)}`,
    () => `xtrim s maxlen ${stream.size - 5}`,
    () => `xreadgroup group g b count ${1 + rng.below(200)} claim ${rng.below(30)} streams s >`,
  ];
  for (let step = 0; step < 150; step++) {
    member.time += rng.below(3);
    // A snapshot shares the chunks, so that the next change copies them.
    if (step % 50 === 0) stream.freeze();
    run(changes[rng.below(changes.length)]!());
    const time = member.time - rng.below(30);
    const expected = [...group.pending]
      .filter((at) => group.deliveredAt(at) <= time && stream.has(group.pending.idAt(at)))
      .sort((a, b) => group.deliveredAt(a) - group.deliveredAt(b));
    const found = idleEntries(stream, group, time).map(({ position }) => position);
    expect(found.toArray()).toEqual(expected);
  }
});
