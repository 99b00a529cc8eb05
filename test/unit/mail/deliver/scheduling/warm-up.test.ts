// Warm-up budgets, with the scheduler's scripts on an in-memory store.

import { describe, expect, it } from 'vitest';
import { kindOfReply, UNANSWERED } from '../../../../../src/mail/deliver/replies/refusal.js';
import { SlotStore } from '../../../../../src/mail/deliver/scheduling/slot-store.js';
import {
  unseenRecipients,
  type WarmUpVerdict,
  warmUpVerdict,
} from '../../../../../src/mail/deliver/scheduling/warm-up.js';
import { allRefused } from '../../../../../src/mail/deliver/smtp/sending.js';
import { budgetWithin, readBudgets } from '../../../../../src/mail/queue/warm-up-budgets.js';
import { MemoryJobStore, TestClock } from '../../../../../src/testing/exports.js';

const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;
const ADDRESS = '192.0.2.9';
const FIELD = `${ADDRESS} google.com`;
const ROUTE = {
  node: ADDRESS,
  path: ADDRESS,
  servers: 'mx',
  tls: undefined,
  login: undefined,
  credentials: undefined,
  user: undefined,
  origin: 'example.org',
  sender: 'example.org',
  address: 'ann@example.org',
  domain: undefined,
  mailbox: 'bob@example.net',
};

interface OfferOptions {
  readonly destination?: string;
  readonly provider?: string | undefined;
  readonly origin?: string;
  readonly verdict?: WarmUpVerdict;
  readonly unspent?: number;
}

async function warmingAddress() {
  const clock = new TestClock();
  const store = new MemoryJobStore(clock);
  const slots = new SlotStore(store, 'mail:', clock, { timeoutMs: 10_000 });
  const nextDay = () => clock.advance(DAY_MS - (clock.now() % DAY_MS));
  await nextDay();
  /** Resolves with the number of recipients that the budget lets through. */
  async function offer(recipients: number, options: OfferOptions = {}): Promise<number> {
    const { destination = 'google.com', origin = ROUTE.origin, verdict, unspent } = options;
    const provider = 'provider' in options ? options.provider : 'google.com';
    const path = {
      limits: { name: destination, concurrency: 5, rate: 0, messagesPerConnection: 0 },
      slot: 'slot',
      route: { ...ROUTE, origin },
      source: { address: ADDRESS, warmsUp: true, destination, provider, recipients },
    };
    const reply = await slots.acquire({ ...path, leaseMs: 1_000, overdueMs: 0, lease: undefined });
    if (reply.is !== 'granted') return 0;
    await slots.report({
      ...path,
      verdict: verdict ?? 'accepted',
      unspent,
      releases: true,
      signal: 'answered',
      reason: '',
      failed: [],
      healthy: [],
      peers: [],
      mayBeLimit: false,
      mayBeBlock: false,
      threshold: 5,
      firstPauseMs: 1,
      longestPauseMs: 1,
    });
    return reply.recipients!;
  }
  /** False if the budget has no room. */
  const send = async (recipients: number, verdict: WarmUpVerdict = 'accepted') =>
    (await offer(recipients, { verdict })) > 0;
  const budgets = () => readBudgets(store, 'mail:', clock.now());
  const budget = async () => (await budgets())[0]!;
  return { clock, slots, nextDay, offer, send, budgets, budget };
}

describe('a warm-up budget', () => {
  it('is spread over the day, and never exceeded', async () => {
    const { clock, send } = await warmingAddress();
    const byHour = Array<number>(24).fill(0);
    for (let minute = 0; minute < 24 * 60; minute += 5) {
      while (await send(1)) byHour[Math.floor(minute / 60)]! += 1;
      await clock.advance(5 * MINUTE_MS);
    }
    expect(byHour.reduce((sum, sent) => sum + sent)).toBe(100);
    expect(Math.max(...byHour.slice(1))).toBe(5);
  });

  it.for([
    ['warming', 1],
    ['warming', 21],
    ['halved', 12],
    ['fixed', 12],
  ] as const)('gives a backlog what is forecast when %s at %i:00', async ([state, hour]) => {
    const { clock, slots, offer, send, budget } = await warmingAddress();
    await clock.advance(hour * 60 * MINUTE_MS);
    if (state === 'halved') for (let at = 0; at < 3; at += 1) await send(1, 'refused');
    while (await send(1));
    if (state === 'fixed') await slots.overrideBudget(FIELD, 120);
    const before = await budget();
    expect(before.state).toBe(state);
    const forecast = budgetWithin(before, clock.now(), 3 * DAY_MS);
    let sent = 0;
    for (let minute = 0; minute < 3 * 24 * 60; minute += 30) {
      await clock.advance(30 * MINUTE_MS);
      for (let more = 1; more > 0; sent += more) more = await offer(50);
    }
    expect(forecast / sent).toBeCloseTo(1, 1);
  });

  it('lets the first message of a login pass a newsletter at any time of the day', async () => {
    const { clock, offer } = await warmingAddress();
    for (let minute = 0; minute < 23.6 * 60; minute += 10) {
      while (await offer(40, { origin: 'login news' }));
      if (minute % 70 === 0) expect(await offer(1, { origin: `login ${minute}` })).toBe(1);
      await clock.advance(10 * MINUTE_MS);
    }
  });

  it('is shared equally, even if one login always asks first', async () => {
    const { clock, offer } = await warmingAddress();
    const sent = { a: 0, b: 0, c: 0 };
    for (let minute = 0; minute < 20 * 60; minute += 10) {
      for (const origin of ['a', 'b', 'c'] as const) sent[origin] += await offer(40, { origin });
      await clock.advance(10 * MINUTE_MS);
    }
    expect(Math.min(...Object.values(sent))).toBeGreaterThanOrEqual(27);
  });

  it('gets back the recipients that no server has seen', async () => {
    const { offer, budget } = await warmingAddress();
    for (let at = 0; at < 30; at += 1) expect(await offer(5, { unspent: 5 })).toBe(5);
    expect((await budget()).used).toBe(0);
  });

  it('limits nothing after 28 good days, and starts again after 30 idle days', async () => {
    const { clock, slots, nextDay, send, budget } = await warmingAddress();
    for (let day = 0; day < 28; day += 1) {
      await send(1);
      expect((await budget()).state).toBe('warming');
      await send((await budget()).limit);
      await nextDay();
    }
    expect([await send(2_000_000), await send(1)]).toEqual([true, true]);
    expect((await budget()).state).toBe('warm');
    await clock.advance(31 * DAY_MS);
    await slots.sweep();
    await send(1);
    expect((await budget()).limit).toBe(100);
  });

  it('does not grow while it is hardly used', async () => {
    const { nextDay, send, budget } = await warmingAddress();
    await send(2);
    await nextDay();
    await send(2);
    expect(await budget()).toMatchObject({ limit: 100, used: 2 });
  });

  it.each([
    [3, 0, 2_500, 2_500],
    [9, 0, 2_500, 2_500],
    [2, 0, 5_000, 5_000],
    [3, 60, 5_000, 7_000],
  ])('of 5000 after %i refusals and %i deliveries is %i, then %i', async (...row) => {
    const [refusals, deliveries, today, tomorrow] = row;
    const { slots, nextDay, send, budget } = await warmingAddress();
    await send(1);
    await slots.overrideBudget(FIELD, 5_000);
    await slots.overrideBudget(FIELD, undefined);
    for (let at = 0; at < deliveries; at += 1) await send(1);
    for (let at = 0; at < refusals; at += 1) await send(1, 'refused');
    await send(2_500, 'accepted');
    expect((await budget()).limit).toBe(today);
    await nextDay();
    await send(1);
    expect((await budget()).limit).toBe(tomorrow);
  });

  it('stays where the operator has fixed it', async () => {
    const { slots, nextDay, send, budget } = await warmingAddress();
    expect(await slots.overrideBudget(FIELD, 0)).toBe(false);
    await send(60);
    await slots.overrideBudget(FIELD, 0);
    await nextDay();
    expect(await send(1)).toBe(false);
    await slots.overrideBudget(FIELD, 1_000);
    expect(await send(600)).toBe(true);
    await nextDay();
    for (let at = 0; at < 4; at += 1) await send(1, 'refused');
    expect(await budget()).toMatchObject({ state: 'fixed', limit: 1_000, used: 4 });
  });

  it('splits a transaction, unless the budget is large', async () => {
    const { slots, offer } = await warmingAddress();
    expect([await offer(50), await offer(1)]).toEqual([5, 0]);
    await slots.overrideBudget(FIELD, 5_000);
    const sizes = new Set<number>();
    while (!sizes.has(0)) sizes.add(await offer(50));
    expect([...sizes]).toEqual([50, 0]);
  });

  it('is shared by small destinations, and does not depend on rules', async () => {
    const { offer, budgets } = await warmingAddress();
    for (const destination of ['mx.a.test', 'mx.b.test', 'domain:c.test'])
      await offer(1, { destination, provider: undefined });
    for (const destination of ['google.com', 'mx:.google.com']) await offer(1, { destination });
    expect((await budgets()).map(({ provider, used }) => `${provider} ${used}`)).toEqual([
      'google.com 2',
      'others 3',
    ]);
  });

  it('keeps the stop that 0.12.0 stored under the name of a rule', async () => {
    const { slots, offer } = await warmingAddress();
    const destination = 'mx:.google.com';
    await offer(1, { destination, provider: destination });
    await slots.overrideBudget(`${ADDRESS} ${destination}`, 0);
    expect(await offer(1, { destination })).toBe(0);
  });
});

it('counts a recipient as seen from RCPT on', () => {
  const result = allRefused(['a', 'b', 'c', 'd'], kindOfReply(450), 'later');
  const stages = [undefined, 'mail', 'rcpt', 'message'] as const;
  const refused = result.refused.map((one, at) => ({ ...one, stage: stages[at] }));
  expect(unseenRecipients({ ...result, refused })).toBe(2);
});

it.each([
  ['421 4.7.28 Unusual rate of mail from your IP address', 'mail', 'refused'],
  ['550 5.7.606 Access denied, banned sending IP', 'rcpt', 'refused'],
  ['550 5.7.1 This message is likely unsolicited mail', 'message', undefined],
  ['mx.test: 554 5.7.1 Go away', undefined, 'refused'],
  ['mx.test: 421 4.7.0 Too many connections', undefined, undefined],
  ['450 4.7.1 Greylisted', 'rcpt', undefined],
  ['452 4.2.2 Mailbox full', 'rcpt', undefined],
  ['550 5.1.1 User unknown', 'rcpt', undefined],
  ['552 5.3.4 Message too large', 'message', undefined],
  ['421 4.7.28 Your DKIM domain is rate limited', 'message', undefined],
] as const)('judges "%s" at %s as %s', (reason, stage, verdict) => {
  const kind = stage === undefined ? UNANSWERED : kindOfReply(Number.parseInt(reason, 10));
  const result = allRefused(['bob@example.net'], kind, reason);
  const refused = result.refused.map((one) => ({ ...one, stage }));
  expect(warmUpVerdict({ ...result, refused })).toBe(verdict);
});
