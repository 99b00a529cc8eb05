// The shapes that the fields of an rspamd reply can have.

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { changeHeader } from '../../../../src/mail/filter/header-changes.js';
import { verdictOf } from '../../../../src/mail/filter/verdict.js';

it.each([
  [[], 'A1 A2 A3 B1'],
  [{ add_headers: { C: '1' }, remove_headers: [] }, 'A1 A2 A3 B1 C1'],
  [{ add_headers: [], remove_headers: { A: 0 } }, 'B1'],
  [{ remove_headers: [{ A: 1 }, { a: 2 }] }, 'A3 B1'],
  [{ remove_headers: { A: [1, 2] } }, 'A3 B1'],
  [{ remove_headers: { A: [3, -1, 9] } }, 'A1 A2 B1'],
  [{ remove_headers: ['A'] }, 'B1'],
  [{ add_headers: [{ C: [['1'], { value: '2', order: 0.5 }] }] }, 'C2 A1 A2 A3 B1 C1'],
  [
    { add_headers: { C: null, D: { order: 1 }, E: '1' }, remove_headers: { A: 'x' } },
    'A1 A2 A3 B1 E1',
  ],
])('applies the milter block %j', (milter, expected) => {
  const { changes } = verdictOf(JSON.stringify({ action: 'no action', milter }));
  const changed = changeHeader(Buffer.from('A: 1\r\nA: 2\r\nA: 3\r\nB: 1\r\n\r\n'), changes);
  expect(String(changed).trim().replaceAll(': ', '').replaceAll('\r\n', ' ')).toBe(expected);
});

it.each([
  { action: 'quarantine' },
  { action: 'reject', milter: { reject: 'quarantine' } },
  { action: 'phishing', reject: 'quarantine' },
])('holds the message for %j', (reply) => {
  expect(verdictOf(JSON.stringify(reply))).toMatchObject({ isHeld: true, refusal: null });
});

it('verdictOf returns the rspamd action even if the other reply fields hold arbitrary JSON', async () => {
  const value = fc.jsonValue();
  const milter = fc.record({ add_headers: value, remove_headers: value, spam_header: value });
  const reply = fc.record({
    action: fc.constantFrom('reject', 'add header', 'rewrite subject'),
    score: value,
    subject: value,
    messages: value,
    'dkim-signature': value,
    milter: fc.oneof(value, milter),
  });
  const keepsAction = fc.property(reply, (given) => {
    expect(verdictOf(JSON.stringify(given)).action).toBe(given.action);
  });
  await fc.assert(keepsAction, { seed: 1 });
});
