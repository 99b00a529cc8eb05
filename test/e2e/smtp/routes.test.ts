// Connection reuse, routes and logins by sender, the fallback smarthost, OAuth and LMTP.

import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { Daemon } from '../../harness/daemon.js';
import { freePort } from '../../harness/ports.js';
import { HAS_LOOPBACK_NETWORK } from '../../harness/system-features.js';
import { Dovecot, HAS_DOVECOT } from './dovecot.js';
import { type OutboundRig, useOutboundRig } from './outbound-rig.js';
import { HANG_UP, type Provider, type Script } from './provider.js';
import { storeClient } from './store.js';

let store: Daemon;
let rig: OutboundRig;

useOutboundRig((opened, shared) => {
  rig = opened;
  store = shared;
});

const decodeAuth = (line = ''): string =>
  Buffer.from(line.split(' ')[2] ?? '', 'base64').toString();
const recipientsOf = (event: string): unknown[] => rig.events(event).map(({ to }) => to);

it('bounces recipients that are refused with a hang-up, without pausing their domain', async () => {
  const hop = await rig.provider((_verb, _session, line) =>
    line.includes('<gone') ? `550 5.1.1 unknown${HANG_UP}` : undefined,
  );
  await rig.start(`host: "${hop.address}"`);
  await rig.send(6, { from: '', to: ['gone@x.test'] });
  expect((await rig.logged('bounced', 6))[5]?.reply).toBe('550 5.1.1 unknown');
  await rig.send(1, { to: ['bob@x.test'] });
  await rig.logged('sent');
  expect(rig.events('deferred')).toEqual([]);
});

it("logs each LMTP recipient's own reply", async () => {
  const hop = await rig.provider((verb) => (verb === '.' ? '250 first\r\n250 second' : undefined));
  await rig.start(`host: "lmtp:${hop.address}"`);
  await rig.send(1, { to: ['a@x.test', 'b@x.test'] });
  expect(await rig.logged('sent', 2)).toMatchObject([
    { to: 'a@x.test', reply: '250 first' },
    { to: 'b@x.test', reply: '250 second' },
  ]);
});

it('delivers in plaintext at the second attempt with tls_fallback, and logs that', async () => {
  const replies: Record<string, string> = { EHLO: '250-hop\r\n250 STARTTLS', STARTTLS: HANG_UP };
  const hop = await rig.provider((verb) => replies[verb]);
  await rig.start(`host: "${hop.address}", tls_fallback: true`, 'retry_schedule: [200ms]');
  await rig.send(8);
  expect((await rig.logged('sent', 8)).map(({ attempt }) => attempt)).toEqual(Array(8).fill(2));
  await rig.logged('TLS failed; delivering in plaintext (next_hop.tls_fallback)');
});

describe('a reused connection', () => {
  /** Delivers one message, and runs `script` for the rest of that session. */
  async function openReusableConnection(script: Script, more = ''): Promise<Provider> {
    const hop = await rig.provider((verb, session, line) =>
      session.messages > 0 ? script(verb, session, line) : undefined,
    );
    await rig.start(`host: "${hop.address}", ${more}`);
    await rig.send(1);
    await rig.logged('sent');
    rig.lines.length = 0;
    return hop;
  }
  const TWO_RECIPIENTS = { from: '', to: ['a@x.test', 'b@x.test'] };

  it.each(['MAIL', 'RCPT', 'DATA'])('is replaced if it refuses %s', async (refused) => {
    const hop = await openReusableConnection((verb) =>
      verb === refused ? '554 5.7.0 enough' : undefined,
    );
    await rig.send(1, TWO_RECIPIENTS);
    await rig.logged('sent', 2);
    expect([hop.sessions.length, hop.commands('MAIL').length, hop.peak]).toEqual([2, 3, 1]);
  });

  it('passes only the refused recipients to the fresh connection', async () => {
    const hop = await openReusableConnection((_verb, _, line) =>
      /<b@/.test(line) ? '550 no' : undefined,
    );
    await rig.send(1, TWO_RECIPIENTS);
    await rig.logged('sent', 2);
    expect(hop.received.slice(1).map(({ to }) => to)).toEqual([['a@x.test'], ['b@x.test']]);
  });

  it('that refuses a recipient defers it if no fresh connection can confirm the refusal', async () => {
    const hop = await openReusableConnection(() => undefined);
    hop.script = (verb, _, line) => (verb === 'CONNECT' || /<b@/.test(line) ? '554 no' : undefined);
    await rig.send(1, TWO_RECIPIENTS);
    await rig.logged('sent');
    expect(recipientsOf('deferred')).toEqual(['b@x.test']);
  });

  it.each([
    ['does not answer', HANG_UP, 'deferred'],
    ['refuses', '554 5.7.1 spam', 'bounced'],
  ])(
    'that %s the final dot causes no resend on a fresh connection or to the fallback host',
    async (_, reply, event) => {
      const fallback = await rig.provider();
      const hop = await openReusableConnection(
        (verb) => (verb === '.' ? reply : undefined),
        `fallback: "${fallback.address}"`,
      );
      await rig.send(1, TWO_RECIPIENTS);
      await rig.logged(event, 2);
      expect([hop.sessions.length, fallback.sessions.length]).toEqual([1, 0]);
    },
  );
});

describe('routes', () => {
  it.skipIf(!HAS_LOOPBACK_NETWORK)(
    'give each sender its own login, source address and HELO name',
    async () => {
      const hop = await rig.provider();
      await rig.start(`host: "${hop.address}", helo: out.test,
      logins: ["127.0.0.1 all:pw0", "ann@a.test ann:pw1"],
      sender_routes: [{ sender: "@b.test", host: "${hop.address}",
        source_address: 127.0.0.7, helo: b.test }]`);
      for (const [at, from] of ['x@a.test', 'Ann+shop@a.test', 'x@b.test'].entries()) {
        await rig.send(1, { from });
        await rig.logged('sent', at + 1);
      }
      expect(
        hop.sessions.map(({ client, commands }) => [client, commands[0], decodeAuth(commands[1])]),
      ).toEqual([
        ['127.0.0.1', 'EHLO out.test', '\0all\0pw0'],
        ['127.0.0.1', 'EHLO out.test', '\0ann\0pw1'],
        ['127.0.0.7', 'EHLO b.test', '\0all\0pw0'],
      ]);
    },
  );

  it('pause only the login that was refused, on all nodes', async () => {
    const hop = await rig.provider((_verb, _, line) =>
      /wrong/.test(decodeAuth(line)) ? '535 no' : undefined,
    );
    await rig.start(
      `host: "${hop.address}", logins: ["127.0.0.1 all:pw", "@a.test ann:wrong"]`,
      '',
      3,
    );
    await rig.send(1, { from: 'ann@a.test' });
    await rig.logged('Delivery paused');
    await rig.send(9, { from: 'ann@a.test' });
    await rig.send(1);
    await Promise.all([rig.logged('deferred', 10), rig.logged('sent')]);
    expect(hop.commands('AUTH')).toHaveLength(2);
  });

  it.each([
    ['192.0.2.99', /this machine cannot use the source address 192\.0\.2\.99/],
    ['::1', /has no IPv6 address to match the source address/],
  ])('defer mail if the source address %s is unusable', async (address, reason) => {
    const hop = await rig.provider();
    await rig.start(`host: "${hop.address}", source_address: "${address}"`);
    await rig.send(1);
    expect((await rig.logged('deferred'))[0]?.reply).toMatch(reason);
  });

  it('use the fallback while the smarthost is unreachable or paused', async () => {
    const fallback = await rig.provider();
    await rig.start(`host: "127.0.0.1:${await freePort()}", fallback: "${fallback.address}"`);
    await rig.send(5);
    await rig.logged('Delivery paused');
    await rig.send(10);
    await rig.logged('sent', 15);
    expect(rig.events('deferred')).toEqual([]);
  });

  it('pass only deferred recipients to the fallback, and name the rejecting host in the bounce', async () => {
    const refusing: Script = (_verb, _, line) => /<(\d{3})@/.exec(line)?.[1]?.concat(' no');
    const hop = await rig.provider(refusing);
    const fallback = await rig.provider();
    rig.dns.zones['x.test'] = { mx: [[1, 'mx.x.test']] };
    rig.dns.zones['mx.x.test'] = { addresses: ['127.0.0.1'] };
    await rig.start(`port: ${hop.port}, fallback: "${fallback.address}"`);
    await rig.send(1, { from: 'me@x.test', to: ['ok@x.test', '450@x.test', '550@x.test'] });
    await rig.logged('sent', 3);
    expect(fallback.received.map(({ to }) => to)).toEqual([['450@x.test']]);
    expect(hop.received[1]?.text).toContain('\r\nRemote-MTA: dns; mx.x.test\r\n');
  });

  it('retry a deferred recipient that the fallback rejects', async () => {
    const replies = ['451 4.7.1 greylisted'];
    const hop = await rig.provider((verb) => (verb === '.' ? replies.shift() : undefined));
    const fallback = await rig.provider((verb) => (verb === 'RCPT' ? '554 5.7.1 no' : undefined));
    const hosts = `host: "${hop.address}", fallback: "${fallback.address}"`;
    await rig.start(hosts, 'retry_schedule: [200ms]');
    await rig.send(1);
    await rig.logged('sent');
    expect(fallback.sessions).toHaveLength(1);
    expect(rig.events('bounced')).toEqual([]);
  });

  it('do not bypass DANE through the fallback', async () => {
    const hop = await rig.provider((verb) => (verb === 'STARTTLS' ? '502 no' : undefined));
    const fallback = await rig.provider();
    rig.dns.zones['x.test'] = { addresses: ['127.0.0.1'], isSigned: true };
    rig.dns.zones[`_${hop.port}._tcp.x.test`] = {
      tlsa: [[3, 1, 1, Buffer.alloc(32)]],
      isSigned: true,
    };
    await rig.start(`port: ${hop.port}, fallback: "${fallback.address}"`);
    await rig.send(1, { to: ['ann@x.test'] });
    expect((await rig.logged('deferred'))[0]?.reply).toMatch(/requires TLS by DANE/);
    expect(fallback.sessions).toEqual([]);
  });
});

describe('OAuth', () => {
  const SECRET = 'Zk3v~Qx9+secret';
  type TokenResponder = (count: number) => readonly [status: number, body: unknown] | null;

  /** Starts another node with the settings of the last startWithTokenEndpoint() call. */
  let startNode: () => Promise<void>;

  /** Starts a token endpoint and a node that logs in for each message. Returns the requests. */
  async function startWithTokenEndpoint(
    hop: Provider,
    fields: string,
    answer: TokenResponder,
    queue = '',
  ) {
    const forms: Record<string, string>[] = [];
    const server = createServer(async (request, response) => {
      const isForm = request.headers['content-type'] === 'application/x-www-form-urlencoded';
      const text = (await request.toArray()).join('');
      forms.push(isForm ? Object.fromEntries(new URLSearchParams(text)) : {});
      const [status, body] = answer(forms.length) ?? [];
      if (status === undefined) response.destroy();
      else response.writeHead(status).end(typeof body === 'string' ? body : JSON.stringify(body));
    });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    onTestFinished(() => void server.close());
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/token`;
    startNode = () =>
      rig.start(
        `host: "${hop.address}", limits: [{ mx: 127.0.0.1, messages_per_connection: 1 }],
      oauth: [{ host: 127.0.0.1, user: ann@a.test, token_url: "${url}",
        client_id: app, ${fields} }]`,
        queue,
      );
    await startNode();
    return forms;
  }

  it('logs in with client credentials, and caches the token', async () => {
    const hop = await rig.provider();
    const forms = await startWithTokenEndpoint(
      hop,
      `client_secret: "${SECRET}", scope: "mail send"`,
      () => [200, { access_token: 'T', expires_in: '3599' }],
    );
    await rig.send(3);
    await rig.logged('sent', 3);
    expect(forms).toEqual([
      {
        grant_type: 'client_credentials',
        client_id: 'app',
        client_secret: SECRET,
        scope: 'mail send',
      },
    ]);
    expect(hop.commands('AUTH XOAUTH2').map(decodeAuth)).toEqual(
      Array(3).fill('user=ann@a.test\x01auth=Bearer T\x01\x01'),
    );
  });

  it('renews an expired token with the rotated refresh token', async () => {
    const forms = await startWithTokenEndpoint(
      await rig.provider(),
      'refresh_token: R0',
      (count) => [200, { access_token: 'T', expires_in: 0.001, refresh_token: `R${count}` }],
    );
    for (const count of [1, 2]) {
      await rig.send(1);
      await rig.logged('sent', count);
    }
    expect(forms).toMatchObject([
      { grant_type: 'refresh_token', refresh_token: 'R0' },
      { refresh_token: 'R1' },
    ]);
  });

  it('shares the rotated refresh token, and falls back if it is refused or unreadable', async () => {
    const forms = await startWithTokenEndpoint(
      await rig.provider(),
      'refresh_token: token-0',
      (count) =>
        count === 3
          ? [400, { error: 'invalid_grant' }]
          : [200, { access_token: 'T', refresh_token: `token-${count}` }],
    );
    for (const count of [1, 2, 3]) {
      await rig.send(1);
      await rig.logged('sent', count);
      await rig.nodes.pop()?.stop();
      await startNode();
    }
    const redis = storeClient(store);
    onTestFinished(() => redis.disconnect());
    const [key = ''] = await redis.keys('helios:mail:{cluster}:oauth:*');
    const sealed = Buffer.from((await redis.get(key))!, 'base64');
    expect(key + sealed).not.toContain('token-');
    expect(await redis.ttl(key)).toBe(-1);
    sealed[12]! ^= 1;
    await redis.set(key, sealed.toString('base64'));
    await rig.send(1);
    await rig.logged('sent', 4);
    expect(forms.map((form) => form.refresh_token)).toEqual(
      [0, 1, 2, 0, 0].map((n) => `token-${n}`),
    );
  });

  it('sends a long token after the 334, replaces it if refused, and does not log its echo', async () => {
    const hop = await rig.provider((verb, { commands }, line) => {
      if (verb === 'AUTH') return line.length > 510 ? '500 5.5.6 line too long' : '334 ';
      if (verb === '') return `535 5.7.8 bad ${commands[2]?.slice(0, 200)}`;
      return Buffer.from(line, 'base64').includes('Bearer 1') ? '334 e30=' : undefined;
    });
    await startWithTokenEndpoint(
      hop,
      'client_secret: s',
      (count) => [200, { access_token: count + SECRET.repeat(99) }],
      'retry_schedule: [50ms, ...]',
    );
    await rig.send(1);
    await rig.logged('sent');
    expect(rig.events('deferred')[0]?.reply).toMatch(/bad \(redacted\)$/);
  });

  it.each<[string, ReturnType<TokenResponder>, RegExp]>([
    ['is down', null, /socket hang up/],
    ['returns garbage', [200, `<html>${SECRET}`], /answered 200 without an access token/],
    ['returns no token', [200, { access_token: 'a\r\nb' }], /without an access token/],
    [
      'refuses the refresh token',
      [400, { error: 'invalid_grant', error_description: `${SECRET} expired` }],
      /400 invalid_grant \(redacted\) expired/,
    ],
  ])('defers mail if the endpoint %s', async (_, answer, reason) => {
    const forms = await startWithTokenEndpoint(
      await rig.provider(),
      `refresh_token: "${SECRET}"`,
      () => answer,
    );
    for (const count of [1, 2]) {
      await rig.send(1);
      expect((await rig.logged('deferred', count)).at(-1)?.reply).toMatch(reason);
    }
    expect(forms).toHaveLength(1);
    const stored = [await rig.queue.list({}, 9), await rig.queue.destinations()];
    expect(JSON.stringify([rig.lines, stored])).not.toContain('Zk3v');
  });
});

describe('LMTP', () => {
  it.each([
    ['answers for each', '451 4.2.0 locked'],
    ['hangs up before the last', HANG_UP],
  ])('records each result if the server %s recipient', async (_, last) => {
    const hop = await rig.provider((verb) =>
      verb === '.' ? `250 2.0.0 saved\r\n552 5.2.2 over quota\r\n${last}` : undefined,
    );
    await rig.start(`host: "lmtp:inet:${hop.address}"`);
    await rig.send(1, { from: '', to: ['a@x.test', 'b@x.test', 'c@x.test'] });
    expect(await rig.logged('sent')).toMatchObject([{ to: 'a@x.test', reply: '250 2.0.0 saved' }]);
    expect([recipientsOf('bounced'), recipientsOf('deferred')]).toEqual([
      ['b@x.test'],
      ['c@x.test'],
    ]);
    expect(hop.commands('LHLO')).toHaveLength(1);
  });

  it('defers mail if the socket is missing', async () => {
    await rig.start(`host: "lmtp:unix:${store.dataDir}/missing"`);
    await rig.send(1);
    expect((await rig.logged('deferred'))[0]?.reply).toMatch(/ENOENT/);
  });

  it.skipIf(!HAS_DOVECOT)('delivers to Dovecot over TCP and a Unix socket', async () => {
    const dovecot = await Dovecot.start();
    onTestFinished(() => dovecot.stop());
    await rig.start(
      `routes: ["tcp.test:lmtp:127.0.0.1:${dovecot.port}", "unix.test:lmtp:unix:${dovecot.socket}"]`,
    );
    const to = ['ann@tcp.test', 'full@tcp.test', 'nobody@unix.test', 'bob@unix.test'];
    for (const count of [2, 4]) {
      await rig.send(1, { from: '', to, body: `Subject: lunch\r\n\r\n${'text\r\n'.repeat(500)}` });
      await rig.logged('sent', count);
    }
    for (const user of ['ann', 'bob']) {
      expect(dovecot.mailOf(user)).toEqual(
        Array(2).fill(expect.stringContaining('Subject: lunch')),
      );
    }
    expect(
      rig
        .events('bounced')
        .map(({ dsn }) => dsn)
        .sort(),
    ).toEqual(['5.1.1', '5.1.1', '5.2.2', '5.2.2']);
  });
});
