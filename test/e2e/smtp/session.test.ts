// SMTP sessions: invalid input, limits, TLS, logins, the shared session list, startup and shutdown.

import type { ChildProcess } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import SMTPConnection from 'nodemailer/lib/smtp-connection';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { mailKeys } from '../../../src/mail/keys.js';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import { SessionRegistry } from '../../../src/mail/receive/sessions.js';
import { silentLogger } from '../../../src/observe/logger.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import { TestClock } from '../../../src/testing/test-clock.js';
import { certificate } from '../../harness/certificates.js';
import type { Daemon } from '../../harness/daemon.js';
import { freePort } from '../../harness/ports.js';
import { HAS_REDIS } from '../../harness/redis-server.js';
import { authUser } from '../../harness/smtp-user.js';
import { eventually } from '../../harness/waiting.js';
import { largeMessage, SmtpClient, sendOne } from './client.js';
import { type Sink, startSink } from './next-hop.js';
import {
  endProcess,
  httpJson,
  type LogLine,
  type NodeTls,
  recordingLogger,
  registeredPorts,
  spawnNode,
  startNode,
  testYaml,
} from './node.js';
import {
  emptyStore,
  IS_CLUSTER,
  removeStore,
  startRedis,
  startStore,
  storeClient,
  urlOf,
} from './store.js';

/** Invalid client input, and the expected reply. */
const INVALID_COMMANDS: readonly [what: string, line: string, expected: RegExp][] = [
  ['an unknown command', 'FOO', /^500 /],
  ['bytes that are not a command', '\x00\xff\xfe\x80', /^500 /],
  ['a line of 100 kB', 'A'.repeat(100_000), /^421 /],
  ['an HTTP request', 'GET / HTTP/1.1', /^421 /],
  ['a sender with a space', 'MAIL FROM:<a b@c>', /^501 /],
  ['a sender that is not UTF-8', 'MAIL FROM:<\xff@b>', /^501 5\.1\.7 /],
  ['a recipient before a sender', 'RCPT TO:<a@b>', /^503 /],
  ['data before a recipient', 'DATA', /^503 /],
  ['STARTTLS without a certificate', 'STARTTLS', /^500 /],
  ['AUTH without users', 'AUTH PLAIN AGEAYg==', /^500 /],
  ['a message announced as too large', 'MAIL FROM:<a@b> SIZE=99999999', /^552 /],
];

describe('SMTP node', () => {
  let store: Daemon;
  let sink: Sink;
  let directory: string;
  let nodes: SmtpNode[] = [];
  let children: ChildProcess[] = [];

  beforeAll(async () => {
    store = await startStore();
    sink = await startSink();
    directory = mkdtempSync(join(tmpdir(), 'helios-smtp-'));
  });

  afterAll(async () => {
    await sink.close();
    await removeStore(store);
    rmSync(directory, { recursive: true });
  });

  beforeEach(() => emptyStore(store));

  afterEach(async () => {
    await Promise.all(children.map((child) => endProcess(child, 'SIGKILL')));
    await Promise.all(nodes.map((node) => node.stop()));
    nodes = [];
    children = [];
  });

  const start = async (
    sections: Record<string, string> = {},
    options: { id?: string; tls?: NodeTls; url?: string } = {},
  ): Promise<SmtpNode> => {
    const yaml = testYaml(sections);
    const { id = 'node-1', tls = null, url = urlOf(store) } = options;
    const node = await startNode({ id, storeUrl: url, nextHopPort: sink.port, yaml }, tls);
    nodes.push(node);
    return node;
  };
  const launch = (id: string, yaml: string, url = urlOf(store)): ChildProcess => {
    const file = join(directory, `${id}.yaml`);
    writeFileSync(file, yaml);
    const child = spawnNode({ id, storeUrl: url, nextHopPort: sink.port, yaml }, file);
    children.push(child);
    return child;
  };
  const greet = async (port: number): Promise<SmtpClient> => {
    const client = SmtpClient.open(port);
    expect(await client.reply()).toMatch(/^220 mx\.test ESMTP Helios\r\n$/);
    await client.say('EHLO client.test');
    return client;
  };

  it('replies to invalid commands with errors and keeps serving', async () => {
    const node = await start();
    for (const [what, line, expected] of INVALID_COMMANDS) {
      const client = await greet(node.smtpPort);
      expect(await client.say(line), what).toMatch(expected);
      client.end();
      expect(await sendOne(node.smtpPort), what).toMatch(/^250 /);
    }
  });

  it('rejects an oversized message after DATA and keeps the session open', async () => {
    const smtp =
      '{ host: 127.0.0.1, hostname: mx.test, max_message_size: 200kb, max_recipients: 2 }';
    const node = await start({ smtp });
    const client = await greet(node.smtpPort);
    const large = await client.message({ body: largeMessage(300_000) });
    expect(large).toBe('552 5.3.4 Message is larger than the limit of 204800 bytes\r\n');
    const to = ['a@x', 'b@x', 'c@x'];
    expect(await client.message({ to })).toBe(
      '452 4.5.3 Too many recipients, at most 2 in one message\r\n',
    );
    await client.say('RSET');
    expect(await client.message()).toMatch(/^250 /);
    client.end();
    const redis = storeClient(store);
    await eventually('the parts of the rejected message are deleted', async () => {
      return (await redis.keys('helios:mail:*:job:*')).length === 0;
    });
    redis.disconnect();
  });

  it.each([
    ['may pause for minutes', 100, /^250 /],
    ['may not trickle bytes when connection slots are scarce', 1, /^421 4\.4\.2 /],
  ])('during DATA, a client %s', async (_what, max_clients, expected) => {
    let clockOffsetMs = 0;
    const clock = { ...systemClock, monotonic: () => systemClock.monotonic() + clockOffsetMs };
    const plan = { id: 'node-1', storeUrl: urlOf(store), nextHopPort: sink.port };
    const smtp = `{ host: 127.0.0.1, hostname: mx.test, max_clients: ${max_clients} }`;
    const node = await startNode({ ...plan, clock, yaml: testYaml({ smtp }) });
    nodes.push(node);
    const client = await greet(node.smtpPort);
    for (const line of ['MAIL FROM:<a@b>', 'RCPT TO:<c@d>', 'DATA']) await client.say(line);
    client.write('Subject: slow\r\n\r\n');
    await eventually('the message has begun', async () => {
      const { sessions } = await httpJson(node.httpPort, '/sessions');
      return (sessions as { state: string }[])[0]?.state === 'data';
    });
    clockOffsetMs = 600_000;
    client.write('more bytes\r\n');
    expect(await client.say('.')).toMatch(expected);
    client.end();
  });

  it('deletes a message whose client disconnects in the middle', async () => {
    const node = await start();
    const client = await greet(node.smtpPort);
    await client.say('MAIL FROM:<a@b>');
    await client.say('RCPT TO:<c@d>');
    await client.say('DATA');
    client.write(largeMessage(200_000));
    const redis = storeClient(store);
    await eventually('a part is stored', async () => {
      return (await redis.keys('helios:mail:*:job:*')).length > 0;
    });
    client.end();
    await eventually('the parts are gone', async () => {
      return (await redis.keys('helios:mail:*:job:*')).length === 0;
    });
    redis.disconnect();
  });

  it('offers STARTTLS only with a configured certificate, and AUTH only after it', async () => {
    const { cert, key } = certificate(directory, 'mx.test');
    const tls = { cert: readFileSync(cert, 'utf8'), key: readFileSync(key, 'utf8') };
    const startWith = (more: string, id: string): Promise<SmtpNode> => {
      const smtp = `{ host: 127.0.0.1, hostname: mx.test, relay_domains: [ours.test],
          mynetworks: [192.0.2.0/24],
          tls: { cert: ${cert}, key: ${key} },
          auth: { users: ["${authUser('alice', 'se:cret')}"]${more} } }`;
      return start({ smtp }, { id, tls });
    };
    const strict = await greet((await startWith(', required: true', 'strict')).smtpPort);
    expect(await strict.say('MAIL FROM:<a@b>')).toMatch(/^530 5\.7\.0 /);
    strict.end();
    const node = await startWith('', 'node-1');
    const plain = SmtpClient.open(node.smtpPort);
    await plain.reply();
    const capabilities = await plain.say('EHLO client.test');
    expect(capabilities).toContain('STARTTLS');
    expect(capabilities).not.toContain('AUTH');
    expect(await plain.say('AUTH PLAIN AGFsaWNlAHNlOmNyZXQ=')).toMatch(/^530 /);
    await plain.say('MAIL FROM:<a@b>');
    expect(await plain.say('RCPT TO:<x@elsewhere.test>')).toMatch(/^554 5\.7\.1 /);
    expect(await plain.say('RCPT TO:<x@OURS.test>')).toMatch(/^250 /);
    plain.end();

    const connection = new SMTPConnection({
      host: '127.0.0.1',
      port: node.smtpPort,
      requireTLS: true,
      tls: { ca: tls.cert, servername: 'mx.test' },
    });
    const step = (run: (done: (error?: Error | null) => void) => void): Promise<unknown> =>
      new Promise((resolve) => run(resolve));
    expect(await step((done) => connection.connect(done))).toBeUndefined();
    // The node cannot guarantee TLS on later hops (REQUIRETLS, RFC 8689).
    expect(String(connection.lastServerResponse)).toMatch(/AUTH PLAIN LOGIN\n(?!.*REQUIRETLS)/s);
    const wrong = await step((done) => connection.login({ user: 'alice', pass: 'no' }, done));
    expect(String(wrong)).toContain('535 5.7.8');
    const user = { user: 'alice', pass: 'se:cret' };
    expect(await step((done) => connection.login(user, done))).toBeNull();
    const relayed = await new Promise((resolve) => {
      const envelope = { from: 'a@b', to: ['x@elsewhere.test'] };
      connection.send(envelope, 'Subject: relayed\r\n\r\nx\r\n', (error) => resolve(error));
    });
    expect(relayed).toBeNull();
    connection.quit();
    await sink.until(() => sink.received.some((one) => one.text.includes('with ESMTPSA id')));
  });

  it('lists an open session on every node', async () => {
    const first = await start();
    const second = await start({}, { id: 'node-2' });
    const client = await greet(first.smtpPort);
    await client.say('MAIL FROM:<who@example.org>');
    const list = async (): Promise<Record<string, string>[]> => {
      return (await httpJson(second.httpPort, '/sessions')).sessions as Record<string, string>[];
    };
    await eventually(
      'the session is listed',
      async () => (await list())[0]?.mail_from === 'who@example.org',
    );
    expect((await list())[0]).toMatchObject({
      node: 'node-1',
      client_ip: '127.0.0.1',
      helo: 'client.test',
      state: 'mail',
      mail_from: 'who@example.org',
    });
    client.end();
    await eventually('the session is removed', async () => (await list()).length === 0);
    const { nodes: listed } = await httpJson(second.httpPort, '/nodes');
    expect((listed as { node_id: string }[]).map((one) => one.node_id)).toEqual([
      'node-1',
      'node-2',
    ]);
  });

  it('stores a new session after a second, or when its own node lists the sessions', async () => {
    const { calls, sessions: observer } = (await start()).service;
    const clock = new TestClock(Date.now());
    const keys = mailKeys('helios:mail:');
    const registry = new SessionRegistry({ calls, keys, clock, log: silentLogger, ttlMs: 60_000 });
    const client = { clientIp: '192.0.2.1', helo: '', user: '', tls: false, mailFrom: '' };
    const counts = { recipients: 0, accepted: 0, rejected: 0 };
    const open = (id: string) =>
      registry.open(id, { ...client, ...counts, node: 'n', startedAt: 0, state: 'connected' });
    const idsAt = async (at: SessionRegistry) => (await at.list()).map(({ id }) => id).sort();
    const short = open('short');
    open('long');
    short.update({ state: 'mail' });
    await clock.advance(999);
    expect(await idsAt(observer)).toEqual([]);
    short.close();
    await clock.advance(1);
    await eventually('the session is stored', async () => (await idsAt(observer)).length > 0);
    open('new');
    expect(await idsAt(registry)).toEqual(['long', 'new']);
    registry.stop();
  });

  it('another node lists the sessions of a node that has failed', async () => {
    const child = launch('doomed', testYaml({}));
    const { smtp_port } = await registeredPorts('doomed', store);
    const client = await greet(smtp_port);
    const observer = await start();
    const stateOf = async (): Promise<unknown> => {
      const { sessions } = await httpJson(observer.httpPort, '/sessions');
      return (sessions as { node_state: string }[])[0]?.node_state;
    };
    await eventually('the session is listed', async () => (await stateOf()) === 'active');
    await endProcess(child, 'SIGKILL');
    await eventually('the node is listed as failed', async () => (await stateOf()) === 'failed');
    client.end();
  });

  it('removes the sessions of a killed node', async () => {
    const child = launch('doomed', testYaml({ sessions: '{ ttl: 700ms }' }));
    const { smtp_port } = await registeredPorts('doomed', store);
    const client = await greet(smtp_port);
    const observer = await start();
    const count = async (): Promise<number> =>
      ((await httpJson(observer.httpPort, '/sessions')).sessions as unknown[]).length;
    await eventually('the session is listed', async () => (await count()) === 1);
    await endProcess(child, 'SIGKILL');
    await eventually('the session is removed', async () => (await count()) === 0);
    client.end();
  });

  it('survives SIGHUP; on SIGTERM it finishes a transaction and exits with 0', async () => {
    const child = launch('stopping', testYaml({}));
    const { smtp_port } = await registeredPorts('stopping', store);
    const idle = await greet(smtp_port);
    const busy = await greet(smtp_port);
    child.kill('SIGHUP');
    await busy.say('MAIL FROM:<a@b>');
    await busy.say('RCPT TO:<c@d>');
    await busy.say('DATA');
    busy.write('Subject: last\r\n\r\n');
    child.kill('SIGTERM');
    expect(await idle.reply()).toBe('421 4.3.2 This server is stopping\r\n');
    const ended = new Promise((resolve) => child.once('exit', resolve));
    expect(await busy.say('.')).toMatch(/^250 /);
    expect(await busy.reply()).toBe('421 4.3.2 This server is stopping\r\n');
    expect(await ended).toBe(0);
    const redis = storeClient(store);
    expect(await redis.keys('helios:mail:nodes:*')).toEqual([]);
    expect(await redis.zcard('helios:mail:{q}:leased')).toBe(0);
    redis.disconnect();
  });

  it('reports a port in use, an invalid setting or an invalid flag, and does not start', async () => {
    const node = await start();
    const outcome = async (child: ChildProcess): Promise<[number | null, string]> => {
      let text = '';
      child.stderr?.on('data', (chunk: Buffer) => {
        text += chunk.toString();
      });
      const code = await new Promise<number | null>((resolve) => child.once('exit', resolve));
      return [code, text];
    };
    const taken = launch('taken', testYaml({}));
    taken.kill('SIGKILL');
    const file = join(directory, 'taken.yaml');
    const run = (flags: string[]): ChildProcess => {
      const plan = { id: 'x', storeUrl: urlOf(store), nextHopPort: sink.port };
      const child = spawnNode({ ...plan, flags }, file);
      children.push(child);
      return child;
    };
    const [code, text] = await outcome(run([`--smtp-port=${node.smtpPort}`]));
    expect(code).toBe(1);
    expect(text).toContain(`cannot listen on 127.0.0.1:${node.smtpPort} (SMTP): another process`);
    const [badCode, badText] = await outcome(run(['-log-level', 'loud']));
    expect(badCode).toBe(2);
    expect(badText).toMatch(/^helios-smtp: -log-level: "loud" is not known; expected one of debug/);
    const pem = join(directory, 'no.pem');
    writeFileSync(pem, 'nothing');
    writeFileSync(file, testYaml({ smtp: `{ tls: { cert: ${pem}, key: ${pem} } }` }));
    const [pemCode, pemText] = await outcome(run([]));
    expect(pemCode).toBe(2);
    expect(pemText).toMatch(/^helios-smtp: smtp\.tls: .*; expected PEM files/);
    const [flagCode, flagText] = await outcome(run(['--valkey-ur=x']));
    expect(flagCode).toBe(2);
    expect(flagText).toContain('did you mean "-valkey-url"');
  });

  it('uses the next host of the URL when one does not answer', async () => {
    const other = await startStore();
    const host = `127.0.0.1:${store.port}`;
    const closedPort = await freePort();
    const url = `valkey://127.0.0.1:${closedPort},${`127.0.0.1:${other.port}`},${host}`;
    const yaml = { store: '{ command_timeout: 300ms }', queue: '{ commit_timeout: 5s }' };
    const node = await start(yaml, { url });
    // On a busy machine a store command may time out.
    const waitUntilAccepted = (which: string): Promise<true> =>
      eventually(which, async () => (await sendOne(node.smtpPort)).startsWith('250 '));
    await waitUntilAccepted('the second host is in use');
    await eventually('delivered', async () => {
      const queue = await httpJson(node.httpPort, '/queue');
      return queue.pending === 0 && queue.leased === 0;
    });
    other.pause();
    await waitUntilAccepted('the third host is in use');
    await removeStore(other);
    await waitUntilAccepted('the third host stays in use');
  });

  it.skipIf(!HAS_REDIS || IS_CLUSTER)(
    'warns if the store may evict mail or does not persist it',
    async () => {
      const cache = ['--maxmemory', '100mb', '--maxmemory-policy', 'allkeys-lru'];
      const redis = await startRedis(cache);
      const lines: LogLine[] = [];
      const plan = { id: 'node-1', storeUrl: urlOf(redis), nextHopPort: sink.port };
      const node = await startNode({ ...plan, log: recordingLogger(lines) });
      const warnings = await eventually('both warnings are logged', () => {
        const found = lines.filter(({ event }) => event === 'The store may lose queued mail');
        return found.length === 2 ? found : null;
      });
      expect(warnings.map(({ reason }) => String(reason).split('; ')[1])).toEqual([
        'expected maxmemory-policy noeviction',
        'expected appendonly yes',
      ]);
      await node.stop();
      await removeStore(redis);
    },
  );

  it('is alive but not ready while the store is down', async () => {
    const ownStore = await startStore();
    const node = await start({ store: '{ command_timeout: 200ms }' }, { url: urlOf(ownStore) });
    const status = async (path: string): Promise<number> =>
      (await fetch(`http://127.0.0.1:${node.httpPort}${path}`)).status;
    await eventually('ready', async () => (await status('/readyz')) === 200);
    await removeStore(ownStore);
    await eventually('not ready', async () => (await status('/readyz')) === 503);
    expect([await status('/healthz'), await status('/metrics')]).toEqual([200, 200]);
    expect([await status('/queue'), await status('/nothing')]).toEqual([503, 404]);
  });
});
