// How the libraries handle an application's errors, misspelt options and order of shutdown.

import { runInNewContext } from 'node:vm';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Cluster } from '../../../../src/client/coordination/cluster.js';
import { JobQueue, JobSchedule, JobWorker, type NewJob } from '../../../../src/client/jobs/jobs.js';
import { MemoryJobStore, TestClock } from '../../../../src/testing/exports.js';

const DAY = 86_400_000;
let clock: TestClock;
let store: MemoryJobStore;
let queue: JobQueue;
let warnings: string[];

beforeEach(() => {
  clock = new TestClock();
  store = new MemoryJobStore(clock);
  queue = new JobQueue(store, 'q');
  warnings = [];
  vi.spyOn(process, 'emitWarning').mockImplementation((text) => void warnings.push(String(text)));
});
afterEach(() => {
  queue.close();
  vi.restoreAllMocks();
});

function fail(): never {
  throw new Error('broken');
}

const refused = Object.assign(new Error('no connection'), { code: 'ECONNREFUSED' });
const circular = new Error('loop');
circular.cause = circular;

it.each(
  [
    [
      'fetch failed: no connection (ECONNREFUSED)',
      new TypeError('fetch failed', { cause: refused }),
    ],
    ['AggregateError [no connection (ECONNREFUSED); late]', new AggregateError([refused, 'late'])],
    ["{ status: 503, body: 'busy' }", { status: 503, body: 'busy' }],
    ['outer: inner', runInNewContext("new Error('outer', { cause: new Error('inner') })")],
    ['loop', circular],
    ['undefined', undefined],
    ['the handler threw a value that cannot be read', new Proxy({}, { get: fail })],
  ].map(([reason, error]) => [reason, () => error]),
)('a dead job has the reason %s', async (reason, thrown) => {
  new JobWorker(queue, () => Promise.reject(thrown()));
  const id = await queue.enqueue({ payload: 0, attempts: 1 });
  await clock.advance(100);
  expect(await queue.admin.get(id)).toMatchObject({ place: 'dead', reason });
});

it("runAt follows the store's clock, and an invalid time holds the job", async () => {
  const producer = new JobQueue(store, 'q', { clock: new TestClock(0) });
  const tomorrow = new Date(clock.now() + DAY);
  const times = [tomorrow, tomorrow.getTime(), tomorrow.toISOString(), 'soon'];
  await producer.enqueueAll(times.map((runAt) => ({ payload: 0, runAt })));
  await clock.advance(DAY - 1);
  expect(await queue.lease()).toEqual([]);
  await clock.advance(1);
  expect(await queue.lease({ max: 9 })).toHaveLength(3);
  expect(warnings).toEqual([expect.stringContaining('runAt is not a valid time')]);
});

it('an unknown option gets one warning that names the likely option', async () => {
  const job = { payload: 0, delay: DAY, jobId: 'a' } as NewJob;
  await queue.enqueueAll([job, job]);
  await queue.enqueue({ payload: 0 }, { delay: DAY } as object);
  expect(warnings).toEqual([
    'there is no option "delay" (did you mean "delayMs"?); it has no effect',
    'there is no option "jobId" (did you mean "id"?); it has no effect',
    'there is no option "delay" (did you mean "job.delayMs"?); it has no effect',
  ]);
});

it('children that cannot be awaited cause a warning, and block nothing', async () => {
  const flow = { payload: 0, children: [{ id: 'a', payload: 0 }] };
  await queue.enqueue({ id: 'a', payload: 0, children: [flow] });
  await queue.nack((await queue.lease())[0]!, { reason: 'again', follower: flow });
  new JobSchedule(queue, 's', { everyMs: 10_000 }, flow);
  new JobWorker(queue, () => {});
  await clock.advance(15_000);
  expect(await queue.admin.stats()).toMatchObject({ held: 0, totals: { acked: 4 } });
  expect(warnings.join()).toMatch(/ancestor.*follower.*scheduled/);
});

it('closing a queue lets its running jobs finish, and ends all calls to the store', async () => {
  const slow = (): Promise<void> => new Promise((resolve) => clock.after(60_000, resolve));
  new JobWorker(queue, slow, { concurrency: 2 });
  await queue.enqueue({ payload: 0 });
  await clock.advance(100);
  queue.close();
  await clock.advance(61_000);
  expect((await queue.admin.stats()).totals.acked).toBe(1);
  const spies = [vi.spyOn(store, 'script'), vi.spyOn(store, 'command')];
  await clock.advance(DAY);
  for (const spy of spies) expect(spy).not.toHaveBeenCalled();
});

it.each([
  ['throws', fail],
  ['rejects', async () => fail()],
])('workers and schedules go on if onError %s', async (_how, onError) => {
  new JobWorker(queue, fail, { onError });
  const build = vi.fn(() => ({ payload: 0, attempts: 1 })).mockImplementationOnce(fail);
  new JobSchedule(queue, 's', { everyMs: 10_000, onError }, build);
  await clock.advance(25_000);
  expect((await queue.admin.stats()).dead).toBe(2);
  expect(warnings.filter((text) => text.startsWith('onError failed'))).toHaveLength(3);
});

it("Cluster uses the store's clock, and survives its onError", async () => {
  const facts = vi.fn(() => ({}));
  const member = new Cluster(store, 'a', { facts, onError: fail });
  await member.join();
  facts.mockImplementationOnce(fail);
  await clock.advance(60_000);
  expect(facts.mock.calls.length).toBeGreaterThan(5);
  expect(warnings).toEqual([expect.stringContaining('onError failed')]);
  await member.leave();
});
