// The order and the usable range of backups after several disaster recoveries.

import { expect, it } from 'vitest';
import type { BackupDescription } from '../../../../src/store/backup/description.js';
import { leadsTo, oldestFirst, survivingHistory } from '../../../../src/store/backup/timelines.js';

function historyOf(...backups: Partial<BackupDescription>[]): string[] {
  const all = backups.map((fields) => ({
    about: { through: fields.index, made: 0, ...fields } as BackupDescription,
  }));
  return survivingHistory(oldestFirst(all)).map((it) => `${it.about.index}-${it.abandonedAfter}`);
}

it('orders timelines by ancestry instead of clocks, and ends each at its fork', () => {
  const history = historyOf(
    { index: 31, made: 1, timeline: 'c', ancestors: 'b', forkIndex: 30 },
    { index: 21, made: 2, timeline: 'b', ancestors: '', forkIndex: 20 },
    { index: 90, made: 4 },
    { index: 10, made: 3 },
  );
  expect(history).toEqual(['10-20', '21-30', '31-Infinity']);
});

it('orders the timelines of version 0.4.0 by their first backups', () => {
  const history = historyOf(
    { index: 30, made: 2, timeline: 'c' },
    { index: 40, made: 1, timeline: 'b' },
    { index: 50, made: 3, timeline: 'b' },
    { index: 90, made: 4 },
  );
  expect(history).toEqual([90, 40, 50, 30].map((index) => `${index}-Infinity`));
});

it('a timeline does not lead to another timeline that was created by an independent recovery', () => {
  expect(leadsTo({ timeline: 'a', ancestors: '' }, { timeline: 'b', ancestors: '' })).toBe(false);
});

it.each<[string, Partial<BackupDescription>, boolean]>([
  ['the next timeline', { ancestors: '', forkIndex: 20 }, false],
  ['a timeline after two recoveries', { ancestors: 'b', forkIndex: 20 }, true],
  ['version 0.4.0', {}, true],
])(
  'survivingHistory reports whether the first fork index is unknown, given a later backup of %s',
  (_, fields, isUnknown) => {
    const all = [{ index: 10 }, { index: 30, timeline: 'c', ...fields }] as BackupDescription[];
    const history = survivingHistory(all.map((about) => ({ about })));
    expect(history.map(({ isForkUnknown }) => isForkUnknown)).toEqual([isUnknown, false]);
  },
);

it('orders the backups of a timeline by their last entry, and only then by time', () => {
  const history = historyOf({ index: 3, made: 1 }, { index: 2, made: 3 }, { index: 1, through: 2 });
  expect(history).toEqual([1, 2, 3].map((index) => `${index}-Infinity`));
});

it('keeps a backup at the fork, and drops those of another cluster or side', () => {
  const history = historyOf(
    { index: 20 },
    { index: 5, cluster: 'other' },
    { index: 6, timeline: 'rival', ancestors: '' },
    { index: 30, made: 1, timeline: 'b', ancestors: '', forkIndex: 20 },
  );
  expect(history).toEqual(['20-20', '30-Infinity']);
  expect(leadsTo({ timeline: 'b' }, {})).toBe(false);
});
