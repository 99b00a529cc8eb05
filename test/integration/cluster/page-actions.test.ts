// Every dashboard action is available through helios-cli and HTTP, with the same permissions. A
// single node rejects actions that need other members, with the same reason on both interfaces.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { ACTIONS, requestOf } from '../../../src/dashboard/actions.js';
import { ROLE_ACL_RULES } from '../../../src/gateway/access/roles.js';
import { MAIL_ACTIONS } from '../../../src/mail/dashboard/actions.js';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import { queueIdOf, sendOne } from '../../e2e/smtp/client.js';
import { startNode, testYaml } from '../../e2e/smtp/node.js';
import { Provider } from '../../e2e/smtp/provider.js';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { FREE_HTTP_PORT, http } from '../../harness/http-api.js';
import { ask, RespClient } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { at, cli, jsonAt } from '../cli/run-cli.js';

const ROUTES = { ...ACTIONS, ...MAIL_ACTIONS };
type ActionName = keyof typeof ROUTES;

interface ActionCase {
  /** The first user is authorized, and the second is not. */
  readonly users: readonly [string, string];
  /** Creates the target of the action, and resolves with its ID. */
  readonly given?: () => Promise<string>;
  readonly input: (id: string) => Readonly<Record<string, unknown>>;
  readonly cli: (id: string) => readonly string[];
  /**
   * Reads the effect, which must match on both interfaces. If absent, only replies are compared.
   */
  readonly seen?: (id: string) => Promise<unknown>;
  /** The equivalent route on a mail node's HTTP port, as `METHOD PATH`. */
  readonly atMailNode?: (id: string) => string;
}

const PASSWORD = 'password';
const QUEUE = 'work';
const NETWORK = '198.51.100.0/24';
const BY_ADMIN = ['admin', 'user'] as const;
const BY_USER = ['user', 'readonly'] as const;

let daemon: Daemon;
let mail: SmtpNode;
let refusing: Provider;
const tokens = new Map<string, string>();

beforeAll(async () => {
  daemon = await startAlone(temporaryDirectory(), [FREE_HTTP_PORT]);
  const client = await RespClient.connect('127.0.0.1', daemon.port, 10_000);
  for (const [name, rules] of Object.entries(ROLE_ACL_RULES)) {
    await client.call(['ACL', 'SETUSER', name, 'on', `>${PASSWORD}`, ...rules]);
    const login = { username: name, password: PASSWORD };
    const { body } = await http(daemon, 'POST', '/api/v1/auth/login', login);
    tokens.set(name, (body as { token: string }).token);
  }
  client.close();
  refusing = await Provider.start((verb) => (verb === 'RCPT' ? '550 no' : undefined));
  mail = await startNode({
    id: 'mx',
    storeUrl: `valkey://127.0.0.1:${daemon.port}`,
    nextHopPort: 1,
    yaml: testYaml({
      next_hop: `{ tls: none, routes: [{ domain: refusing.test, host: "${refusing.address}" }] }`,
      queue: '{ retry_schedule: [1h] }',
      metrics: '{ host: 127.0.0.1, token: secret }',
      suppressions: '{ enabled: true }',
    }),
  });
});
afterAll(async () => {
  await mail?.stop();
  refusing?.close();
  await daemon?.kill();
});

/** A second snapshot is rejected while the first is being written. */
async function waitForSnapshotToFinish(): Promise<string> {
  await eventually('no snapshot is in progress', async () =>
    String(await ask(daemon.port, 'INFO persistence')).includes('rdb_bgsave_in_progress:0'),
  );
  return '';
}

async function addKey(): Promise<string> {
  await ask(daemon.port, 'SET greeting hello');
  return 'greeting';
}

async function addJob(more: object = {}): Promise<string> {
  const job = { payload: 1, max_retries: 1, ...more };
  const { body } = await http(daemon, 'POST', `/v1/queues/${QUEUE}/enqueue`, job);
  return (body as { job_id: string }).job_id;
}

async function deadJob(): Promise<string> {
  const id = await addJob();
  const { body } = await http(daemon, 'POST', `/v1/queues/${QUEUE}/lease`, { max_jobs: 1000 });
  for (const { id: job_id, lease_id } of (body as { jobs: { id: string; lease_id: string }[] })
    .jobs) {
    await http(daemon, 'POST', '/v1/nack', { job_id, lease_id });
  }
  return id;
}

async function heldJob(): Promise<string> {
  const id = await addJob();
  await at(daemon, 'jobs', 'hold', QUEUE, id);
  return id;
}

async function jobState(id: string): Promise<unknown> {
  const { body } = await http(daemon, 'GET', `/v1/queues/${QUEUE}/jobs/${id}`);
  return (body as { place?: string }).place ?? 'gone';
}

async function pauseOrResume(verb: 'pause' | 'resume'): Promise<string> {
  await http(daemon, 'POST', `/v1/queues/${QUEUE}/${verb}`, {});
  return '';
}

async function isPaused(): Promise<unknown> {
  return (await jsonAt<{ paused: boolean }>(daemon, 'jobs', 'stats', QUEUE)).paused;
}

async function deferredMail(): Promise<string> {
  const id = queueIdOf(await sendOne(mail.smtpPort, {}));
  await eventually('it is deferred', async () => (await mailState(id)) === 'deferred');
  return id;
}

async function heldMail(): Promise<string> {
  const id = await deferredMail();
  await at(daemon, 'queue', 'hold', id);
  return id;
}

async function keptMail(): Promise<string> {
  const id = queueIdOf(await sendOne(mail.smtpPort, { to: ['a@refusing.test'] }));
  await eventually('it has failed', async () => (await mailState(id)) === 'failed');
  return id;
}

async function mailState(id: string): Promise<unknown> {
  const { body } = await http(daemon, 'GET', `/v1/mail/queue/${id}`);
  return (body as { state?: string }).state ?? 'gone';
}

/** After a state change, the message is retried and deferred again. */
async function waitForSecondAttempt(id: string): Promise<unknown> {
  return eventually('it was tried again', async () => {
    const { body } = await http(daemon, 'GET', `/v1/mail/queue/${id}`);
    const { state, attempts } = body as { state: string; attempts: number };
    return state === 'deferred' && attempts === 2 ? attempts : null;
  });
}

async function nodeStates(): Promise<Record<string, string>> {
  const { nodes } = await jsonAt<{ nodes: { id: string; state: string }[] }>(daemon, 'smtp');
  return Object.fromEntries(nodes.map(({ id, state }) => [id, state]));
}

const smtpCommand = (verb: string) => async () => {
  expect((await at(daemon, 'smtp', verb, 'mx')).code).toBe(0);
  return 'mx';
};

const waitForState = (state: string) => () =>
  eventually(`mx is ${state}`, async () => (await nodeStates()).mx === state);

/** Creates the registry entry that a killed node leaves behind. */
async function deadNode(): Promise<string> {
  const record = `${Date.now() - 1000} active start-1 {}`;
  const client = await RespClient.connect('127.0.0.1', daemon.port, 10_000);
  await client.call(['HSET', 'helios:mail:{cluster}:nodes', 'lost', record]);
  client.close();
  return 'lost';
}

const jobSelection = (id: string) => ({ queue: QUEUE, job_ids: [id] });
const queue = () => ({ queue: QUEUE });
const changeMail = (what: string, given: () => Promise<string>): ActionCase => ({
  users: BY_USER,
  given,
  input: (id) => ({ ids: [id] }),
  cli: (id) => ['queue', what, id],
  atMailNode: (id) => (what === 'delete' ? `DELETE messages/${id}` : `POST messages/${id}/${what}`),
  seen: what === 'hold' || what === 'delete' ? mailState : waitForSecondAttempt,
});
const changeJob = (verb: string, given: () => Promise<string>): ActionCase => ({
  users: BY_USER,
  given,
  input: jobSelection,
  cli: (id) => ['jobs', verb, QUEUE, id],
  seen: jobState,
});
/** One subcommand runs all steps of a test job. */
const testJob = (input: ActionCase['input'], given?: ActionCase['given']): ActionCase => ({
  users: BY_USER,
  input,
  cli: () => ['jobs', 'test'],
  ...(given === undefined ? {} : { given }),
});

const CASES: Readonly<Record<ActionName, ActionCase>> = {
  makeLeader: { users: BY_ADMIN, input: () => ({ id: 'other' }), cli: () => ['transfer', 'other'] },
  writeSnapshot: {
    users: BY_ADMIN,
    given: waitForSnapshotToFinish,
    input: () => ({}),
    cli: () => ['snapshot'],
  },
  addNode: {
    users: BY_ADMIN,
    input: () => ({ id: 'node-1', address: '127.0.0.1:1' }),
    cli: () => ['addpeer', 'node-1', '127.0.0.1:1'],
  },
  removeNode: {
    users: BY_ADMIN,
    input: () => ({ id: 'other' }),
    cli: () => ['removepeer', 'other'],
  },
  deleteKey: {
    users: BY_USER,
    given: addKey,
    input: (key) => ({ key }),
    cli: (key) => ['del', key],
    seen: (key) => ask(daemon.port, `EXISTS ${key}`),
  },
  expireKey: {
    users: BY_USER,
    given: addKey,
    input: (key) => ({ key, ttl: 5000 }),
    cli: (key) => ['expire', key, '5000'],
    seen: (key) => ask(daemon.port, `PERSIST ${key}`),
  },
  setKeyRules: {
    users: BY_ADMIN,
    given: () => ask(daemon.port, 'CONFIG SET cache-prefixes old:'),
    input: () => ({ cache: 'cache: page:', kept: '' }),
    cli: () => ['key-rules', 'set', '--cache', 'cache:,page:'],
    seen: () => ask(daemon.port, 'CONFIG GET cache-prefixes'),
  },
  resetLimit: {
    users: BY_USER,
    given: async () => '192.0.2.1',
    input: (key) => ({ name: 'logins', key }),
    cli: (key) => ['limits', 'reset', 'logins', key],
  },
  leaveService: {
    users: BY_USER,
    given: smtpCommand('return'),
    input: (node) => ({ node }),
    cli: (id) => ['smtp', 'leave', id],
    seen: waitForState('maintenance'),
    atMailNode: () => 'POST /maintenance/enter',
  },
  returnToService: {
    users: BY_USER,
    given: smtpCommand('leave'),
    input: (node) => ({ node }),
    cli: (id) => ['smtp', 'return', id],
    seen: waitForState('active'),
    atMailNode: () => 'POST /maintenance/exit',
  },
  removeMailNode: {
    users: BY_USER,
    given: deadNode,
    input: (node) => ({ node }),
    cli: (id) => ['smtp', 'remove', id],
    seen: nodeStates,
  },
  setOverride: {
    users: BY_USER,
    given: async () => {
      await at(daemon, 'smtp', 'unset-limit', 'logins', NETWORK);
      return NETWORK;
    },
    input: (target) => ({ limit: 'logins', target, max: 50, per: '1h' }),
    cli: (target) => ['smtp', 'set-limit', 'logins', target, '50', '--per', '1h'],
    seen: () => jsonAt(daemon, 'smtp', 'overrides'),
  },
  removeOverride: {
    users: BY_USER,
    given: async () => {
      await jsonAt(daemon, 'smtp', 'set-limit', 'logins', NETWORK, '50');
      return NETWORK;
    },
    input: (target) => ({ limit: 'logins', target }),
    cli: (target) => ['smtp', 'unset-limit', 'logins', target],
    seen: () => jsonAt(daemon, 'smtp', 'overrides'),
  },
  addSuppressions: {
    users: BY_USER,
    given: async () => {
      await jsonAt(daemon, 'smtp', 'suppressions', 'remove', '--all');
      return 'a/b+c@example.net';
    },
    input: (address) => ({ addresses: [address] }),
    cli: (address) => ['smtp', 'suppressions', 'add', address],
    seen: async () => (await jsonAt<{ total: number }>(daemon, 'smtp', 'suppressions')).total,
  },
  removeSuppression: {
    users: BY_USER,
    given: async () => {
      await jsonAt(daemon, 'smtp', 'suppressions', 'add', 'a/b+c@example.net');
      return 'a/b+c@example.net';
    },
    input: (address) => ({ address }),
    cli: (address) => ['smtp', 'suppressions', 'remove', address],
    seen: async () => (await jsonAt<{ total: number }>(daemon, 'smtp', 'suppressions')).total,
  },
  retryMail: changeMail('retry', deferredMail),
  holdMail: changeMail('hold', deferredMail),
  releaseMail: changeMail('release', heldMail),
  resendMail: {
    ...changeMail('resend', keptMail),
    seen: async (id) => (await at(daemon, 'queue', 'cat', id)).code,
  },
  deleteMail: changeMail('delete', deferredMail),
  addJob: {
    users: BY_USER,
    input: () => ({ queue: QUEUE, payload: 1 }),
    cli: () => ['jobs', 'add', QUEUE, '1'],
  },
  leaseJobs: testJob(queue),
  endJob: testJob(
    (lease_id) => ({ job_id: lease_id.split(' ')[0], lease_id: lease_id.split(' ')[1] }),
    async () => {
      await addJob({ priority: 9 });
      const { body } = await http(daemon, 'POST', `/v1/queues/${QUEUE}/lease`, {});
      const [job] = (body as { jobs: readonly { id: string; lease_id: string }[] }).jobs;
      return `${job!.id} ${job!.lease_id}`;
    },
  ),
  runJobs: changeJob('run', deadJob),
  holdJobs: changeJob('hold', addJob),
  releaseJobs: changeJob('release', heldJob),
  moveJobs: {
    ...changeJob('move', addJob),
    input: (id) => ({ ...jobSelection(id), to: 'elsewhere' }),
    cli: (id) => ['jobs', 'move', QUEUE, 'elsewhere', id],
  },
  deleteJobs: changeJob('delete', addJob),
  pauseQueue: {
    users: BY_USER,
    input: queue,
    cli: () => ['jobs', 'pause', QUEUE],
    given: () => addJob().then(() => pauseOrResume('resume')),
    seen: isPaused,
  },
  resumeQueue: {
    users: BY_USER,
    input: queue,
    cli: () => ['jobs', 'resume', QUEUE],
    given: () => addJob().then(() => pauseOrResume('pause')),
    seen: isPaused,
  },
  deleteQueue: {
    users: BY_USER,
    given: addJob,
    input: queue,
    cli: () => ['jobs', 'drop', QUEUE],
    seen: jobState,
  },
};

it.each(Object.keys(ROUTES) as ActionName[])(
  'the dashboard action %s behaves the same over HTTP and in helios-cli',
  async (name) => {
    const { users, given = async () => '', input, cli: words, seen, atMailNode } = CASES[name];
    const [allowedUser, deniedUser] = users;
    const overHttp = (user: string, id: string) => {
      const { method, path, body } = requestOf(ROUTES[name], input(id));
      return http(daemon, method, `/${path}`, body, tokens.get(user));
    };
    const withCli = (user: string, id: string) =>
      cli(['-p', String(daemon.port), '--user', user, '-a', PASSWORD, ...words(id)]);

    const id = await given();
    expect((await overHttp(deniedUser, id)).status).toBe(403);
    const refused = await withCli(deniedUser, id);
    expect([refused.code, refused.error]).toEqual([1, expect.stringMatching(/NOPERM|may not/)]);

    const { status, body } = await overHttp(allowedUser, id);
    const change = await seen?.(id);
    const next = await given();
    const { code, error } = await withCli(allowedUser, next);
    expect([code, await seen?.(next)]).toEqual([status < 400 ? 0 : 1, change]);
    if (code !== 0) expect(error).toContain((body as { error: string }).error);

    expect(atMailNode !== undefined).toBe(/Mail$|Service$/.test(name));
    if (atMailNode === undefined) return;
    const last = await given();
    const [method = '', path = ''] = atMailNode(last).split(' ');
    const url = new URL(path, `http://127.0.0.1:${mail.httpPort}/queue/`);
    const withPassword = (password: string) =>
      fetch(url, { method, headers: { authorization: `Bearer ${password}` } });
    expect((await withPassword('guess')).status).toBe(401);
    expect((await withPassword('secret')).status).toBe(200);
    expect(await seen?.(last)).toEqual(change);
  },
);

it('a read-only user sees the same information with helios-cli', async () => {
  const id = await addJob();
  for (const words of [
    ['status'],
    ['doctor'],
    ['smtp'],
    ['smtp', 'limits'],
    ['limits', 'show', 'logins', '192.0.2.1'],
    ['queue'],
    ['queue', 'summary'],
    ['jobs'],
    ['jobs', 'stats', QUEUE],
    ['jobs', 'show', QUEUE, id],
  ]) {
    const login = ['-p', String(daemon.port), '--user', 'readonly', '-a', PASSWORD];
    const { out, error } = await cli([...login, ...words]);
    expect([words, error, /NOPERM|no permissions/.exec(out)]).toEqual([words, '', null]);
  }
});
