// Argument validation in SharedMail, before it connects to the store.

import { setTimeout as delay } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { Counted, SharedMailSettings } from '../../../src/mail/exports.js';
import { SharedMail } from '../../../src/mail/exports.js';

function problemsWith(settings: SharedMailSettings): string[] {
  try {
    new SharedMail(settings);
    return [];
  } catch (error) {
    expect(error).toMatchObject({ code: 'E_CONFIG' });
    return (error as Error).message.split('\n');
  }
}

const QUIET = { log: { level: 'silent' } };

it('reports every invalid setting', () => {
  const settings: object = {
    smtp: { relay_domain: [], port: 1e9, max_clients: 5n, max_recipients: () => 1 },
    limits: [{ name: 'a', of: 'bytes' }],
  };
  const [domain, port, recipients, limit] = problemsWith(settings);
  expect(domain).toMatch(
    /^smtp\.relay_domain: unknown key \(did you mean "smtp\.relay_domains"\?\)/,
  );
  expect(port).toMatch(/^smtp\.port: /);
  expect(recipients).toMatch(/^smtp\.max_recipients: "\(\) => 1" is not a whole number/);
  expect(limit).toMatch(/^limits\[0\]: has no by, max/);
});

it.each([
  ['message', '10.0.0.1', 1, 'no limit counts message; expected connections'],
  ['messages', 'localhost', 1, 'client is localhost; expected an IP address'],
  ['bytes', '10.0.0.1', 0, 'amount is 0; expected a whole number from 1'],
])(
  'SharedMail.take(%s, %s, %i) rejects with an error that names the invalid argument',
  async (of, client, amount, text) => {
    const mail = new SharedMail(QUIET);
    await expect(mail.take(of as Counted, { client }, amount)).rejects.toThrow(text);
    await mail.stop();
  },
);

it('refuses smtp.ports, which it would not open', () => {
  expect(problemsWith({ smtp: { ports: ['25', '2525'] } })).toEqual([
    expect.stringContaining('smtp.ports: SharedMail opens only one port'),
  ]);
});

it('SharedMail.take() refuses a misspelt field, which would skip a limit', async () => {
  const mail = new SharedMail(QUIET);
  const caller = { client: '10.0.0.1', username: 'ann' };
  await expect(mail.take('messages', caller)).rejects.toThrow('no option "username"');
  await mail.stop();
});

it('stops without waiting for any timeout while the store is unavailable', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const store = { url: 'valkey://127.0.0.1:1', command_timeout: '1m' };
  const mail = new SharedMail({ ...QUIET, store });
  const stopped = Promise.all([mail.start(), mail.stop()]).then(() => 'stopped');
  expect(await Promise.race([stopped, delay(30_000, 'waiting', { ref: false })])).toBe('stopped');
});
