// Where an event feed resumes after its stream has been replaced.

import { expect, it } from 'vitest';
import { EventFeed } from '../../../../src/client/jobs/event-feed.js';
import { QueueKeys } from '../../../../src/client/jobs/keys.js';
import { MemoryJobStore, TestClock } from '../../../../src/testing/exports.js';

const HOUR_MS = 3_600_000;

it('reads the new events with lower ids, but none that a restore has brought back', async () => {
  const clock = new TestClock();
  const store = new MemoryJobStore(clock);
  const keys = new QueueKeys('', 'q');
  const add = (at: number, id: string): Promise<unknown> =>
    store.command('xadd', keys.named('events'), `${at}-0`, 'event', 'added', 'id', id, 'text', '');
  const feed = new EventFeed(store, keys, clock);
  await add(clock.now() + 9 * HOUR_MS, 'ahead');
  await feed.start();
  await store.command('del', keys.named('events'));
  await add(clock.now() - 10, 'restored');
  await add(clock.now() + 10, 'new');
  const events = feed.next().then(() => feed.next());
  await clock.advance(3 * HOUR_MS);
  expect(await events).toMatchObject([{ id: 'new' }]);
});
