// With Vitest's default configuration, which compiles `await using` in TypeScript files.

import { startHelios } from 'helios-atlas/testing';
import { expect, test } from 'vitest';
import { createApp } from './app.js';

test('welcomes a new user after a failover', { timeout: 60_000 }, async () => {
  await using helios = await startHelios({ nodes: 3, mail: true });
  const app = createApp({ redisUrl: helios.url, smtpUrl: helios.smtpUrl });
  try {
    await helios.killLeader();
    await app.signUp('ann@example.net');
    const { subject, text } = await helios.mailbox.next({ to: 'ann@example.net' });
    expect(subject).toBe('Welcome');
    expect(text).toContain('Hello ann@example.net');
  } finally {
    await app.close();
  }
});
