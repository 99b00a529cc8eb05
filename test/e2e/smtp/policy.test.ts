// Sends Postfix policy requests to three helios-policy servers that share one store.

import { spawnSync } from 'node:child_process';
import { existsSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { PolicyServer } from '../../../src/mail/policy/policy-server.js';
import { type Clock, systemClock } from '../../../src/platform/time/clock.js';
import type { Daemon } from '../../harness/daemon.js';
import { type Attributes, PolicyClient } from '../../harness/policy-client.js';
import { policyConfigOf } from '../../harness/settings.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { at, jsonAt } from '../../integration/cli/run-cli.js';
import { type LogLine, recordingLogger } from './node.js';
import { emptyStore, IS_CLUSTER, removeStore, startStore, storeClient, urlOf } from './store.js';

const LIMIT = 100;
const TOO_MANY = /^450 4\.7\.1 Too many messages from ann, try again in (?:\d+ minutes|1 hour)$/;
/** Shortens the timeout for an incomplete request from 10 s to 10 ms. */
const SHORT_TIMEOUT_CLOCK: Clock = {
  ...systemClock,
  after: (ms, run) => systemClock.after(ms === 10_000 ? 10 : ms, run),
};

describe('helios-policy', () => {
  let store: Daemon;
  let servers: PolicyServer[] = [];
  let clients: PolicyClient[] = [];
  let lines: LogLine[] = [];
  let messages = 0;

  const start = async (...flags: string[]): Promise<PolicyClient> => {
    const id = `mx${servers.length + 1}`;
    const config = policyConfigOf(
      `-valkey-url=${urlOf(store)}`,
      `-store-cluster=${IS_CLUSTER}`,
      `-node-id=${id}`,
      '-policy-listen=127.0.0.1:0',
      '-metrics-port=0',
      ...flags,
    );
    const storeTls = { ca: undefined, cert: undefined, key: undefined, verify: true };
    const log = recordingLogger(lines);
    const server = new PolicyServer({ config, storeTls, clock: SHORT_TIMEOUT_CLOCK, log });
    servers.push(server);
    await server.start();
    return open(typeof config.listen === 'string' ? config.listen : server.port);
  };
  const open = (where: number | string = servers[0]!.port): PolicyClient => {
    const client = new PolicyClient(where);
    clients.push(client);
    return client;
  };
  /** Returns the request attributes of a new message. */
  const newMessage = (more: Attributes = {}): Attributes => {
    messages += 1;
    return { instance: `1f2.65a0.${messages}.0`, sasl_username: 'ann', ...more };
  };
  const limitFlag = (row: string): string => `-limits=name=a per=1h ${row}`;
  const closeReasons = (): unknown[] =>
    lines.filter(({ event }) => event.startsWith('Closed a policy')).map(({ reason }) => reason);

  beforeAll(async () => {
    store = await startStore();
  });
  afterAll(() => removeStore(store));
  beforeEach(() => emptyStore(store));
  afterEach(async () => {
    for (const client of clients) client.close();
    await Promise.all(servers.map((server) => server.stop()));
    [servers, clients, lines] = [[], [], []];
  });

  it(`allows exactly ${LIMIT} messages across all servers, and reports the rejections`, async () => {
    const row = limitFlag(`of=messages by=user max=${LIMIT}`);
    const all = [await start(row), await start(row), await start(row)];
    const count = LIMIT + 50;
    const answers = await Promise.all(
      Array.from({ length: count }, (_, turn) => all[turn % 3]!.ask(newMessage())),
    );
    const refused = answers.filter((answer) => answer !== 'DUNNO');
    expect(refused).toHaveLength(count - LIMIT);
    for (const answer of refused) expect(answer).toMatch(TOO_MANY);
    expect(lines.filter(({ event }) => event === 'Refused')).toHaveLength(count - LIMIT);
    expect(lines.find(({ event }) => event === 'Refused')).toMatchObject({
      user: 'ann',
      client: '192.0.2.1',
      from: 'ann@sender.test',
      to: 'bob@ours.test',
    });
    expect(await all[0]!.ask(newMessage({ sasl_username: 'bob' }))).toBe('DUNNO');
    expect(await all[0]!.ask(newMessage({ sasl_username: 'ANN' }))).toMatch(TOO_MANY);
    const url = `http://127.0.0.1:${servers[0]!.httpPort}`;
    expect(await (await fetch(`${url}/metrics`)).text()).toMatch(
      /policy_requests_total\{result="limited",node_id="mx1"\} [1-9]/,
    );
    const report = await eventually('all rejections are reported', async () => {
      const { refusals } = await jsonAt<{ refusals: { refused: number }[] }>(
        ...([store, 'smtp', 'limits'] as const),
      );
      const sum = refusals.reduce((all, { refused }) => all + refused, 0);
      return sum === count - LIMIT + 1 ? refusals : null;
    });
    expect(report[0]).toMatchObject({ limit: 'a', of: 'Postfix' });
    expect((await at(store, 'smtp', 'limits')).out).toMatch(
      /by 0 SMTP nodes and 3 Postfix servers/,
    );
    expect((await at(store, 'smtp', 'list')).out).toBe('There are no SMTP nodes.');
  });

  it.each(['sliding-window', 'fixed-window', 'token-bucket'])(
    'counts each message and recipient once with a %s',
    async (algorithm) => {
      const rows = ['name=m of=messages max=2', 'name=r of=recipients max=4'].map(
        (row) => `${row} by=user per=720h algorithm=${algorithm}`,
      );
      const first = await start(`-limits=${rows.join()}`);
      const second = open();
      const message = newMessage();
      const ask = (client: PolicyClient, more: Attributes): Promise<string> =>
        client.ask({ ...message, ...more });
      for (const client of [first, second, first]) {
        expect(await ask(client, { recipient: 'a@ours.test' })).toBe('DUNNO');
        expect(await ask(client, { recipient: 'b@ours.test' })).toBe('DUNNO');
      }
      const end = { protocol_state: 'END-OF-MESSAGE', recipient: '', size: 1_000 };
      expect(await ask(first, end)).toBe('DUNNO');
      expect(await open().ask(newMessage())).toBe('DUNNO');
      expect(await first.ask(newMessage())).toMatch(/^450 4\.7\.1 Too many messages from ann/);
      expect(await ask(first, { recipient: 'c@ours.test' })).toBe('DUNNO');
      expect(await ask(first, { recipient: 'd@ours.test' })).toMatch(
        /^450 4\.7\.1 Too many recipients from ann/,
      );
    },
  );

  // doctor works only with a Helios store.
  const other = process.env.HELIOS_TEST_STORE !== undefined;
  it.skipIf(other)(
    'is reported missing by doctor after a kill, but not after a clean stop',
    async () => {
      await start();
      await servers.pop()!.stop();
      expect((await at(store, 'doctor')).out).not.toMatch(/helios-policy/);
      const redis = storeClient(store);
      await redis.hset(
        'helios:mail:policy:{cluster}:nodes',
        'mx9',
        `${Date.now()} active start {}`,
      );
      redis.disconnect();
      expect((await at(store, 'doctor')).out).toMatch(/WARNING {2}helios-policy at mx9 has failed/);
    },
  );

  it('counts a message once, even if a second server checks it', async () => {
    const row = limitFlag('of=messages by=user max=2');
    const first = await start(row);
    const second = await start(row);
    const message = newMessage();
    expect(await first.ask({ ...message, recipient: 'a@ours.test' })).toBe('DUNNO');
    expect(await second.ask({ ...message, recipient: 'b@ours.test' })).toBe('DUNNO');
    expect(await second.ask(newMessage())).toBe('DUNNO');
    expect(await first.ask(newMessage())).toMatch(TOO_MANY);
  });

  it('counts the bytes of a message at its end', async () => {
    const client = await start(limitFlag('of=bytes by=client max=10kb'));
    const end = (size: number): Attributes =>
      newMessage({ protocol_state: 'END-OF-MESSAGE', size });
    expect(await client.ask(newMessage({ size: 20_000 }))).toBe('DUNNO');
    const message = end(6_000);
    expect(await client.ask(message)).toBe('DUNNO');
    expect(await client.ask(message)).toBe('DUNNO');
    expect(await client.ask(end(6_000))).toMatch(/^452 4\.7\.1 Too many bytes from 192\.0\.2\.1, /);
    expect(await client.ask(end(20_000))).toMatch(/^552 5\.3\.4 /);
  });

  it('greylists unknown clients on all servers, and counts only accepted mail', async () => {
    const flags = ['-smtp-greylist=1s', limitFlag('of=messages by=client max=1')];
    const first = await start(...flags);
    const second = await start(...flags);
    const unauthenticated = (): Attributes => newMessage({ sasl_username: '' });
    const greylisted = /^DEFER_IF_PERMIT 4\.7\.1 192\.0\.2\.1 is not known yet, try again in 1 s$/;
    expect(await first.ask(unauthenticated())).toMatch(greylisted);
    expect(await second.ask(unauthenticated())).toMatch(greylisted);
    expect(await first.ask(newMessage({ client_address: '192.0.2.9' }))).toBe('DUNNO');
    expect(await first.ask({ ...unauthenticated(), client_address: '127.0.0.1' })).toBe('DUNNO');
    await eventually(
      'the greylist delay is over',
      async () => (await second.ask(unauthenticated())) === 'DUNNO',
    );
    expect(await first.ask(unauthenticated())).toMatch(
      /^450 4\.7\.1 Too many messages from 192\.0\.2\.1/,
    );
  });

  it('reloads its limits at run time', async () => {
    const client = await start(limitFlag('of=messages by=user max=1'));
    expect(await client.ask(newMessage())).toBe('DUNNO');
    expect(await client.ask(newMessage())).toMatch(TOO_MANY);
    const more = [limitFlag('of=messages by=user max=2'), '-policy-listen=127.0.0.1:0'];
    servers[0]!.reload(policyConfigOf('-node-id=other', '-smtp-allow=192.0.2.7', ...more));
    expect(await client.ask(newMessage())).toBe('DUNNO');
    expect(await client.ask(newMessage())).toMatch(TOO_MANY);
    expect(await client.ask(newMessage({ client_address: '192.0.2.7' }))).toBe('DUNNO');
    const skipWarning = lines.find(({ event }) => event.startsWith('Reload skipped'));
    expect(String(skipWarning?.settings)).toMatch(/^node_id /);
  });

  it('only warns in a dry run, and exempts clients in smtp.allow', async () => {
    const row = limitFlag('of=messages by=user max=1');
    const client = await start(row, '-policy-dry-run', '-smtp-allow=192.0.2.7,good.test');
    expect(lines.map(({ event }) => event)).toContain(
      'Dry run: nothing is refused (policy.dry_run)',
    );
    expect(await client.ask(newMessage())).toBe('DUNNO');
    expect(await client.ask(newMessage())).toMatch(/^WARN 450 4\.7\.1 Too many messages from ann/);
    const report = await eventually('the dry-run rejection is reported', async () => {
      const { out } = await at(store, 'smtp', 'limits');
      return out.startsWith('LIMIT') && out;
    });
    expect(report).toMatch(/^a +mx1 +Postfix +0 +1\nNothing was refused by limits in the last/m);
    expect(await client.ask(newMessage({ client_address: '192.0.2.7' }))).toBe('DUNNO');
    expect(await client.ask(newMessage({ sender: 'a@very.good.test' }))).toBe('DUNNO');
    expect(await client.ask(newMessage({ client_name: 'mx.good.test' }))).toBe('DUNNO');
  });

  it('replies or closes the connection on any input', async () => {
    const client = await start(limitFlag('of=messages by=user max=3'));
    expect(await client.raw('\n')).toBe('action=DUNNO');
    expect(await client.raw('protocol_state=VRFY\nnew=1\n\n')).toBe('action=DUNNO');
    expect(await client.ask({ instance: '', client_address: 'unknown' })).toBe('DUNNO');
    const halfClosed = open();
    const answer = halfClosed.raw('request=smtpd_access_policy\nprotocol_state=RCPT\n\n');
    halfClosed.end();
    expect(await answer).toBe('action=DUNNO');
    for (const bytes of [
      'a=\0\n\n',
      'GET / HTTP/1.1\r\n\r\n',
      'a=b\n'.repeat(250_000),
      'sender=',
    ]) {
      expect(await open().raw(bytes)).toBe('');
    }
    expect(closeReasons()).toEqual([
      'it has a NUL byte',
      'a line is not name=value',
      'it has more than 64 kB',
      'a request is still incomplete after 10 s',
    ]);
    expect(await client.ask(newMessage())).toBe('DUNNO');
  });

  it('listens on a Unix socket, replacing a stale socket file', async () => {
    const directory = temporaryDirectory();
    const path = join(directory, 'policy');
    const other = createServer().listen(path);
    await eventually('the other server is listening', () => other.listening);
    const flag = `-policy-listen=unix:${path}`;
    await expect(start(`${flag}/policy`)).rejects.toThrow(/cannot listen on /);
    await expect(start(`-policy-listen=${directory}/none/policy`)).rejects.toThrow(
      /does not exist/,
    );
    servers.splice(0);
    await expect(start(flag)).rejects.toThrow(/cannot listen on .*: another process listens there/);
    servers.pop();
    // Node removes the file when it closes a server, and a killed process does not.
    other.close();
    const script = `require('net').createServer().listen('${path}', () => process.kill(process.pid, 9))`;
    spawnSync(process.execPath, ['-e', script]);
    expect(existsSync(path)).toBe(true);
    const client = await start(flag);
    expect(await client.ask(newMessage())).toBe('DUNNO');
    rmSync(directory, { recursive: true });
  });

  it('closes connections from addresses outside policy.trusted', async () => {
    const client = await start('-policy-trusted=192.0.2.0/24');
    expect(await client.ask(newMessage())).toBe('');
    expect(closeReasons()).toEqual(['its address is not in policy.trusted']);
  });

  it("applies each limit's failure mode while the store is unavailable", async () => {
    const row = (mode: string): string =>
      `name=${mode} of=messages by=sender-domain max=2 per=1h on_store_error=${mode}`;
    const startWithFailureMode = (mode: string): Promise<PolicyClient> =>
      start(`-limits=${row(mode)}`, '-store-command-timeout=300ms', '-smtp-greylist=1s');
    const all = [
      await startWithFailureMode('open'),
      await startWithFailureMode('closed'),
      await startWithFailureMode('share'),
    ];
    await store.kill();
    const answers = await Promise.all(
      all.map(async (client) => {
        const replies: string[] = [];
        for (let turn = 0; turn < 3; turn += 1)
          replies.push(await client.ask(newMessage({ sasl_username: '' })));
        return replies.map((answer) => answer.slice(0, 9));
      }),
    );
    expect(answers).toEqual([
      ['DUNNO', 'DUNNO', 'DUNNO'],
      ['450 4.3.0', '450 4.3.0', '450 4.3.0'],
      ['DUNNO', '450 4.7.1', '450 4.7.1'],
    ]);
    await store.start();
  });
});
