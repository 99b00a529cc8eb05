// The counters by login and day, and what `doctor` concludes from them.

import { describe, expect, it, vi } from 'vitest';
import { loginFindings } from '../../../../src/mail/diagnostics/login-findings.js';
import {
  deleteLoginCounts,
  LoginCounter,
  readLoginStats,
} from '../../../../src/mail/queue/login-counts.js';
import type { LoginCounts } from '../../../../src/mail/queue/mail-entry.js';
import { MemoryJobStore, TestClock } from '../../../../src/testing/exports.js';

const DAY_MS = 86_400_000;

function setUp() {
  const clock = new TestClock();
  const store = new MemoryJobStore(clock);
  const counter = new LoginCounter(store, 'mail:');
  function note(user: string, counts: Partial<LoginCounts>, daysAgo = 0, by = counter): void {
    const message = { user, isOwn: true, receivedAt: clock.now() - daysAgo * DAY_MS };
    for (const [outcome, count] of Object.entries(counts))
      by.note(message, outcome as keyof LoginCounts, count);
  }
  const stats = async () => (await readLoginStats(store, 'mail:')).logins;
  return { clock, store, counter, note, stats };
}

it('adds up all nodes by login, on the day when the mail was accepted', async () => {
  const { clock, store, counter, note, stats } = setUp();
  const other = new LoginCounter(store, 'mail:');
  note('Shop', { sent: 3, delivered: 2 }, 2);
  note('shop', { sent: 1, complained: 1 }, 2, other);
  note('shop', { sent: 5, deferred: 4, bounced: 3 });
  note('', { sent: 1 });
  counter.note({ user: '', receivedAt: clock.now() }, 'sent', 7);
  await Promise.all([counter.save(), other.save()]);
  const dateOf = (ago: number) => new Date(clock.now() - ago * DAY_MS).toISOString().slice(0, 10);
  expect(await stats()).toMatchObject([
    {
      login: 'shop',
      sent: 9,
      days: [
        { date: dateOf(0), sent: 5, delivered: 0, deferred: 4, bounced: 3, complained: 0 },
        { date: dateOf(2), sent: 4, delivered: 2, deferred: 0, bounced: 0, complained: 1 },
      ],
    },
    { login: ':none', sent: 1 },
  ]);
  expect(await deleteLoginCounts(store, 'mail:', 'shop')).toBe(2);
  expect(await stats()).toMatchObject([{ login: ':none' }]);
});

it('keeps 30 days, counts a day in the future as today, and then leaves no key', async () => {
  const { clock, store, counter, note, stats } = setUp();
  for (const daysAgo of [30, 29, -400]) note('shop', { sent: 1 }, daysAgo);
  await counter.save();
  expect(await stats()).toMatchObject([{ sent: 2 }]);
  await clock.advance(DAY_MS);
  expect(await stats()).toMatchObject([{ sent: 1 }]);
  await clock.advance(30 * DAY_MS);
  expect(await store.command('keys', '*')).toEqual([]);
});

it.each([true, false])('counts once after a failed save (applied: %s)', async (isApplied) => {
  const { store, counter, note, stats } = setUp();
  for (let login = 0; login < 600; login += 1) note(`login${login}`, { sent: 1 });
  const run = store.script.bind(store);
  vi.spyOn(store, 'script').mockImplementationOnce(async (...call) => {
    if (isApplied) await run(...call);
    throw new Error('no reply');
  });
  await expect(counter.save()).rejects.toThrow('no reply');
  note('login0', { sent: 1 });
  await counter.save();
  expect((await stats()).map(({ sent }) => sent)).toEqual([2, ...Array(599).fill(1)]);
});

describe('doctor', () => {
  it.each([
    [{ sent: 2_000, delivered: 2_000, complained: 7 }, /0\.3% complaints .* shop \(7 of 2,000\)$/],
    [{ sent: 400, delivered: 379, bounced: 21 }, /5% bounces .* shop \(21 of 400\)$/],
  ])('names only the login with %o', async (counts, text) => {
    const { store, counter, note } = setUp();
    note('shop', counts);
    note('bank', { sent: 1_000_000, delivered: 1_000_000 });
    await counter.save();
    expect(await loginFindings(store, 'mail:')).toMatchObject([
      { level: 'warning', what: expect.stringMatching(text) },
    ]);
  });

  it('is silent about little mail, rates at the limit, and reports about an old mailing', async () => {
    const { store, counter, note } = setUp();
    note('club', { sent: 30, delivered: 20, bounced: 10, complained: 2 });
    note('bank', { sent: 100_000, delivered: 95_000, bounced: 5_000, complained: 285 });
    note('shop', { sent: 100_000, delivered: 100_000, complained: 50 }, 8);
    note('shop', { sent: 10, delivered: 10 });
    await counter.save();
    expect(await loginFindings(store, 'mail:')).toEqual([]);
  });
});

it('reads only a few days at once, so that other clients of the store get a turn', async () => {
  const { store, counter, note } = setUp();
  for (let ago = 0; ago < 30; ago += 1) note(`app${ago % 2}`, { sent: 1 + ago }, ago);
  await counter.save();
  const command = store.command.bind(store);
  let running = 0;
  let runningMax = 0;
  vi.spyOn(store, 'command').mockImplementation((...args) => {
    running += 1;
    runningMax = Math.max(runningMax, running);
    return command(...args).finally(() => {
      running -= 1;
    });
  });
  const page = await readLoginStats(store, 'mail:', { limit: 1 });
  expect(page).toMatchObject({ total: 2, logins: [{ login: 'app1', sent: 240 }] });
  expect(runningMax).toBe(4);
});

it.each([
  ['6 of 100 at Yahoo', { 'yahoo.co.uk': [50, 3], 'aol.com': [50, 3], 'gmail.com': [2_000, 0] }],
  ['5 of 100 at other providers', { 'isp.test': [100, 5], 'gmail.com': [2_000, 0] }],
  ['6 of 200', { 'yahoo.com': [100, 3], 'hotmail.fr': [100, 3] }],
  [undefined, { 'yahoo.com': [2_000, 6], 'hotmail.com': [10, 4], 'gmail.com': [2_000, 0] }],
  [undefined, { 'yahoo.com': [0, 6], 'gmail.com': [3_000, 0] }],
])('doctor finds a complaint rate of %s for %j', async (rate, byDomain) => {
  const { clock, store, counter } = setUp();
  const message = { user: 'shop', isOwn: true, receivedAt: clock.now() };
  for (const [domain, [delivered, complained]] of Object.entries(byDomain)) {
    counter.noteEach(message, 'delivered', Array(delivered).fill(`ann@${domain}`));
    counter.noteEach(message, 'complained', Array(complained).fill(`ann@${domain}`));
  }
  await counter.save();
  const [finding] = await loginFindings(store, 'mail:');
  expect(/\((.*)\)/.exec(finding?.what ?? '')?.[1]).toBe(rate);
  await deleteLoginCounts(store, 'mail:', 'shop');
  expect(await store.command('keys', '*logins:at:*')).toEqual([]);
});
