// Beside many job queues, the dashboard's statistics and the schedules read only what has changed.

import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { JobQueue } from '../../../src/client/jobs/queue.js';
import { serverSidePlan } from '../../../src/client/jobs/schedule.js';
import { RedisJobStore, type StoreCommands } from '../../../src/client/jobs/store.js';
import { InternalClient } from '../../../src/gateway/internal-client.js';
import { JobCensus } from '../../../src/gateway/job-census.js';
import { LocalReads } from '../../../src/gateway/local-reads.js';
import { type QueueSource, WATCHED_ITEMS_MIN } from '../../../src/gateway/queue-watch.js';
import { ScheduledJobs } from '../../../src/gateway/scheduled-jobs.js';
import { silentLogger } from '../../../src/observe/logger.js';
import { readLuaBinary } from '../../../src/platform/lua-binary.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import { LuaInterpreter } from '../../../src/store/lua/lua-vm.js';
import { TestClock } from '../../../src/testing/test-clock.js';
import { eventually } from '../../harness/waiting.js';
import { makeServer } from '../store/server/test-server.js';

const LIST = 'helios:jobs:queues';
const NAMES = Array.from({ length: WATCHED_ITEMS_MIN + 5 }, (_, n) => `q${n}`);

let node: ReturnType<typeof makeServer>;
let store: RedisJobStore;
let clock: TestClock;
let source: QueueSource;
/** The queues and lists that were read. */
let read: Set<string>;
let failsOn: string | null;

beforeEach(() => {
  node = makeServer([], systemClock, LuaInterpreter.of(readLuaBinary()));
  store = new RedisJobStore(new InternalClient(node.server));
  clock = new TestClock(Date.now());
  read = new Set();
  failsOn = null;
  const local = new LocalReads(node.server);
  const reads: StoreCommands = {
    async command(name, ...args) {
      const subject = /\{(.*)\}/.exec(String(args[0]))?.[1] ?? args[0];
      if (subject === failsOn) throw new Error('unreadable');
      if (subject !== undefined) read.add(String(subject));
      return local.command(name, ...args);
    },
  };
  source = { prefix: 'helios:jobs:', reads: () => reads, keyspace: () => node.group.keyspace };
  return () => node.server.close();
});

function open(name: string): JobQueue {
  const queue = new JobQueue(store, name);
  onTestFinished(() => queue.close());
  return queue;
}

async function readBy(work: () => Promise<unknown>): Promise<string[]> {
  read.clear();
  await work();
  return [...read].sort();
}

describe('the statistics of all queues', () => {
  let census: JobCensus;
  const refresh = (): Promise<string[]> => readBy(() => census.refresh(node.group.now()));
  const statsOf = (name: string) => census.byName.find((queue) => queue.name === name)?.stats;

  beforeEach(async () => {
    await store.command('sadd', LIST, ...NAMES);
    census = new JobCensus(source, clock);
    await refresh();
    await refresh();
    return () => census.close();
  });

  it('read only the queues that were written, added or deleted', async () => {
    expect(await refresh()).toEqual([]);
    await open('q7').enqueueAll(Array.from({ length: 10 }, () => ({ payload: 1 })));
    expect(await refresh()).toEqual(['q7']);
    expect(census.byUrgency[0]).toMatchObject({ name: 'q7', stats: { ready: 10 } });
    await open('new').enqueue({ payload: 1 });
    await open('q7').delete();
    expect(await refresh()).toEqual([LIST, 'new']);
    const names = ['new', ...NAMES.filter((name) => name !== 'q7')].sort();
    expect(census.byName.map(({ name }) => name)).toEqual(names);
    expect(census.byUrgency.map(({ name }) => name)).toEqual(names);
  });

  it('follow delays and leases that end without a write', async () => {
    await open('q1').enqueue({ payload: 1, delayMs: 3_600_000 });
    await open('q2').enqueue({ payload: 1 });
    await open('q2').lease({ max: 1 });
    await refresh();
    expect(await refresh()).toEqual(['q2']);
    expect([statsOf('q1')?.ready, statsOf('q2')?.ready]).toEqual([0, 0]);
    vi.spyOn(node.group, 'now').mockReturnValue(node.group.now() + 3_601_000);
    expect(await refresh()).toEqual(['q1', 'q2']);
    expect([statsOf('q1')?.ready, statsOf('q2')?.ready]).toEqual([1, 1]);
    expect(await refresh()).toEqual([]);
  });

  it('follow a snapshot that replaces the keys', async () => {
    const { keyspace } = node.group;
    keyspace.adopt(keyspace.createStaging());
    await refresh();
    expect(census.byName).toEqual([]);
  });

  it('lose no change when a refresh fails', async () => {
    for (const name of ['q1', 'q2']) await open(name).enqueue({ payload: 1 });
    failsOn = 'q1';
    await expect(refresh()).rejects.toThrow('unreadable');
    failsOn = null;
    await refresh();
    expect([statsOf('q1')?.ready, statsOf('q2')?.ready]).toEqual([1, 1]);
  });

  it('stop watching writes while nobody asks, and then read everything', async () => {
    const removals = vi.spyOn(node.group.keyspace, 'removeListener');
    await clock.advance(600_000);
    expect(removals).toHaveBeenCalledOnce();
    await open('q1').enqueue({ payload: 1 });
    await refresh();
    expect(statsOf('q1')?.ready).toBe(1);
  });

  it('do not watch writes for a few queues', async () => {
    await store.command('srem', LIST, ...NAMES.slice(2));
    await refresh();
    expect(await refresh()).toEqual([LIST, 'q0', 'q1']);
  });
});

it('a node with many schedules reads only those of a queue whose settings have changed', async () => {
  const job = { payloadText: '1', headers: {}, priority: 5, group: '', attempts: 1 };
  const save = (queue: string, name: string): Promise<void> =>
    open(queue).slots.keep(
      name,
      serverSidePlan(name, { cron: '0 3 29 2 *' }, { ...job, keepResult: false }),
    );
  await Promise.all(NAMES.map((name, n) => save(`q${n % 3}`, name)));
  // The first job of a queue also writes its settings.
  await open('q0').enqueue({ payload: 1 });
  const running = new Map<string, JobQueue>();
  const scheduled = new ScheduledJobs({
    source,
    open: (name) => running.set(name, open(name)).get(name)!,
    clock,
    logger: silentLogger,
  });
  onTestFinished(() => scheduled.close());
  const poll = (): Promise<string[]> => readBy(() => clock.advance(1000));
  await eventually('all queues are open', () => poll().then(() => running.size === 3));
  await eventually('a poll reads nothing', async () => (await poll()).length === 0);
  await open('q0').enqueue({ payload: 1 });
  await save('q1', 'new');
  expect(await poll()).toEqual(['q1']);
  await store.command('srem', 'helios:jobs:schedules', 'q2');
  await eventually('the schedules stop', () =>
    poll().then(() => running.get('q2')!.closing.aborted),
  );
  expect(running.get('q0')!.closing.aborted).toBe(false);
});
