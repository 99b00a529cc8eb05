// What the audit log records. Most operations go to a member that has no HTTP API of its own.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { JobQueue, RedisJobStore } from '../../../src/client/jobs/jobs.js';
import type { AuditAction } from '../../../src/gateway/api-types.js';
import { queueIdOf, sendOne } from '../../e2e/smtp/client.js';
import { startNode, testYaml } from '../../e2e/smtp/node.js';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { http } from '../../harness/http-api.js';
import { freePort } from '../../harness/ports.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { at } from '../cli/run-cli.js';

const directory = temporaryDirectory();
const secretFile = join(directory, 'secret');
let cluster: Cluster;
let withHttp: Daemon;
let plain: Daemon;
let redis: Redis;
let seen = 0;

beforeAll(async () => {
  writeFileSync(secretFile, 'the first cluster secret');
  const listen = [`127.0.0.1:${await freePort()}`, 'off'];
  const peers = [1, 2];
  cluster = await Cluster.prepare([peers, peers], (node) => [
    `-gateway-listen=${listen[node]}`,
    `-cluster-secret-file=${secretFile}`,
  ]);
  await cluster.startAll();
  await cluster.ready();
  [withHttp, plain] = cluster.daemons as [Daemon, Daemon];
  redis = new Redis(plain.port, '127.0.0.1');
  await redis.acl('SETUSER', 'ann', 'on', '>pw', '~*', '&*', '+@all');
  await redis.auth('ann', 'pw');
  await newEntries(1);
});
afterAll(async () => {
  redis.disconnect();
  await cluster.stop(/Configuration reload failed/);
  rmSync(directory, { recursive: true });
});

/** Waits for at least `count` entries since the last call. Returns them all, oldest first. */
function newEntries(count: number): Promise<string[]> {
  return eventually('the actions are recorded', async () => {
    const { body } = await http(withHttp, 'GET', '/admin/audit');
    const added = (body as { actions: AuditAction[] }).actions.reverse().slice(seen);
    if (added.length < count) return null;
    seen += added.length;
    return added.map(({ user, action, result }) => `${user}: ${action}: ${result}`);
  });
}

it('records FLUSHALL, FLUSHDB and SWAPDB, also in transactions and scripts', async () => {
  await redis.watch('k');
  await redis.set('k', 'v');
  expect(await redis.multi().flushall().exec()).toBeNull();
  await redis.flushall('ASYNC');
  await expect(redis.call('flushdb', 'now')).rejects.toThrow('syntax');
  await redis.swapdb(1, 2);
  await redis.multi().ping().incr('n').select(3).flushdb().select(0).exec();
  await redis.eval("redis.call('select', 4) redis.call('flushdb')", 0);
  expect(await newEntries(5)).toEqual([
    'ann: flushall ASYNC: OK',
    'ann: flushdb now: ERR syntax error',
    'ann: swapdb 1 2: OK',
    'ann: flushdb (database 3): OK',
    'ann: flushdb (in a script) (database 4): OK',
  ]);
});

it('records who pauses, resumes or deletes a queue, with the library or over HTTP', async () => {
  const queue = new JobQueue(new RedisJobStore(redis), 'emails');
  const entriesBy = (user: string): string[] =>
    ['pause', 'resume', 'delete'].map((verb) => `${user}: ${verb} queue emails: OK`);
  await queue.enqueue({ payload: 1 });
  expect(await queue.delete({ onlyEmpty: true })).toBe(false);
  await queue.admin.pause();
  await queue.admin.resume();
  await queue.delete();
  queue.close();
  expect(await newEntries(3)).toEqual(entriesBy('ann'));

  await http(withHttp, 'POST', '/v1/queues/emails/enqueue', { payload: 1 });
  await http(withHttp, 'POST', '/v1/queues/emails/pause');
  await http(withHttp, 'POST', '/v1/queues/emails/resume');
  await http(withHttp, 'DELETE', '/v1/queues/emails');
  expect(await newEntries(3)).toEqual(entriesBy('default'));
});

it('records changes to jobs in the same words for helios-cli and HTTP', async () => {
  await at(plain, 'jobs', 'add', 'reports', '"private"');
  await at(plain, 'jobs', 'hold', 'reports', '--state', 'ready');
  await at(plain, 'jobs', 'stats', 'reports');
  await at(plain, '--user', 'ann', '-a', 'pw', 'jobs', 'purge', 'reports');
  await at(plain, 'jobs', 'schedule', 'reports', 'yearly', '"private"', '--cron', '0 0 29 2 *');
  await at(plain, 'jobs', 'replay', 'reports', 'absent');
  expect(await newEntries(4)).toEqual([
    'default: hold jobs reports state=ready: 1 changed',
    'ann: purge jobs reports: 0 changed',
    'default: set schedule reports yearly: OK',
    expect.stringContaining('replay jobs reports absent: not in the dead-letter queue'),
  ]);
  await http(withHttp, 'POST', '/v1/queues/reports/delete', { place: 'held' });
  await http(withHttp, 'POST', '/v1/queues/reports/dlq/purge', {});
  await http(withHttp, 'DELETE', '/v1/queues/reports/schedules/yearly');
  expect(await newEntries(3)).toEqual([
    'default: delete jobs reports state=held: 1 changed',
    'default: purge jobs reports older_than_ms=0: 0 changed',
    'default: delete schedule reports yearly: OK',
  ]);
});

it('records deleted mail, limit overrides and maintenance mode', async () => {
  const node = await startNode({
    id: 'mail-1',
    storeUrl: `valkey://ann:pw@127.0.0.1:${plain.port}`,
    nextHopPort: await freePort(),
    yaml: testYaml({
      limits: '[{ name: hourly, of: recipients, by: sender-domain, max: 9, per: 1h }]',
      metrics: '{ token: a-long-metrics-token }',
    }),
  });
  onTestFinished(() => node.stop());
  const callNode = (method: string, path: string): Promise<unknown> =>
    fetch(`http://127.0.0.1:${node.httpPort}${path}`, {
      method,
      headers: { authorization: `Basic ${btoa(':a-long-metrics-token')}` },
    });
  const id = queueIdOf(await sendOne(node.smtpPort, { to: ['a@example.net'] }));
  for (const to of ['b@example.net', 'c@example.net']) await sendOne(node.smtpPort, { to: [to] });
  await eventually('the node is listed', async () => /mail-1/.test((await at(plain, 'smtp')).out));
  await at(plain, 'smtp', 'set-limit', 'hourly', 'b.test', '5');
  await at(plain, 'smtp', 'unset-limit', 'hourly', 'b.test');
  await at(plain, 'smtp', 'leave', 'mail-1');
  await at(plain, 'queue', 'delete', '--to', 'b@example.net');
  await callNode('DELETE', `/queue/messages/${id}`);
  await callNode('POST', '/maintenance/exit');
  expect((await newEntries(6)).map((entry) => entry.replace(/:\d+\)/, ')'))).toEqual([
    'default: set limit override hourly b.test 5: OK',
    'default: delete limit override hourly b.test: OK',
    'default: maintenance enter mail-1: OK',
    'default: delete mail to=b@example.net: 1 changed',
    `ann: delete mail ${id} (on mail-1, for 127.0.0.1): 1 changed`,
    'ann: maintenance exit (on mail-1, for 127.0.0.1): OK',
  ]);
  await http(withHttp, 'POST', '/v1/mail/queue/delete', { all: true });
  expect(await newEntries(1)).toEqual([
    'default: delete mail namespace=helios:mail: all: 1 changed',
  ]);
});

it('records an announced action whose client disconnects, and marks it as reported', async () => {
  const client = new Redis(plain.port, '127.0.0.1');
  await client.call('AUDIT.NOTE', 'delete mail all');
  client.disconnect();
  expect(await newEntries(1)).toEqual([
    'default: delete mail all: interrupted; the outcome is unknown',
  ]);
  expect((await http(withHttp, 'GET', '/admin/audit?count=1')).body).toMatchObject({
    actions: [{ from: expect.stringMatching(/^127\S+ \(reported\)$/) }],
  });
});

it('records a secret rotation by SIGHUP without the secret, and a failed reload', async () => {
  writeFileSync(secretFile, 'the second cluster secret');
  process.kill(plain.pid, 'SIGHUP');
  expect(await newEntries(1)).toEqual([
    expect.stringMatching(/^\(signal\): reload of the configuration: changed: \S*secret$/),
  ]);
  rmSync(secretFile);
  process.kill(plain.pid, 'SIGHUP');
  expect(await newEntries(1)).toEqual([expect.stringContaining('cannot read')]);
});
