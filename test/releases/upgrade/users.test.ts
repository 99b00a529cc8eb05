// Users that a released version created keep their rights: every command line and HTTP request that
// succeeds before an upgrade also succeeds after it.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { queueIdOf, sendOne } from '../../e2e/smtp/client.js';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { FREE_HTTP_PORT, http } from '../../harness/http-api.js';
import { startMail } from '../../harness/mail-program.js';
import { freePort } from '../../harness/ports.js';
import { hasRelease, releaseDirectory, versionOptions } from '../../harness/releases.js';
import { ask } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { cli } from '../../integration/cli/run-cli.js';

const PASSWORD = 'a-long-password';
const ROLES = ['readonly', 'user'];
/** The examples of the released manuals, and a reader who may run neither TIME nor INFO. */
const RULES = {
  smtp: '~helios:mail:* ~elemta:ratelimit:* +@all -@admin -@dangerous +info',
  dashboard: '+ping +info +raft.status +raft.listpeers',
  keys: '%R~* +@read',
};
const COMMANDS = [
  'listpeers',
  'listnodes',
  'clusterstats',
  'nodeforkey a',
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

type Cli = (args: readonly string[]) => Promise<{ readonly code: number; readonly error: string }>;

async function cliOf(checkout: string): Promise<Cli> {
  const { runCli } = await import(join(checkout, 'dist/cli/admin/program.js'));
  const terminal = { out() {}, error() {}, write: () => true, env: {}, password: '' };
  return async (args) => ({ code: await runCli(args, terminal), error: '' });
}

/** Tries everything as every user. Maps each attempt to `ok` or to its error. */
async function tryAllOperations(
  node: Daemon,
  run: Cli,
  message: string,
): Promise<Map<string, string>> {
  const found = new Map<string, string>();
  for (const username of [...ROLES, ...Object.keys(RULES)]) {
    const login = ['--port', String(node.port), '--user', username, '-a', PASSWORD];
    for (const command of COMMANDS) {
      const args = command.replace('MESSAGE', message).split(' ');
      const { code, error } = await run([...login, ...args]);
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

/** Creates the users, a key, a job and a queued message. Returns the id of the message. */
async function populate(node: Daemon, checkout: string): Promise<string> {
  for (const role of ROLES) {
    await http(node, 'POST', '/api/v1/auth/register', { username: role, password: PASSWORD, role });
  }
  for (const [name, rules] of Object.entries(RULES)) {
    await ask(node.port, `ACL SETUSER ${name} on >${PASSWORD} ${rules}`);
  }
  await ask(node.port, 'SET a b');
  await http(node, 'POST', '/v1/queues/work/enqueue', { payload: 1 });
  const mail = await startMail(join(checkout, 'bin/helios-smtp'), [
    '--node-id=mx',
    `--valkey-url=valkey://127.0.0.1:${node.port}`,
    '--next-hop-host=127.0.0.1',
    `--next-hop-port=${await freePort()}`,
    '--next-hop-dns=127.0.0.1:9',
    '--queue-concurrency=0',
  ]);
  onTestFinished(() => mail.end());
  return eventually('mail is queued', async () => queueIdOf(await sendOne(mail.smtpPort)) || null);
}

describe.each(['0.2.0', '0.3.0'] as const)('users created by %s', (release) => {
  it.skipIf(!hasRelease(release))('keep their permissions after an upgrade', async () => {
    const directory = temporaryDirectory();
    const checkout = releaseDirectory(release);
    const node = await startAlone(
      join(directory, 'data'),
      [FREE_HTTP_PORT],
      versionOptions(release),
    );
    onTestFinished(async () => {
      await node.kill();
      rmSync(directory, { recursive: true });
    });
    const message = await populate(node, checkout);
    const before = await tryAllOperations(node, await cliOf(checkout), message);
    expect(before.get('readonly: queue list')).toBe('ok');

    await node.restartAs(versionOptions('current'));
    await node.prints('Ready to accept connections');
    await eventually('the mail node is back', async () => {
      return (await cli(['--port', String(node.port), 'smtp', 'return', 'mx'])).code === 0;
    });
    const after = await tryAllOperations(node, cli, message);
    const lost = [...after].filter(([name, now]) => before.get(name) === 'ok' && now !== 'ok');
    expect(lost).toEqual([]);
    expect(after.get('readonly: set a b')).toContain('NOPERM');
  });
});
