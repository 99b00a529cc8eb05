// A rotated refresh token that cannot be stored would be lost at the next restart.

import { expect, it, vi } from 'vitest';
import { RefreshTokenStore } from '../../../../../src/mail/deliver/routing/refresh-tokens.js';
import { silentLogger } from '../../../../../src/observe/logger.js';

it('warns if the store refuses a rotated token, and logs no token', async () => {
  const warn = vi.fn();
  const store = { command: () => Promise.reject(new Error('OOM')) };
  const tokens = new RefreshTokenStore(store, 'mail:', { ...silentLogger, warn });
  expect(await tokens.write('configured', 'rotated')).toBe(false);
  expect(warn.mock.calls).toEqual([
    ['Cannot store the rotated OAuth refresh token', { reason: 'OOM' }],
  ]);
});
