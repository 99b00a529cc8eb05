// Hard states and entries become durable in the order of submission.

import { expect, it } from 'vitest';
import { DurableStream } from '../../../../../src/store/replica/writes/durable-stream.js';

function setup() {
  const log: string[] = [];
  const saves: (() => void)[] = [];
  const appends: (() => void)[] = [];
  const stream = new DurableStream({
    saveHardState: (state) =>
      new Promise((resolve) => {
        log.push(`save ${state.term}`);
        saves.push(resolve);
      }),
    appendRecords: (records, done) => {
      log.push(`append ${records.map((record) => record.index)}`);
      appends.push(done);
    },
    fatal: (error) => {
      throw error;
    },
  });
  return { log, saves, appends, stream };
}
const records = (index: number) => [{ index, bytes: Buffer.alloc(1) }];
const settle = () => new Promise<void>((resolve) => setImmediate(resolve));

it('writes no entry before the hard state it depends on', async () => {
  const { log, saves, appends, stream } = setup();
  stream.submit({ term: 2, vote: 'a' }, records(5), () => log.push('done 5'));
  stream.submit(null, records(6), () => log.push('done 6'));
  expect(log).toEqual(['save 2']);
  saves[0]!();
  await settle();
  expect(log).toEqual(['save 2', 'append 5', 'append 6']);
  appends[1]!();
  expect(log).not.toContain('done 6');
  appends[0]!();
  expect(log.slice(3)).toEqual(['done 5', 'done 6']);
});

it('a submission without records completes only after all earlier writes are durable', () => {
  const { log, appends, stream } = setup();
  stream.submit(null, records(5), () => log.push('done 5'));
  stream.submit(null, [], () => log.push('votes'));
  expect(log).toEqual(['append 5']);
  appends[0]!();
  expect(log).toEqual(['append 5', 'done 5', 'votes']);
  stream.submit(null, [], () => log.push('at once'));
  expect(log.at(-1)).toBe('at once');
});

it('records submitted from a completion callback are appended after records already queued', async () => {
  const { log, saves, stream } = setup();
  stream.submit({ term: 2, vote: 'a' }, [], () => stream.submit(null, records(6), () => {}));
  stream.submit(null, records(5), () => {});
  saves[0]!();
  await settle();
  expect(log).toEqual(['save 2', 'append 5', 'append 6']);
});

it('a hard state submitted from a completion callback is saved after one already queued', async () => {
  const { log, saves, stream } = setup();
  const vote = (term: number, done = () => {}) => stream.submit({ term, vote: 'a' }, [], done);
  vote(2, () => vote(4));
  vote(3);
  for (const save of saves) {
    save();
    await settle();
  }
  expect(log).toEqual(['save 2', 'save 3', 'save 4']);
});
