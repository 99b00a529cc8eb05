// The summary of a long queue comes from the census, and equals that of a scan.

import { expect, it, vi } from 'vitest';
import { JobQueue } from '../../../../src/client/jobs/jobs.js';
import { CensusTaker } from '../../../../src/mail/queue/census.js';
import { SUMMARY_SIDES } from '../../../../src/mail/queue/domain-ages.js';
import { newQueueId } from '../../../../src/mail/queue/queue.js';
import { QueueControl } from '../../../../src/mail/queue/queue-control.js';
import { QueueScan } from '../../../../src/mail/queue/queue-scan.js';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { countedStore } from '../counted-store.js';

const MINUTE_MS = 60_000;
const LONG_QUEUE = 2_600;

async function longQueue() {
  const { store, setTime, trafficOf } = await countedStore();
  let now = Date.now();
  await setTime(now);
  const control = new QueueControl(store, 'mail:', { ...systemClock, now: () => now });
  const taker = new CensusTaker(store, 'mail:');
  /** Every seventh message is on hold. Their ages are spread over a day. */
  async function add(count: number, recipientsOf: (number: number) => string[]): Promise<void> {
    const queue = new JobQueue(store, 'q', { prefix: 'mail:' });
    const enqueue = (_: unknown, number: number) => {
      const receivedAt = now - number * 31_000;
      const from = number % 5 === 0 ? '' : `app@Shop${number % 2}.test`;
      const facts = { envelope: { from, to: recipientsOf(number) }, receivedAt };
      const payload = { facts, failures: [], body: 'A'.repeat(1_000) };
      return queue.enqueue({ id: newQueueId(receivedAt), payload, held: number % 7 === 6 });
    };
    await Promise.all(Array.from({ length: count }, enqueue));
    queue.close();
  }
  await add(LONG_QUEUE, (number) => [`user${number}@d${number % 40}.test`]);
  return {
    store,
    control,
    trafficOf,
    add,
    async advance(ms: number): Promise<number> {
      now += ms;
      await setTime(now);
      return now;
    },
    async takeTurn() {
      await store.command('del', 'mail:{q}:census:turn');
      return trafficOf(() => taker.refresh());
    },
    async expectSavedSummary(): Promise<void> {
      for (const side of SUMMARY_SIDES) {
        const { domains } = await control.summary({}, side, new QueueScan());
        expect(await control.summary({}, side)).toEqual({ domains, countedAt: now });
      }
    },
  };
}

it('reads no message for the summary of a long queue, and reads each payload once for the census', async () => {
  const { control, add, takeTurn, trafficOf, expectSavedSummary } = await longQueue();
  const payloadsOfTurn = async () =>
    (await takeTurn()).commands.filter((name) => name === 'getrange').length;
  expect(await payloadsOfTurn()).toBe(LONG_QUEUE);
  await add(3, () => ['ann@new.test']);
  expect(await payloadsOfTurn()).toBe(3);
  await expectSavedSummary();
  const { commands } = await trafficOf(() => control.summary({}, 'to'));
  expect(commands.length).toBeLessThan(10);
  expect(await control.summary({ to: 'new.test' }, 'to')).toEqual({
    domains: [expect.objectContaining({ domain: 'new.test', total: 3 })],
  });
});

it('advances the ages of an unchanged queue without reading or rewriting its figures', async () => {
  const { advance, takeTurn, expectSavedSummary } = await longQueue();
  await takeTurn();
  await advance(14 * MINUTE_MS);
  expect((await takeTurn()).bytes).toBeLessThan(3_000);
  await expectSavedSummary();
  await advance(2 * MINUTE_MS);
  expect((await takeTurn()).commands).toContain('hscan');
  await expectSavedSummary();
});

it('shows a deletion at once, even that of one recipient', async () => {
  const { control, add, advance, takeTurn, expectSavedSummary } = await longQueue();
  await add(1, () => ['ann@kept.test', 'bob@erased.test']);
  await takeTurn();
  for (const to of ['erased.test', 'd0.test']) {
    const names = async () => (await control.summary({}, 'to')).domains.map(({ domain }) => domain);
    expect(await names()).toContain(to);
    await control.deleteAll({ to });
    expect(await names()).not.toContain(to);
    await advance(MINUTE_MS);
    await takeTurn();
    await expectSavedSummary();
  }
});

it('counts a message once if the scan repeats it, as HSCAN may while the queue shrinks', async () => {
  const { store, control } = await longQueue();
  const exact = await control.summary({}, 'to');
  const { command } = store;
  let isFirstPage = true;
  vi.spyOn(store, 'command').mockImplementation(async (name, ...args) => {
    const reply = await command(name, ...args);
    if (name !== 'hscan' || !isFirstPage) return reply;
    isFirstPage = false;
    const [cursor, pairs] = reply as [string, string[]];
    return [cursor, [...pairs, ...pairs]];
  });
  expect(await control.summary({}, 'to')).toEqual(exact);
  expect(isFirstPage).toBe(false);
});
