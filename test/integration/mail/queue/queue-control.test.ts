// Lists of the mail queue while it changes.

import { expect, it, onTestFinished, vi } from 'vitest';
import { JobQueue } from '../../../../src/client/jobs/jobs.js';
import { QueueControl } from '../../../../src/mail/queue/queue-control.js';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { SERVERS } from '../../client/jobs/test-store.js';

it('omits a message that leaves during a listing, and still lists a damaged one', async () => {
  const server = await SERVERS[0]![1]();
  onTestFinished(() => server.close());
  const { store } = server;
  const queue = new JobQueue(store, 'q', { prefix: 'mail:' });
  for (const id of ['damaged', 'delivered']) await queue.enqueue({ id, payload: 0 });
  queue.close();
  const command = store.command.bind(store);
  vi.spyOn(store, 'command').mockImplementation(async (name, ...args) => {
    // The leases are read after the states, and before the payloads.
    if (name === 'zmscore' && args[0] === 'mail:{q}:leased')
      await command('hdel', 'mail:{q}:state', 'delivered');
    return command(name, ...args);
  });
  const { messages } = await new QueueControl(store, 'mail:', systemClock).list({}, 10);
  expect(messages.map(({ id }) => id)).toEqual(['damaged']);
});
