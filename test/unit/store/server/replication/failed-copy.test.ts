// A failed full sync is reported to the replica once, and the node keeps running.

import { expect, it } from 'vitest';
import { DEFERRED, NO_REPLY } from '../../../../../src/store/server/command.js';
import { FakeServer } from '../fake-server.js';

it('a full sync that fails immediately is not retried for the same replica', async () => {
  const server = new FakeServer();
  let tries = 0;
  server.group.services.snapshots.writeKeys = () => {
    tries += 1;
    return Promise.reject(new Error('the disk is full'));
  };
  expect([DEFERRED, NO_REPLY]).toContain(server.run(server.connect(), 'sync'));
  await new Promise(setImmediate);
  expect(tries).toBe(1);
});
