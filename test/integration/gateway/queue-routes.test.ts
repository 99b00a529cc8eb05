// The job and mail queue routes that the dashboard uses.

import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { JobQueue } from '../../../src/client/jobs/queue.js';
import { RedisJobStore } from '../../../src/client/jobs/store.js';
import { ROLE_ACL_RULES } from '../../../src/gateway/access/roles.js';
import { InternalClient } from '../../../src/gateway/internal-client.js';
import { NODE_LAGGING } from '../../../src/store/replica/errors.js';
import { startGateway, type TestGateway } from './test-gateway.js';

let gateway: TestGateway;
beforeAll(async () => {
  gateway = await startGateway();
});
afterAll(() => gateway.close());

const post = (path: string, body: object = {}) => gateway.call('POST', path, body);
const get = async (path: string) => (await gateway.call('GET', path)).body;

/** Adds jobs and dead-letters the first one. */
async function fill(queue: string, jobs: number): Promise<readonly string[]> {
  const ids: string[] = [];
  for (let at = 0; at < jobs; at++) {
    const job = { payload: { at }, max_retries: 1 };
    ids.push(String((await post(`/v1/queues/${queue}/enqueue`, job)).body.job_id));
  }
  const { body } = await post(`/v1/queues/${queue}/lease`);
  const [job] = body.jobs as readonly { id: string; lease_id: string }[];
  await post('/v1/nack', { job_id: job!.id, lease_id: job!.lease_id, reason: '<b>no</b>' });
  return ids;
}

describe('the job queue API', () => {
  it('ranks queues with dead jobs first, and searches by name', async () => {
    await post('/v1/queues/Tenant-1/enqueue', { payload: 1 });
    await fill('broken', 2);
    const list = await get('/v1/queues/?stats=true&limit=1');
    expect(list).toMatchObject({ total: 2, found: 2, failed: { queues: 1, jobs: 1 } });
    expect(list.is_restricted).toBe(false);
    expect(list.queues).toMatchObject([
      { name: 'broken', dlq: 1, ready: 1, oldest_at: expect.any(Number) },
    ]);
    const found = await get('/v1/queues/?stats=true&limit=9&find=ant-1');
    expect(found).toMatchObject({
      found: 1,
      queues: [{ name: 'Tenant-1', oldest_at: expect.any(Number) }],
    });
  });

  it('lists job summaries and bulk-updates jobs by ID or state', async () => {
    const [first, second] = await fill('some', 3);
    const dead = await get('/v1/queues/some/jobs?place=dead&brief=true');
    expect(dead.jobs).toMatchObject([
      { id: first, payload_start: '{"at":0}', reason: '<b>no</b>' },
    ]);
    const path = '/v1/queues/some';
    expect((await post(`${path}/run`, { job_ids: [first, second] })).body).toEqual({
      count: 1,
      unchanged: [second],
    });
    // Repeating the request changes nothing.
    expect((await post(`${path}/run`, { job_ids: [first] })).body.unchanged).toEqual([first]);
    expect((await post(`${path}/hold`, { place: 'ready' })).body).toEqual({ count: 3 });
    expect((await post(`${path}/move`, { place: 'held', to: 'next' })).body).toEqual({ count: 3 });
    expect(await get('/v1/queues/next/stats')).toMatchObject({ ready: 3 });
    expect((await post(`${path}/move`, { place: 'held', to: 'some' })).status).toBe(400);
    expect((await post(`${path}/delete`)).status).toBe(400);
    expect((await post('/v1/queues/next/delete', { place: 'ready' })).body).toEqual({ count: 3 });
  });

  it('leases at least one job with max_bytes, and keeps the round-robin order', async () => {
    const jobs = [...'aabb'].map((group, at) => ({ group, payload: at }));
    await post('/v1/queues/sized/enqueue_batch', { jobs });
    for (const payload of [0, 2, 1, 3]) {
      const { body } = await post('/v1/queues/sized/lease', { max_jobs: 2, max_bytes: 1 });
      expect(body.jobs).toMatchObject([{ payload }]);
    }
  });

  it('lists the workers that hold leases', async () => {
    await post('/v1/queues/busy/enqueue', { payload: 1 });
    const { body } = await post('/v1/queues/busy/lease');
    const [job] = body.jobs as readonly { id: string; lease_id: string }[];
    const workers = async () => (await get('/v1/queues/busy/workers')).workers;
    await expect.poll(workers).toEqual([{ name: 'default at 127.0.0.1', jobs: [job!.id] }]);
    await post('/v1/ack', { job_id: job!.id, lease_id: job!.lease_id });
  });

  it('passes the result of an HTTP worker to a library client', async () => {
    const queue = new JobQueue(new RedisJobStore(new InternalClient(gateway.server)), 'sums');
    const id = await queue.enqueue({ payload: [1, 2], keepResult: true });
    const { body } = await post('/v1/queues/sums/lease');
    const [job] = body.jobs as readonly { id: string; lease_id: string }[];
    await post('/v1/ack', { job_id: id, lease_id: job!.lease_id, result: { sum: 3 } });
    expect(await queue.result(id)).toEqual({ sum: 3 });
    queue.close();
  });

  it('reports the progress and result of a job', async () => {
    const { job_id: id } = (await post('/v1/queues/far/enqueue', { payload: 1, keep_result: true }))
      .body;
    const { body } = await post('/v1/queues/far/lease');
    const [job] = body.jobs as readonly { id: string; lease_id: string }[];
    const lease = { job_id: id, lease_id: job!.lease_id };
    const path = `/v1/queues/far/jobs/${id}/result`;
    expect(await get(path)).toEqual({ done: false });
    expect((await post('/v1/progress', { ...lease, progress: [1, 2] })).status).toBe(200);
    expect(await get(path)).toEqual({ done: false, progress: [1, 2] });
    const waiting = get(`${path}?wait_ms=20000`);
    await post('/v1/ack', { ...lease, result: 'there' });
    expect(await waiting).toEqual({ done: true, result: 'there' });
    expect((await post('/v1/progress', { ...lease, progress: 3 })).status).toBe(409);
    const [dead] = await fill('far', 1);
    expect((await gateway.call('GET', `/v1/queues/far/jobs/${dead}/result`)).status).toBe(409);
    expect((await gateway.call('GET', '/v1/queues/far/jobs/x/result')).status).toBe(404);
    const reader = gateway.user('reader', ...ROLE_ACL_RULES.readonly);
    expect((await gateway.call('GET', path, undefined, reader)).status).toBe(200);
  });

  it('creates, runs, lists and deletes schedules', async () => {
    const path = '/v1/queues/nightly/schedules';
    const put = (name: string, body: object) => gateway.call('PUT', `${path}/${name}`, body);
    const job = '{"payload": 12345678901234567890, "every_ms": 100, "priority": 7}';
    expect((await gateway.call('PUT', `${path}/often`, job)).status).toBe(200);
    expect(
      (
        await put('late', {
          payload: 1,
          cron: '0 3 * * *',
          time_zone: 'Asia/Tokyo',
          overlap: 'skip',
        })
      ).status,
    ).toBe(200);
    const wrong = await put('wrong', { payload: 1, cron: '0 3 * *' });
    expect(wrong).toMatchObject({ status: 400, body: { error: expect.stringMatching(/^cron/) } });
    expect((await put('two', { payload: 1, cron: '0 3 * * *', every_ms: 100 })).status).toBe(400);
    const reader = gateway.user('reader', ...ROLE_ACL_RULES.readonly);
    expect((await gateway.call('PUT', `${path}/often`, job, reader)).status).toBe(403);
    const text = async () => (await fetch(`${gateway.url}/v1/queues/nightly/jobs?limit=1`)).text();
    await expect.poll(text, { timeout: 20_000 }).toMatch(/often@.*"payload":12345678901234567890/);
    const { schedules } = await get(path);
    expect(schedules).toMatchObject([
      { name: 'late', overlap: 'skip', next_at: expect.any(Number) },
      { name: 'often', every_ms: 100, priority: 7 },
    ]);
    const [{ next_at: next }] = schedules as [{ next_at: number }];
    expect(new Date(next).toISOString()).toMatch(/T18:00:00\.000Z$/);
    expect((await gateway.call('DELETE', `${path}/often`)).status).toBe(200);
    expect((await gateway.call('DELETE', `${path}/none`)).status).toBe(404);
    expect((await get(path)).schedules).toHaveLength(1);
  });

  it('deletes queues and invalid queue names', async () => {
    const remove = (name: string, body = {}) =>
      gateway.call('DELETE', `/v1/queues/${encodeURIComponent(name)}`, body);
    await fill('old', 2);
    expect((await remove('old', { only_empty: 'true' })).status).toBe(409);
    expect((await remove('old')).status).toBe(200);
    expect((await remove('old')).body.error).toContain('there is no queue old');
    gateway.group.foreign('SADD', 'helios:jobs:queues', 'a/b "c" <d>');
    gateway.group.applyNext();
    const odd = '"a/b \\"c\\" <d>"';
    expect((await get('/v1/queues/')).queues).toContain(odd);
    expect((await remove(odd)).status).toBe(200);
    expect((await get('/v1/queues/')).queues).not.toContain(odd);
  });
});

describe('the mail queue API', () => {
  const add = async (id: string, to: string, more: object = {}): Promise<void> => {
    const facts = {
      envelope: { from: 'a@b.test', to: [to], eightBit: false, smtpUtf8: false },
      sizeBytes: 9,
      receivedAt: 1_000,
      node: 'mx1',
      clientIp: '',
      helo: '',
      user: '',
    };
    const body = Buffer.from('Subject: <i>x</i>\r\n\r\nbody').toString('base64');
    const queue = new JobQueue(store(), 'q', { prefix: 'helios:mail:' });
    await queue.enqueue({ id, payload: { facts, failures: [], body }, ...more });
  };
  const store = () => new RedisJobStore(new InternalClient(gateway.server));
  const path = '/v1/mail/queue';

  it('lists, shows, holds, releases and deletes messages', async () => {
    await add('m1', 'ann@example.net', { delayMs: 60_000 });
    await add('m2', 'bob@example.com');
    const list = await get(`${path}?limit=1`);
    expect(list).toMatchObject({
      total: 2,
      is_partial: false,
      messages: [{ from: 'a@b.test', receivedAt: 1_000 }],
      counts: { incoming: 1, active: 0, deferred: 1, hold: 0, failed: 0 },
    });
    expect(await get(`${path}?to=example.net`)).toMatchObject({
      messages: [{ id: 'm1', state: 'deferred', to: ['ann@example.net'] }],
    });
    expect((await get('/v1/mail/summary')).domains).toHaveLength(2);
    expect(await get(`${path}/m1`)).toMatchObject({ header: 'Subject: <i>x</i>' });
    const raw = await fetch(`${gateway.url}${path}/m1/body`);
    expect([raw.headers.get('content-type'), await raw.text()]).toEqual([
      'message/rfc822',
      'Subject: <i>x</i>\r\n\r\nbody',
    ]);
    expect((await post(`${path}/hold`, { ids: ['m1', 'gone'] })).body).toEqual({
      changed: 1,
      unchanged: ['gone'],
    });
    // The change invalidates cached listings.
    expect(await get(`${path}?state=hold`)).toMatchObject({ total: 1, messages: [{ id: 'm1' }] });
    expect((await post(`${path}/delete`)).status).toBe(400);
    expect((await post(`${path}/delete`, { to: 'example.com' })).body).toEqual({ changed: 1 });
    expect((await post(`${path}/release`, { all: true })).body).toEqual({ changed: 1 });
    expect((await gateway.call('GET', `${path}/m2`)).status).toBe(404);
  });

  it('requires ACL access to the keys of the queue', async () => {
    const reader = gateway.user('reader', ...ROLE_ACL_RULES.readonly);
    const stranger = gateway.user('stranger', ...ROLE_ACL_RULES.user, 'resetkeys', '~other:*');
    const status = async (headers: { authorization: string }, method: string, to: string) =>
      (await gateway.call(method, to, method === 'GET' ? undefined : { all: true }, headers))
        .status;
    expect(await status(reader, 'GET', path)).toBe(200);
    expect(await status(reader, 'POST', `${path}/hold`)).toBe(403);
    expect(await status(stranger, 'GET', path)).toBe(403);
    expect(await status(stranger, 'POST', `${path}/hold`)).toBe(403);
  });

  it('reads part of the queue with scan, and continues from a cursor', async () => {
    const ids = Array.from({ length: 1200 }, (_, at) => `bulk${at}`);
    await Promise.all(ids.map((id) => add(id, 'ann@bulk.test')));
    onTestFinished(async () => void (await post(`${path}/delete`, { to: 'bulk.test' })));
    const found: string[] = [];
    for (let cursor: unknown = '0'; cursor !== undefined;) {
      const query = `to=bulk.test&scan=100&cursor=${cursor}`;
      const page = await get(`${path}?${query}&limit=2000`);
      expect(page.is_partial).toBe(true);
      expect(page.total).toBeLessThan(ids.length);
      const summary = await get(`/v1/mail/summary?${query}`);
      expect(summary.next).toBe(page.next);
      expect(summary.domains).toMatchObject(page.total === 0 ? [] : [{ total: page.total }]);
      found.push(...(page.messages as { id: string }[]).map(({ id }) => id));
      cursor = page.next;
    }
    expect(found.sort()).toEqual(ids.sort());
    expect(await get(`${path}?state=hold&scan=100`)).toMatchObject({ is_partial: true });
    expect(await get(`${path}?to=bulk.test`)).toMatchObject({ total: 1200, is_partial: false });
    expect((await gateway.call('GET', `${path}?to=a&cursor=x`)).status).toBe(400);
  });
});

it('removes advice about Redis commands from HTTP errors', async () => {
  gateway.group.refused = NODE_LAGGING;
  const { status, body } = await post('/v1/queues/x/enqueue', { payload: 1 });
  gateway.group.refused = null;
  expect(status).toBe(503);
  expect(body.error).toMatch(/Connect to another node$/);
});
