// A program that has closed its store exits by itself. Each row of USES runs in a child process
// with the built libraries: alone, and with all other rows while the store is frozen or down.

import { type ChildProcess, spawn } from 'node:child_process';
import { rmSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  BUILD_UNDER_TEST,
  type Daemon,
  END_WITH_PARENT,
  startAlone,
} from '../../harness/daemon.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';

/** Each defines `store` and `close()`. The application's own clients also define `client`. */
const STORES = {
  connectStore: `
    const store = await connectStore(url, { connectTimeoutMs: 60_000 });
    const close = () => store.close();`,
  ioredis: `
    const client = new Redis(port, '127.0.0.1').on('error', () => {});
    const store = new RedisJobStore(client);
    const close = () => client.disconnect();`,
  'ioredis with quit()': `
    const client = new Redis(port, '127.0.0.1').on('error', () => {});
    const store = new RedisJobStore(client);
    const close = () => client.quit();`,
  'ioredis Cluster': `
    const client = new Redis.Cluster([{ host: '127.0.0.1', port }], { slotsRefreshTimeout: 5_000 });
    const store = new RedisJobStore(client.on('error', () => {}));
    const close = () => client.disconnect();`,
  SharedMail: `
    const mail = await newMail(0);
    await mail.start(mail.createServer());
    const { store } = mail;
    const close = () => mail.stop();`,
};

/**
 * Each row gets a unique `name`, and a `queue` of that name. It awaits `stopping()`, which resolves
 * on SIGTERM, and then `closed()`, which closes the store.
 */
const USES: Readonly<Record<string, string>> = {
  'a stopped worker': `
    const worker = new JobWorker(queue, () => {}, quiet);
    await blocked(queue);
    await stopping();
    await worker.stop();
    await closed();`,
  'a worker that is stopped too late': `
    const worker = new JobWorker(queue, () => {}, quiet);
    await blocked(queue);
    await stopping();
    await closed();
    await worker.stop();`,
  'a lease() that waits': `
    const leased = queue.lease({ waitMs: HOUR_MS }).catch(() => []);
    await blocked(queue);
    await stopping();
    await closed();
    assert.deepEqual(await leased, []);`,
  'a result that has arrived, and one that has not': `
    const worker = new JobWorker(queue, () => 42, quiet);
    const add = (delayMs) => queue.enqueue({ payload: 1, keepResult: true, delayMs });
    const late = queue.result(await add(HOUR_MS), { waitMs: HOUR_MS }).catch(({ code }) => code);
    assert.equal(await queue.result(await add(0)), 42);
    await worker.stop();
    await stopping();
    await closed();
    assert.equal(await late, 'E_JOB_LATE');`,
  'an event listener and an iterator': `
    const added = new Promise((resolve) => queue.events.on('added', resolve));
    const iterated = (async () => { for await (const _ of queue.events); })();
    await queue.events.ready();
    await queue.enqueue({ payload: 1 });
    await added;
    await stopping();
    await closed();
    await iterated;`,
  'a schedule': `
    new JobSchedule(queue, 'often', { everyMs: 500, ...quiet }, { payload: 1 });
    new JobSchedule(queue, 'yearly', { cron: '0 0 1 1 *', ...quiet }, { payload: 1 });
    assert.equal((await queue.lease({ waitMs: HOUR_MS })).length, 1);
    await stopping();
    await closed();`,
  'a member with a leader task and a watch': `
    const cluster = new Cluster(store, 'one', { prefix: name });
    const leads = new Promise((resolve) => cluster.lead((_, signal) => {
      const timer = setInterval(() => {}, HOUR_MS);
      signal.addEventListener('abort', () => clearInterval(timer));
      resolve();
    }));
    await cluster.join();
    await leads;
    await new Promise((resolve) => cluster.shared.watch('key', resolve));
    await stopping();
    await closed();`,
  'a rate limiter with a call, a refund and a reset under way': `
    const limiter = new RateLimiter(store, name, { max: 5, perMs: HOUR_MS, onWarning() {} });
    const first = await limiter.take('ann');
    await stopping();
    const calls = Promise.all([limiter.take('ann'), first.refund(), limiter.reset('bob')]);
    await closed();
    assert.equal((await calls)[0].allowed, true);
    assert.equal((await limiter.take('ann')).decidedBy, 'node');`,
  'a lock, and callers that wait for it': `
    const { locks } = new Cluster(store, 'one', { prefix: name });
    assert.ok(await locks.acquire('key', HOUR_MS));
    const waits = Promise.allSettled([1, 2].map(() => locks.hold('key', () => {})));
    await stopping();
    await closed();
    assert.deepEqual((await waits).map(({ status }) => status), ['rejected', 'rejected']);`,
};

/** Programs that go on after a stop or a disconnect, with the store that each needs. */
const CONTINUATIONS: Readonly<Record<string, readonly [keyof typeof STORES, string]>> = {
  'a listener and a new worker continue after a stop, on the same connections': [
    'ioredis',
    `let opened = 0;
    const duplicate = client.duplicate.bind(client);
    client.duplicate = () => (opened++, duplicate());
    queue.events.on('added', () => {});
    await queue.events.ready();
    for (let round = 0; round < 3; round++) {
      const worker = new JobWorker(queue, () => {});
      await blocked(queue);
      await Promise.all([once(queue.events, 'completed'), queue.enqueue({ payload: 1 })]);
      await worker.stop();
    }
    assert.equal(opened, 2);
    await stopping();
    await closed();`,
  ],
  'workers, results and iterators continue when the client connects again': [
    'ioredis',
    `new JobWorker(queue, () => 42, quiet);
    const id = await queue.enqueue({ payload: 1, keepResult: true, delayMs: HOUR_MS });
    const result = queue.result(id, { waitMs: HOUR_MS });
    const event = queue.events.read().next();
    await queue.events.ready();
    await blocked(queue);
    client.disconnect();
    await once(client, 'end');
    await sleep(300);
    await client.connect();
    await queue.change(id, { delayMs: 0 });
    assert.equal(await result, 42);
    assert.equal((await event).done, false);
    await stopping();
    await closed();`,
  ],
  'a worker on the store of a mail node continues after a failed start, or exits': [
    'connectStore',
    `const taken = createServer().listen(0, '127.0.0.1');
    await once(taken, 'listening');
    const mails = [await newMail(taken.address().port), await newMail(taken.address().port)];
    const queues = mails.map((mail, at) => new JobQueue(mail.store, name + at));
    for (const [at, mail] of mails.entries()) {
      new JobWorker(queues[at], () => 42, quiet);
      await assert.rejects(mail.start(mail.createServer()), { code: 'E_LISTEN' });
    }
    await once(taken.close(), 'close');
    await mails[0].start(mails[0].createServer());
    const id = await queues[0].enqueue({ payload: 1, keepResult: true });
    assert.equal(await queues[0].result(id), 42);
    await stopping();
    await mails[0].stop();
    await closed();`,
  ],
};

const PRELUDE = `
  import assert from 'node:assert/strict';
  import { once } from 'node:events';
  import { createServer } from 'node:net';
  import { setTimeout as sleep } from 'node:timers/promises';
  import { Cluster, RateLimiter } from 'helios-atlas/cluster';
  import { JobQueue, JobSchedule, JobWorker, RedisJobStore } from 'helios-atlas/jobs';
  import { connectStore } from 'helios-atlas/store';
  import Redis from 'ioredis';
  const HOUR_MS = 3_600_000;
  const quiet = { onError() {} };
  const url = 'valkey://127.0.0.1:' + port;
  const newMail = async (smtpPort) => new (await import('helios-atlas/smtp')).SharedMail({
    node_id: 'mail-' + process.pid,
    store: { url, cluster: true },
    smtp: { host: '127.0.0.1', port: smtpPort },
    queue: { concurrency: 0 },
    log: { level: 'silent' },
  });
  // Resolves once a blocking command has taken a wake-up from the queue.
  async function blocked(queue) {
    const key = 'helios:jobs:{' + queue.name + '}:wake';
    await store.command('zadd', key, 0, 1);
    while ((await store.command('exists', key)) === 1) await sleep(20);
  }
  // The function that this returns resolves once all rows have called it, and then() has run.
  function barrier(count, then) {
    let open;
    const opened = new Promise((resolve) => (open = resolve)).then(then);
    return () => (--count === 0 && open(), opened);
  }`;

/** Far above the libraries' time limits, and far below the waits in the rows. */
const EXIT_MS_MAX = 45_000;

const directory = temporaryDirectory();
const children: ChildProcess[] = [];
let daemon: Daemon;

beforeAll(async () => {
  daemon = await startAlone(directory, ['-cluster-enabled=yes']);
});

afterAll(async () => {
  for (const child of children) child.kill('SIGKILL');
  await daemon.kill();
  rmSync(directory, { recursive: true });
});

function sourceOf(store: keyof typeof STORES, rows: readonly string[]): string {
  return `
    const port = ${daemon.port};
    ${PRELUDE}
    ${STORES[store]}
    const stopping = barrier(${rows.length}, async () => {
      const signalled = once(process, 'SIGTERM');
      console.log('running');
      await signalled;
      // Lets the libraries run into an outage.
      await sleep(500);
    });
    const closed = barrier(${rows.length}, close);
    const rows = [${rows.map((row) => `async (name, queue) => {${row}}`).join(', ')}];
    await Promise.all(rows.map((row, at) => {
      const name = 'program-${children.length}-' + at;
      return row(name, new JobQueue(store, name));
    }));
    console.log('finished');`;
}

/** Resolves when the program runs, with a function that stops it and expects it to exit. */
async function start(
  store: keyof typeof STORES,
  rows: readonly string[],
): Promise<() => Promise<void>> {
  const args = [END_WITH_PARENT, '--input-type=module', '-e', sourceOf(store, rows)];
  const child = spawn(process.execPath, args, { cwd: BUILD_UNDER_TEST });
  children.push(child);
  let output = '';
  let hasExited = false;
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
  child.on('close', () => (hasExited = true));
  await eventually('the program runs', () => hasExited || output.includes('running\n'));
  return async () => {
    child.kill('SIGTERM');
    await eventually('the program exits', () => hasExited, EXIT_MS_MAX).catch(() => {});
    expect({ code: child.exitCode, output }).toEqual({ code: 0, output: 'running\nfinished\n' });
  };
}

describe.concurrent('while the store is up', () => {
  for (const store of ['connectStore', 'ioredis'] as const) {
    it.each(Object.entries(USES))(`a program with ${store} and %s exits`, async (_, row) => {
      await (await start(store, [row]))();
    });
  }

  it.each(['ioredis with quit()', 'ioredis Cluster', 'SharedMail'] as const)(
    'a program with %s and all libraries exits',
    async (store) => {
      await (await start(store, Object.values(USES)))();
    },
  );

  it.each(Object.entries(CONTINUATIONS))('%s', async (_, [store, row]) => {
    await (await start(store, [row]))();
  });
});

describe.each(['frozen', 'down'])('while the store is %s', (fault) => {
  const stores = ['connectStore', 'ioredis', 'ioredis Cluster', 'SharedMail'] as const;
  let stops: (() => Promise<void>)[];

  beforeAll(async () => {
    stops = await Promise.all(stores.map((store) => start(store, Object.values(USES))));
    if (fault === 'down') await daemon.kill();
    else daemon.pause();
  });

  afterAll(() => {
    if (fault === 'frozen') daemon.resume();
  });

  it.concurrent.each(stores)('a program with %s and all libraries exits', async (store) => {
    await stops[stores.indexOf(store)]!();
  });
});
