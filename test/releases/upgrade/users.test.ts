// Users that a released version created keep their rights: every command line and HTTP request that
// succeeded with the release also succeeds after an upgrade. Each fixture has a node with the
// users, a key, a job and a queued message, and lists what its release allowed.

import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { FREE_HTTP_PORT, http } from '../../harness/http-api.js';
import { startMail } from '../../harness/mail-program.js';
import { freePort } from '../../harness/ports.js';
import { REPOSITORY } from '../../harness/repository.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { cli } from '../../integration/cli/run-cli.js';
import { unpackFixture } from './fixtures.js';

const PASSWORD = 'a-long-password';
/**
 * Two roles of the HTTP API, two examples of the released manuals, and `keys`, a reader who may run
 * neither TIME nor INFO.
 */
const USERS = ['readonly', 'user', 'smtp', 'dashboard', 'keys'];
const COMMANDS = [
  'listpeers',
  'get a',
  'ttl a',
  'set a b',
  'smtp list',
  'smtp return mx',
  'queue list',
  'queue summary',
  'queue show MESSAGE',
  'queue cat MESSAGE',
  'queue flush',
  'jobs list',
  'jobs stats work',
  'jobs show work',
  'jobs dead work',
  'jobs pause work',
  'jobs resume work',
];
const REQUESTS = [
  'GET /admin/cluster/peers',
  'GET /admin/cluster/status',
  'GET /api/v1/kv/a',
  'GET /v1/cluster/info',
  'GET /v1/cluster/members',
  'GET /v1/cluster/sharding',
  'GET /v1/limits',
  'GET /v1/mail/nodes',
  'GET /v1/overview',
  'GET /v1/queues/',
  'GET /v1/queues/work/dlq',
  'GET /v1/queues/work/jobs',
  'GET /v1/queues/work/rate_limit',
  'GET /v1/queues/work/stats',
  'POST /v1/queues/work/resume',
  'POST /v1/queues/work/dlq/replay',
];

/** Tries everything as every user. Maps each attempt to `ok` or to its error. */
async function tryAllOperations(node: Daemon, message: string): Promise<Map<string, string>> {
  const found = new Map<string, string>();
  for (const username of USERS) {
    const login = ['--port', String(node.port), '--user', username, '-a', PASSWORD];
    for (const command of COMMANDS) {
      const args = command.replace('MESSAGE', message).split(' ');
      const { code, error } = await cli([...login, ...args]);
      found.set(`${username}: ${command}`, code === 0 ? 'ok' : error);
    }
    const session = await http(node, 'POST', '/api/v1/auth/login', {
      username,
      password: PASSWORD,
    });
    expect(session.body).toHaveProperty('token');
    const { token } = session.body as { token: string };
    for (const request of REQUESTS) {
      const [method, path] = request.split(' ') as [string, string];
      const { status, body } = await http(node, method, path, undefined, token);
      found.set(`${username}: ${request}`, status === 200 ? 'ok' : JSON.stringify(body));
    }
  }
  return found;
}

it.each(['0.2.0', '0.3.0'])('users created by %s keep their permissions', async (release) => {
  const directory = temporaryDirectory();
  const fixture = unpackFixture(release, 'users', directory);
  const { message, allowed }: { message: string; allowed: string[] } = JSON.parse(
    readFileSync(join(fixture, 'expected.json'), 'utf8'),
  );
  const node = await startAlone(join(fixture, 'data'), [FREE_HTTP_PORT]);
  const mail = await startMail(join(REPOSITORY, 'bin/helios-smtp'), [
    '--node-id=mx',
    `--valkey-url=valkey://127.0.0.1:${node.port}`,
    '--next-hop-host=127.0.0.1',
    `--next-hop-port=${await freePort()}`,
    '--next-hop-dns=127.0.0.1:9',
    '--queue-concurrency=0',
  ]);
  onTestFinished(async () => {
    await mail.end();
    await node.kill();
    rmSync(directory, { recursive: true });
  });
  await eventually('the mail node has registered', async () => {
    return (await cli(['--port', String(node.port), 'smtp', 'return', 'mx'])).code === 0;
  });
  const results = await tryAllOperations(node, message);
  expect(allowed).toContain('readonly: queue list');
  const lost = allowed.filter((name) => results.get(name) !== 'ok');
  expect(lost.map((name) => [name, results.get(name)])).toEqual([]);
  expect(results.get('readonly: set a b')).toContain('NOPERM');
});
