// With Node's own test runner.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startHelios } from 'helios-atlas/testing';
import { createApp } from './app.js';

test('welcomes a new user after a failover', async (t) => {
  const helios = await startHelios({ nodes: 3, mail: true });
  const app = createApp({ redisUrl: helios.url, smtpUrl: helios.smtpUrl });
  t.after(() => app.close().finally(helios.stop));

  await helios.killLeader();
  await app.signUp('ann@example.net');
  const { subject, text } = await helios.mailbox.next({ to: 'ann@example.net' });
  assert.equal(subject, 'Welcome');
  assert.match(text, /Hello ann@example\.net/);
});
