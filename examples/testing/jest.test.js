// With Jest's default configuration. The tests of this file share one cluster.

const { JobQueue, JobWorker } = require('helios-atlas/jobs');
const { MemoryJobStore } = require('helios-atlas/jobs/testing');
const { connectStore } = require('helios-atlas/store');
const { startHelios } = require('helios-atlas/testing');
const { createApp } = require('./app.js');

jest.setTimeout(60_000);

let helios;
beforeAll(async () => {
  helios = await startHelios({ nodes: 3, mail: true });
});
afterEach(() => helios.reset());
afterAll(() => helios.stop());

test('welcomes new users before and after a failover', async () => {
  const app = createApp({ redisUrl: helios.url, smtpUrl: helios.smtpUrl });
  try {
    await app.signUp('bob@example.net');
    await helios.mailbox.next({ to: 'bob@example.net' });
    await helios.killLeader();
    await app.signUp('ann@example.net');
    const { subject, text } = await helios.mailbox.next({ to: 'ann@example.net' });
    expect(subject).toBe('Welcome');
    expect(text).toContain('Hello ann@example.net');
  } finally {
    await app.close();
  }
});

test.each([
  ['the cluster', () => connectStore(helios.url)],
  ['an in-memory store', () => new MemoryJobStore()],
])('runs a job of the jobs library on %s', async (_name, openStore) => {
  const store = await openStore();
  const queue = new JobQueue(store, 'doubling');
  const worker = new JobWorker(queue, ({ payload }) => payload * 2);
  try {
    expect(await queue.result(await queue.enqueue({ payload: 21, keepResult: true }))).toBe(42);
  } finally {
    await worker.stop();
    queue.close();
    store.close?.();
  }
});
