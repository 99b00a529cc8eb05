// Finds the misspelt names among many logins.

import { expect, it, vi } from 'vitest';
import { unknownLogins } from '../../../../src/mail/admin/known-logins.js';
import { loginWithoutPassword, withPassword } from '../../../../src/mail/lists/login-record.js';
import { SealedStore } from '../../../../src/mail/lists/sealed-store.js';
import { Sealer } from '../../../../src/mail/lists/sealing.js';
import { MemoryJobStore } from '../../../../src/testing/exports.js';

it('checks many names with one command', async () => {
  const store = new MemoryJobStore();
  const sealed = new SealedStore(store, 'mail:', new Sealer(['s'.repeat(32)]));
  const names = Array.from({ length: 50 }, (_, at) => `App${at}@example.org`);
  for (const name of names) {
    const login = withPassword(loginWithoutPassword(name), 'secret', 1);
    await sealed.update('login', name.toLowerCase(), () => login);
  }
  await sealed.update('login', 'blocked', () => loginWithoutPassword('blocked'));
  const unknown = (targets: string[]) => unknownLogins(store, 'mail:', [], targets);
  const commands = vi.spyOn(store, 'command');
  expect(await unknown([...names, 'App1', 'blocked'])).toEqual(['App1', 'blocked']);
  expect(commands).toHaveBeenCalledTimes(1);
  expect(await unknown(['@example.org', '@example.net', names[0]!])).toEqual(['@example.net']);
});
