// Queue administration, on Helios and on redis-server.

import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { StoreUnavailableError } from '../../../../src/client/calls/store-errors.js';
import { JsonText } from '../../../../src/client/jobs/json-text.js';
import { HELD_UNTIL } from '../../../../src/client/jobs/lua.js';
import { moveJobs } from '../../../../src/client/jobs/move.js';
import { JobQueue, MOVE_TARGET } from '../../../../src/client/jobs/queue.js';
import { ONLY_IN } from '../../../../src/client/jobs/queue-admin.js';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { SERVERS, type TestServer, type TestStore } from './test-store.js';

const START = 1_800_000_000_000;

describe.each(SERVERS)('an operator on %s', (_, start) => {
  let server: TestServer;
  let store: TestStore;
  let queue: JobQueue;
  let other: JobQueue;

  beforeAll(async () => {
    server = await start();
    store = server.store;
  });
  afterAll(() => server.close());
  beforeEach(async () => {
    await store.redis.flushall();
    await store.setTime(START);
    [queue, other] = ['a', 'b'].map((name) => new JobQueue(store, name)) as [JobQueue, JobQueue];
  });

  const ids = async (from: JobQueue, place: 'ready' | 'delayed' | 'leased'): Promise<string[]> =>
    (await from.admin.briefs(place)).map(({ id }) => id).sort();

  it('lists jobs without payloads, and sees due jobs as ready', async () => {
    await queue.enqueue({ id: 'small', payload: { a: ',"headers":{' }, headers: { at: '1' } });
    await queue.enqueue({ id: 'large', payload: `é${'x'.repeat(5_000)}`, priority: 1, group: 'g' });
    await queue.enqueue({ id: 'later', payload: 3, delayMs: 500 });
    const [small, large] = (await queue.admin.briefs('ready')).sort((a, b) => a.size - b.size);
    expect(small).toMatchObject({ id: 'small', enqueuedAt: expect.any(Number) });
    expect(large).toMatchObject({ id: 'large', start: expect.stringMatching(/^"éx{190,198}$/) });
    expect(Date.now() - large!.enqueuedAt).toBeLessThan(60_000);
    const [taken] = await queue.lease({ leaseMs: 400 });
    expect(await ids(queue, 'leased')).toEqual(['small']);
    await store.setTime(START + 1_000);
    expect(taken!.id).toBe('small');
    expect(await ids(queue, 'ready')).toEqual(['large', 'later', 'small']);
    expect([await ids(queue, 'leased'), await ids(queue, 'delayed')]).toEqual([[], []]);
    expect((await queue.admin.stats()).ready).toBe(3);
  });

  it('sees the age of the oldest waiting job across groups and priorities', async () => {
    expect(await queue.admin.oldest()).toBeNull();
    const at = async (time: number, more: object): Promise<void> => {
      const clock = { now: () => time };
      const producer = new JobQueue(store, 'a', { clock: { ...systemClock, ...clock } });
      await producer.enqueue({ payload: 'x'.repeat(time === 1_000 ? 5_000 : 1), ...more });
    };
    await at(5_000, { priority: 9, group: 'g' });
    await at(1_000, { priority: 0, group: 'h' });
    await at(3_000, { priority: 9, group: 'h' });
    expect(await queue.admin.oldest()).toBe(1_000);
  });

  it('moves jobs unchanged to another queue, except leased jobs', async () => {
    const payload = new JsonText('12345678901234567890');
    await queue.enqueue({ id: 'one', payload, headers: { a: 'b' }, priority: 7, attempts: 5 });
    await queue.parts.put('parts', 0, Buffer.from([1, 2]), 60_000);
    await queue.enqueue({ id: 'parts', payload: 1, parts: 1, delayMs: 60_000 });
    await queue.enqueue({ id: 'leased', payload: 1, priority: 9 });
    await queue.lease();
    const all = ['one', 'parts', 'leased', 'missing'];
    expect(await moveJobs(queue, other, all)).toEqual([true, true, false, false]);
    expect((await queue.admin.stats()).leased).toBe(1);
    expect(await queue.admin.get('one')).toBeNull();
    const [job] = await other.lease();
    expect(job).toMatchObject({
      id: 'one',
      payloadText: payload.text,
      headers: { a: 'b' },
      priority: 7,
      attempts: 5,
    });
    expect(await other.admin.get('parts')).toMatchObject({ place: 'delayed', at: START + 60_000 });
    expect(await other.parts.get('parts', 0)).toEqual(Buffer.from([1, 2]));
  });

  it('keeps a job whose id another job has in the target, whatever its payload', async () => {
    for (const id of ['taken', 'equal']) await queue.enqueue({ id, payload: 'mine' });
    await other.enqueue({ id: 'taken', payload: 'theirs' });
    await other.enqueue({ id: 'equal', payload: 'mine' });
    expect(await moveJobs(queue, other, ['taken', 'equal'])).toEqual([false, false]);
    expect(await queue.admin.ids('ready', {})).toEqual(['taken', 'equal']);
  });

  it('gets the due time of a held job back with its release, but not with runNow', async () => {
    for (const id of ['later', 'overdue', 'hurried'])
      await queue.enqueue({ id, payload: 1, delayMs: id === 'overdue' ? 1_000 : 60_000 });
    const all = ['later', 'overdue', 'hurried'];
    for (let time = 0; time < 2; time++) await queue.admin.hold(all);
    await store.setTime(START + 2_000);
    expect(await queue.admin.get('later')).toMatchObject({ place: 'held', at: START + 60_000 });
    expect(await queue.lease()).toEqual([]);
    await queue.admin.runNow(['hurried']);
    expect(await queue.admin.release(all)).toEqual([true, true, false]);
    expect(await ids(queue, 'ready')).toEqual(['hurried', 'overdue']);
    expect(await queue.admin.get('later')).toMatchObject({ place: 'delayed', at: START + 60_000 });
  });

  it.each(['before', 'after'])(
    'keeps the due time of a parent released %s its child ends',
    async (when) => {
      await queue.enqueue({
        id: 'parent',
        payload: 1,
        runAt: START + 60_000,
        children: [{ payload: 2 }],
      });
      await queue.admin.hold(['parent']);
      if (when === 'before') await queue.admin.release(['parent']);
      await queue.ack((await queue.lease())[0]!);
      if (when === 'after') await queue.admin.release(['parent']);
      expect(await queue.admin.get('parent')).toMatchObject({
        place: 'delayed',
        at: START + 60_000,
      });
    },
  );

  it('finishes a move that was interrupted before the copy, with the due time', async () => {
    await queue.enqueue({ id: 'later', payload: 1, delayMs: 60_000 });
    vi.spyOn(queue.admin, 'now').mockImplementation(async () => {
      if ((await store.redis.zcount('helios:jobs:{a}:delayed', HELD_UNTIL, '+inf')) === 0)
        return START;
      vi.mocked(queue.admin.now).mockRestore();
      throw new Error('interrupted');
    });
    await expect(moveJobs(queue, other, ['later'])).rejects.toThrow('interrupted');
    expect(await moveJobs(queue, other, ['later'])).toEqual([true]);
    expect(await other.admin.get('later')).toMatchObject({ place: 'delayed', at: START + 60_000 });
  });

  it('does not copy a job again whose copy ran before the move was finished', async () => {
    await queue.parts.put('one', 0, Buffer.from('part'), 60_000);
    await queue.enqueue({ id: 'one', payload: 1, parts: 1 });
    vi.spyOn(queue.admin, 'remove').mockRejectedValueOnce(new Error('interrupted'));
    await expect(moveJobs(queue, other, ['one'])).rejects.toThrow('interrupted');
    await other.ack((await other.lease())[0]!);
    expect(await moveJobs(queue, other, ['one'])).toEqual([true]);
    expect([await queue.lease(), await other.lease()]).toEqual([[], []]);
    expect(await store.redis.keys('*:key:*')).toEqual([]);
    expect(await other.parts.get('one', 0)).toBeNull();
  });

  it('moves a job back and forth', async () => {
    await queue.enqueue({ id: 'one', payload: 1 });
    for (const [from, to] of [
      [queue, other],
      [other, queue],
      [queue, other],
    ] as const)
      expect(await moveJobs(from, to, ['one'])).toEqual([true]);
    expect(await ids(other, 'ready')).toEqual(['one']);
  });

  it('leaves a job on hold if the reply to its copy is lost', async () => {
    await queue.enqueue({ id: 'one', payload: 1 });
    const target = other[MOVE_TARGET];
    const enqueueCopy = target.enqueueCopy.bind(target);
    vi.spyOn(target, 'enqueueCopy').mockImplementationOnce(async (job) => {
      await enqueueCopy(job);
      throw new StoreUnavailableError('E_STORE_TIMEOUT', 'no answer');
    });
    await expect(moveJobs(queue, other, ['one'])).rejects.toThrow('1 job stays in a on hold');
    expect(await queue.lease()).toEqual([]);
    expect(await moveJobs(queue, other, ['one'])).toEqual([true]);
    expect((await other.admin.stats()).totals.enqueued).toBe(1);
  });

  /** Runs `before` and `after` around the next call of the enqueue script. */
  function aroundEnqueue(before: () => Promise<unknown>, after: () => Promise<unknown>): void {
    const run = store.script.bind(store);
    const spy = vi.spyOn(store, 'script').mockImplementation(async (...args) => {
      if (args[0].name !== 'jobs_enqueue') return run(...args);
      spy.mockRestore();
      await before();
      const reply = await run(...args);
      await after();
      return reply;
    });
    onTestFinished(() => spy.mockRestore());
  }

  it('keeps a job whose id another job takes and gives up during the move', async () => {
    await queue.enqueue({ id: 'late', payload: 'mine' });
    aroundEnqueue(
      () => other.enqueue({ id: 'late', payload: 'theirs' }),
      async () => other.ack((await other.lease())[0]!),
    );
    expect(await moveJobs(queue, other, ['late'])).toEqual([false]);
    expect(await queue.admin.get('late')).toMatchObject({ place: 'ready', payload: 'mine' });
  });

  it.each([10, 5_000])('finishes an interrupted move of a job of %i bytes', async (size) => {
    const job = { id: 'one', payload: 'x'.repeat(size), headers: { at: '1' }, parts: 1 };
    await queue.parts.put('one', 0, Buffer.from('part'), 60_000);
    await queue.enqueue(job);
    vi.spyOn(queue.admin, 'remove').mockRejectedValueOnce(new Error('interrupted'));
    await expect(moveJobs(queue, other, ['one'])).rejects.toThrow('interrupted');
    expect(await queue.admin.get('one')).toMatchObject({ place: 'held' });
    expect(await moveJobs(queue, other, ['one'])).toEqual([true]);
    expect(await queue.admin.get('one')).toBeNull();
    expect(await other.admin.get('one')).toMatchObject(job);
    expect(await other.parts.get('one', 0)).toEqual(Buffer.from('part'));
    expect((await other.admin.stats()).totals.enqueued).toBe(1);
  });

  it('leaves the order and delay of jobs whose ids are taken, and no parts in the target', async () => {
    await queue.parts.put('later', 0, Buffer.from('part'), 60_000);
    await queue.enqueue({ id: 'later', payload: 1, parts: 1, delayMs: 60_000 });
    for (const id of ['first', 'second']) await queue.enqueue({ id, payload: 1 });
    await other.enqueue({ id: 'first', payload: 1 });
    await other.nack((await other.lease())[0]!, { reason: 'failed', dead: true });
    await other.enqueue({ id: 'later', payload: 1 });
    expect(await moveJobs(queue, other, ['first', 'later'])).toEqual([false, false]);
    expect(await queue.admin.ids('ready', {})).toEqual(['first', 'second']);
    expect(await queue.admin.get('later')).toMatchObject({ place: 'delayed', at: START + 60_000 });
    expect(await other.parts.get('later', 0)).toBeNull();
  });

  it('keeps a job that differs from the job in the target only in a part', async () => {
    for (const each of [queue, other]) {
      await each.parts.put('one', 0, Buffer.from(each.name), 60_000);
      await each.enqueue({ id: 'one', payload: 1, parts: 1 });
    }
    expect(await moveJobs(queue, other, ['one'])).toEqual([false]);
    expect(await queue.parts.get('one', 0)).toEqual(Buffer.from('a'));
    expect(await other.parts.get('one', 0)).toEqual(Buffer.from('b'));
  });

  it('moves the payload that a job has when it is held', async () => {
    await queue.enqueue({ id: 'one', payload: 'old' });
    const hold = queue.admin.hold.bind(queue.admin);
    queue.admin.hold = async (ids) => {
      await queue.change('one', { payload: 'new' });
      return hold(ids);
    };
    expect(await moveJobs(queue, other, ['one'])).toEqual([true]);
    expect(await other.admin.get('one')).toMatchObject({ payload: 'new' });
  });

  it('keeps jobs that the target queue rejects', async () => {
    await other.admin.limit('enqueue', { rate: { capacity: 1, perSecond: 0.001 } });
    for (const id of ['1', '2']) await queue.enqueue({ id, payload: id });
    await expect(moveJobs(queue, other, ['1', '2'])).rejects.toThrow('1 job stays in a');
    const left = await queue.admin.stats();
    const moved = await other.admin.stats();
    expect([left.ready, left.held, moved.ready]).toEqual([1, 0, 1]);
  });

  it('bulk-updates all jobs in a state, across several batches', async () => {
    const jobs = Array.from({ length: 1_200 }, (_, at) => ({ payload: at, delayMs: 60_000 }));
    await Promise.all(jobs.map((job) => queue.enqueue(job)));
    expect(await queue.admin.eachIn('delayed', (some) => queue.admin.runNow(some))).toBe(1_200);
    expect((await queue.admin.stats()).ready).toBe(1_200);
  });

  /** Counts the script calls from now on, and the most that were in flight at once. */
  function countScripts(): { calls: number; mostInFlight: number } {
    const counts = { calls: 0, mostInFlight: 0 };
    const run = store.script.bind(store);
    let inFlight = 0;
    const spy = vi.spyOn(store, 'script').mockImplementation((...args) => {
      counts.calls += 1;
      counts.mostInFlight = Math.max(counts.mostInFlight, ++inFlight);
      return run(...args).finally(() => inFlight--);
    });
    onTestFinished(() => spy.mockRestore());
    return counts;
  }

  const addJobs = (length: number, payload: unknown = 1): Promise<string[]> =>
    queue.enqueueAll(Array.from({ length }, () => ({ payload })));

  it('sends the batches of a bulk change one at a time', async () => {
    const all = await addJobs(1_200);
    const counts = countScripts();
    expect(await queue.admin.hold(all)).toEqual(all.map(() => true));
    expect(await queue.admin.remove(all)).toEqual(all.map(() => true));
    expect(counts).toEqual({ calls: 13, mostInFlight: 1 });
  });

  it('moves 500 small jobs with six scripts and a few reads', async () => {
    const all = await addJobs(500);
    const counts = countScripts();
    const commands = vi.spyOn(store, 'command');
    onTestFinished(() => commands.mockRestore());
    expect(await moveJobs(queue, other, all)).toEqual(all.map(() => true));
    expect(counts.calls).toBe(6);
    expect(commands.mock.calls.length).toBeLessThan(30);
    expect((await other.admin.stats()).ready).toBe(500);
  });

  it('moves large jobs in smaller batches', async () => {
    const all = await addJobs(30, 'x'.repeat(200_000));
    const hold = vi.spyOn(queue.admin, 'hold');
    expect(await moveJobs(queue, other, all)).toEqual(all.map(() => true));
    expect(hold.mock.calls.map(([batch]) => batch.length)).toEqual([20, 10]);
  });

  it('changes only the jobs that are in the expected state', async () => {
    const states = ['dead', 'leased', 'held', 'delayed', 'ready'] as const;
    for (const state of states) {
      const delayMs = state === 'delayed' ? 60_000 : 0;
      await queue.enqueue({ id: state, payload: 1, attempts: 1, delayMs });
    }
    await queue.nack((await queue.lease())[0]!, { reason: 'failed' });
    await queue.lease();
    await queue.admin.hold(['held']);
    for (const state of states) {
      const others = states.filter((each) => each !== state);
      const admin = queue.admin[ONLY_IN]([state]);
      for (const verb of ['remove', 'runNow', 'hold', 'release'] as const)
        expect(await admin[verb](others), `${verb} ${state}`).not.toContain(true);
      expect(await moveJobs(queue, other, others, [state])).not.toContain(true);
    }
    for (const state of states)
      expect(await queue.admin[ONLY_IN]([state]).remove([state])).toEqual([true]);
  });

  it('takes a due job, and one whose lease has expired, for ready', async () => {
    await queue.enqueue({ id: 'expired', payload: 1 });
    await queue.lease({ leaseMs: 400 });
    await queue.enqueue({ id: 'due', payload: 1, delayMs: 500 });
    await store.setTime(START + 1_000);
    expect(await queue.admin[ONLY_IN](['ready']).remove(['expired', 'due'])).toEqual([true, true]);
  });

  it('does not move a dead job that is retried after the move has listed it', async () => {
    await queue.enqueue({ id: 'one', payload: 1, attempts: 1 });
    await queue.nack((await queue.lease())[0]!, { reason: 'failed' });
    vi.spyOn(queue.admin, 'areAwaited').mockImplementationOnce(async () => {
      await queue.admin.retry(['one']);
      return [false];
    });
    expect(await moveJobs(queue, other, ['one'], ['dead'])).toEqual([false]);
    expect(await ids(queue, 'ready')).toEqual(['one']);
  });

  it('reaches every job of a state although others leave it meanwhile', async () => {
    await queue.enqueueAll(Array.from({ length: 510 }, () => ({ payload: 1 })));
    const removed = await queue.admin.eachIn('ready', async (some) => {
      await queue.lease({ max: 2 });
      return queue.admin[ONLY_IN](['ready']).remove(some);
    });
    expect([removed, await ids(queue, 'ready')]).toEqual([506, []]);
  });

  it('lists a queue that is paused before its first job', async () => {
    await queue.admin.pause();
    expect(await store.redis.smembers('helios:jobs:queues')).toEqual(['a']);
    await queue.enqueue({ payload: 1 });
    expect(await queue.lease()).toEqual([]);
  });

  it('lists a deleted queue again when it gets a schedule', async () => {
    await queue.slots.keep('first', { everyMs: 60_000 });
    await new JobQueue(store, 'a').delete();
    await queue.slots.keep('second', { everyMs: 60_000 });
    expect(await store.redis.smembers('helios:jobs:queues')).toEqual(['a']);
  });

  it('deletes a queue, which is listed again with its next job', async () => {
    const listed = (): Promise<unknown> => store.redis.smembers('helios:jobs:queues');
    await queue.enqueue({ payload: 'x'.repeat(5_000) });
    await queue.enqueue({ payload: 1, delayMs: 1_000 });
    await queue.admin.pause();
    expect(await queue.delete({ onlyEmpty: true })).toBe(false);
    expect(await listed()).toEqual(['a']);
    expect(await queue.delete()).toBe(true);
    expect(await listed()).toEqual([]);
    const keys = await store.redis.keys('helios:jobs:*');
    expect(keys.filter((key) => !key.includes(':step:'))).toEqual([]);
    await queue.enqueue({ payload: 1 });
    expect(await listed()).toEqual(['a']);
    expect(await queue.lease()).toHaveLength(1);
  });

  it('lists the workers of a queue', async () => {
    const presence = queue.presence('worker "1"');
    presence.took('job-1', 60_000);
    presence.took('job-2', 60_000);
    await expect
      .poll(() => queue.admin.workers())
      .toEqual([{ name: 'worker "1"', jobs: ['job-1', 'job-2'] }]);
    await store.setTime(START + 60_000);
    expect(await queue.admin.workers()).toEqual([]);
    presence.close();
    await expect.poll(() => store.redis.keys('*workers')).toEqual([]);
  });
});
