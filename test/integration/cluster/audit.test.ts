// What the audit log records. Most operations go to a member that has no HTTP API of its own.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { JobQueue, RedisJobStore } from '../../../src/client/jobs/jobs.js';
import type { AuditAction } from '../../../src/gateway/audit.js';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { http } from '../../harness/http-api.js';
import { freePort } from '../../harness/ports.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';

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
