// The cache of the mail queue's listings.

import { expect, it, vi } from 'vitest';
import type { MailCall } from '../../../../src/mail/routes/fields.js';
import { QueueListings } from '../../../../src/mail/routes/queue-listings.js';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { MemoryJobStore } from '../../../../src/testing/memory-store.js';

it('refreshes a listing as the current request, not as the one that first asked for it', async () => {
  const store = new MemoryJobStore();
  const newCall = () =>
    ({
      input: { namespace: 'helios:mail:' },
      caller: { user: { name: 'admin' } },
      server: { clock: systemClock, group: systemClock },
      store: () => store,
      storeForReads: vi.fn(async () => store),
    }) as unknown as MailCall;
  const listings = new QueueListings();
  const first = newCall();
  await listings.destinations(first, 10);
  vi.mocked(first.storeForReads).mockClear();

  const second = newCall();
  listings.change(second);
  await listings.destinations(second, 10);
  expect(first.storeForReads).not.toHaveBeenCalled();
  expect(second.storeForReads).toHaveBeenCalledTimes(2);
});
