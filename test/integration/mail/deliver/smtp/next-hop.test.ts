// Delivery to the next hop: error reporting, fallback servers, timeouts, TLS and SMTP extensions.

import { once } from 'node:events';
import { readFileSync, rmSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { pipeline } from 'node:stream';
import type { SMTPServerOptions } from 'smtp-server';
import { afterAll, afterEach, describe, expect, it } from 'vitest';
import { type MxHost, MxLookup } from '../../../../../src/mail/deliver/dns/mx-lookup.js';
import { NO_TLS_REQUIREMENT } from '../../../../../src/mail/deliver/dns/published-tls.js';
import { SendError } from '../../../../../src/mail/deliver/replies/send-error.js';
import type { SmarthostLogin } from '../../../../../src/mail/deliver/routing/logins.js';
import type { TlsRule } from '../../../../../src/mail/deliver/routing/route-kinds.js';
import { Channel } from '../../../../../src/mail/deliver/smtp/channel.js';
import type { NextHopSettings } from '../../../../../src/mail/deliver/smtp/connector.js';
import { NextHops } from '../../../../../src/mail/deliver/smtp/next-hop.js';
import {
  type PhaseTimeouts,
  phaseTimeouts,
} from '../../../../../src/mail/deliver/smtp/phase-limits.js';
import type { OutgoingMessage, SendResult } from '../../../../../src/mail/deliver/smtp/sending.js';
import type { DsnRequest } from '../../../../../src/mail/message/dsn.js';
import { systemMailPlatform } from '../../../../../src/mail/platform/mail-platform.js';
import { silentLogger } from '../../../../../src/observe/logger.js';
import { certificate } from '../../../../harness/certificates.js';
import { freePort } from '../../../../harness/ports.js';
import { serveSmtp, WITHOUT_TLS_OR_LOGIN } from '../../../../harness/smtp-server.js';
import { temporaryDirectory } from '../../../../harness/temporary-directory.js';

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));

let opened: { close(): unknown }[] = [];
afterEach(() => {
  for (const one of opened) one.close();
  opened = [];
});

const READS_NOTHING = '354 but reads nothing';
/** Prefix for a reply that the server delays by 500 ms. */
const DELAYED = 'late: ';

/**
 * A server that answers each command from `replies`, keyed by verb ('' is the greeting).
 * `toRecipients` overrides the replies to the first recipients.
 */
async function serve(
  replies: Readonly<Record<string, string>>,
  commands: string[] = [],
  toRecipients: string[] = [],
): Promise<number> {
  const sockets = new Set<Socket>();
  const server: Server = createServer((socket) => {
    sockets.add(socket);
    let inData = false;
    const answer = (verb: string): void => {
      if (inData && verb !== '.') return;
      const own = verb === 'RCPT' ? toRecipients.shift() : undefined;
      const reply = own ?? replies[verb] ?? '250 ok';
      inData = reply.startsWith('354');
      if (reply === READS_NOTHING) socket.pause();
      if (reply === 'close') socket.destroy();
      else if (reply.startsWith(DELAYED)) {
        setTimeout(() => socket.write(`${reply.slice(DELAYED.length)}\r\n`), 500);
      } else if (reply !== '') socket.write(`${reply}\r\n`);
    };
    socket.on('error', () => undefined);
    socket.on('data', (chunk) => {
      const lines = chunk.toString().trim().split('\r\n');
      commands.push(...lines);
      for (const line of lines) answer(line.split(' ')[0] ?? '');
    });
    answer('');
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  opened.push({ close: () => [server.close(), ...[...sockets].map((one) => one.destroy())] });
  const address = server.address();
  return typeof address === 'object' && address !== null ? address.port : 0;
}

/** Starts a server whose final reply says whether TLS was used. Resolves with its port. */
async function serveTls(options: SMTPServerOptions): Promise<number> {
  const server = await serveSmtp(options);
  opened.push(server);
  return server.port;
}

const IMPLICIT: SMTPServerOptions = { secure: true };
/** No client has this cipher by default. */
const UNSUPPORTED_CIPHER: SMTPServerOptions = {
  ciphers: 'PSK-AES128-CBC-SHA',
  maxVersion: 'TLSv1.2',
};
const LOGIN: SMTPServerOptions = {
  onAuth: ({ username }, _, done) => done(null, { user: username }),
};
const ANN: SmarthostLogin = { user: 'ann', password: 's3cret', tls: 'required' };
const GREETING = { '': '220 hop ESMTP' };

interface HopOptions {
  readonly host?: string;
  readonly port?: number;
  readonly tls?: TlsRule;
  readonly ca?: string;
  readonly timeoutMs?: number;
  /** Overrides the timeouts derived from `timeoutMs`. */
  readonly limits?: Partial<PhaseTimeouts>;
  readonly login?: SmarthostLogin;
  readonly sourceAddresses?: readonly string[];
  readonly settings?: Partial<NextHopSettings>;
  /** The domain requires TLS by DANE or MTA-STS. */
  readonly hasPolicy?: boolean;
}

const TIMEOUT_MS = 400;
const DESTINATION = {
  name: 'hop',
  domain: 'x.test',
  tls: 'none',
  usesDomainPolicy: false,
  login: null,
} as const;
const DEPENDENCIES = {
  published: { demandOf: async () => NO_TLS_REQUIREMENT },
  platform: systemMailPlatform,
  tokens: { get: async () => '', discard() {} },
  log: silentLogger,
};

/** Sends to one next hop. */
function nextHop(hop: HopOptions): { send(message: OutgoingMessage): Promise<SendResult> } {
  const { host = '127.0.0.1', port = 25, tls = 'none', timeoutMs = TIMEOUT_MS } = hop;
  const { login = null } = hop;
  const own = { ownNames: () => ['mx.test'], ownPort: () => 0 };
  const servers = new MxLookup({ ...own, dns: [], timeoutMs, port, random: () => 0.5 });
  const published = { demandOf: async () => ({ ...NO_TLS_REQUIREMENT, isRequired: true }) };
  const hops = new NextHops(settingsOf(hop), { ...DEPENDENCIES, servers, published });
  const channel = new Channel();
  opened.push(hops, { close: () => channel.disconnect() });
  const destination = {
    ...DESTINATION,
    host: { host, port },
    tls,
    login,
    sourceAddresses: hop.sourceAddresses ?? [],
    usesDomainPolicy: hop.hasPolicy === true,
  };
  return { send: (message) => hops.send(destination, message, channel) };
}

function settingsOf(hop: HopOptions): NextHopSettings {
  const { timeoutMs = TIMEOUT_MS, limits, ca } = hop;
  return {
    verify: true,
    ca,
    name: 'mx.test',
    limits: { ...phaseTimeouts(timeoutMs), ...limits },
    clientCertificate: null,
    tlsFallback: false,
    ...hop.settings,
  };
}

function message(...to: string[]) {
  async function* body(): AsyncGenerator<Buffer> {
    yield Buffer.from('Subject: x\r\n\r\nhello\r\n');
  }
  return {
    from: 'a@x.test',
    to,
    eightBit: false,
    hasUtf8Header: false,
    sizeBytes: 20,
    dsn: {},
    body,
    onEnd: () => undefined,
  };
}

async function sendError(hop: HopOptions): Promise<{ code: number; text: string }> {
  const error = await nextHop(hop)
    .send(message('b@x.test'))
    .catch((reason: unknown) => reason);
  if (!(error instanceof SendError)) throw new Error(`no SendError: ${String(error)}`);
  return { code: error.kind.code, text: error.message };
}

describe('a delivery error', () => {
  it('reports a refused connection', async () => {
    const port = await freePort();
    const text = `127.0.0.1:${port}: connect ECONNREFUSED 127.0.0.1:${port}`;
    expect(await sendError({ port })).toEqual({ code: 0, text });
  });

  it('reports a source address that this machine lacks', async () => {
    const { text } = await sendError({
      port: await serve(GREETING),
      sourceAddresses: ['192.0.2.1'],
    });
    expect(text).toContain('this machine cannot use the source address 192.0.2.1');
  });

  it.each([
    ['a closed port', 'unreachable', null],
    ['a refusal at the greeting', 'refused', { '': '421 4.7.0 too many connections' }],
    ['a wrong password', 'login', { AUTH: '535 5.7.8 no' }],
    ['a busy server at the login', 'refused', { AUTH: '421 4.3.2 busy' }],
    ['a hang-up at the login', 'refused', { AUTH: 'close' }],
  ])('reports %s to the scheduler as "%s"', async (_, signal, replies) => {
    const session = { ...GREETING, EHLO: '250-hop\r\n250 AUTH PLAIN', ...replies };
    const port = await (replies === null ? freePort() : serve(session));
    const hop = nextHop({ port, login: { ...ANN, tls: 'none' }, timeoutMs: 30_000 });
    await expect(hop.send(message('b@x.test'))).rejects.toMatchObject({ signal });
  });

  it('reports an unresolvable hostname', async () => {
    const { code, text } = await sendError({ host: 'nosuch.invalid', timeoutMs: 5_000 });
    expect(code).toBe(0);
    expect(text).toMatch(/^nosuch\.invalid:25: .*nosuch\.invalid/);
    expect(text).not.toContain('closed');
  });

  it.each([
    ['a greeting', { '': '' }, /^127\.0\.0\.1:\d+: (?:Greeting never received|Timeout)$/],
    ['an answer', { ...GREETING, MAIL: '' }, /^127\.0\.0\.1:\d+: Timeout$/],
  ])('reports a timeout waiting for %s', async (_what, replies, expected) => {
    expect((await sendError({ port: await serve(replies) })).text).toMatch(expected);
  });

  it('reports an invalid certificate', async () => {
    const { cert, key } = certificate(directory, 'unknown');
    const port = await serveTls({ cert: readFileSync(cert), key: readFileSync(key) });
    const { code, text } = await sendError({ port, tls: 'required', timeoutMs: 5_000 });
    expect(code).toBe(0);
    expect(text).toMatch(/self-signed certificate/);
  });

  it('reports that required TLS is not offered', async () => {
    const port = await serve({ ...GREETING, STARTTLS: '502 5.5.1 no' });
    expect(await sendError({ port, tls: 'required' })).toMatchObject({
      code: 0,
      text: expect.stringMatching(/502 5\.5\.1 no \(TLS failed, and this delivery requires it\)$/),
    });
  });

  it.each([
    ['refuses us', { '': '554 5.7.1 go away' }, 0, /^127\.0\.0\.1:\d+: 554 5\.7\.1 go away$/],
    ['refuses the sender', { ...GREETING, MAIL: '550 5.7.1 no' }, 550, /^550 5\.7\.1 no$/],
    ['stops before the data', { ...GREETING, DATA: '421 4.3.2 stopping' }, 421, /^421 4\.3\.2 st/],
    [
      'refuses the message on two lines',
      { ...GREETING, DATA: '354 go', '.': '554-5.6.0 bad\r\n554 5.6.0 message' },
      554,
      /^554-5\.6\.0 bad 554 5\.6\.0 message$/,
    ],
  ])('quotes the reply when the server %s', async (_what, replies, code, expected) => {
    const found = await sendError({ port: await serve(replies) });
    expect(found.code).toBe(code);
    expect(found.text).toMatch(expected);
  });

  it.each([
    ['a DATA reply other than 354', { DATA: '250 ok' }, /: DATA was answered with 250 ok$/],
    ['an extra reply', { RCPT: '250 ok\r\n250 ok', DATA: '354 go', '.': '550 no' }, /with 250 ok$/],
    ['a code that does not exist', { DATA: '354 go', '.': '999 what' }, /: 999 what$/],
    [
      'an acceptance before the data',
      { DATA: '354 go\r\n250 ok' },
      /before the end of the data: 250 ok$/,
    ],
    ['an endless reply', { MAIL: '250-more\r\n'.repeat(150_000) }, /the reply is too long$/],
    ['no code', { MAIL: 'hello' }, /: no SMTP reply: hello$/],
  ])('leaves the message to be retried if it is %s', async (_, replies, text) => {
    const port = await serve({ ...GREETING, ...replies });
    const error = await sendError({ port, timeoutMs: 30_000 });
    expect(error).toEqual({ code: 0, text: expect.stringMatching(text) });
  });

  it('reports a closed connection', async () => {
    const { code, text } = await sendError({ port: await serve({ ...GREETING, RCPT: 'close' }) });
    expect(code).toBe(0);
    expect(text).toMatch(/^127\.0\.0\.1:\d+: Connection closed unexpectedly$/);
  });

  it('is temporary if the server reports too many recipients', async () => {
    const replies = ['250 ok', '552 5.5.3 too many', '550 5.1.1 unknown'];
    const port = await serve({ ...GREETING, DATA: '354 go' }, [], replies);
    const result = await nextHop({ port }).send(message('a@x.test', 'b@x.test', 'c@x.test'));
    expect(result.accepted).toEqual(['a@x.test']);
    expect(Object.fromEntries(result.refused.map(({ to, code }) => [to, code]))).toEqual({
      'b@x.test': 452,
      'c@x.test': 550,
    });
  });

  it("is permanent if the message exceeds the server's size limit", async () => {
    const port = await serve({ ...GREETING, EHLO: '250-hop\r\n250 SIZE 10' });
    const { code, text } = await sendError({ port });
    expect(code).toBe(552);
    expect(text).toMatch(/^5\.3\.4 .* 10$/);
  });

  it.each([
    ['the text', { DATA: '354 go', '.': '554 5.7.1 spam' }, '554 5.7.1 spam'],
    ['DATA', { DATA: '451 4.3.0 no' }, '451 4.3.0 no'],
  ])('does not replace earlier per-recipient errors when %s is refused', async (_, end, text) => {
    const first = '250-hop\r\n250 PIPELINING';
    const port = await serve({ ...GREETING, EHLO: first, ...end }, [], ['450 4.2.0 later', '250']);
    const { accepted, refused } = await nextHop({ port }).send(message('a@x.test', 'b@x.test'));
    expect(accepted).toEqual([]);
    expect(Object.fromEntries(refused.map(({ to, reason }) => [to, reason]))).toEqual({
      'a@x.test': '450 4.2.0 later',
      'b@x.test': text,
    });
  });

  it('is reported per recipient if all recipients are rejected', async () => {
    let count = 0;
    const server = await serveSmtp({
      ...WITHOUT_TLS_OR_LOGIN,
      onRcptTo(_address, _session, done) {
        count += 1;
        const responseCode = count === 1 ? 450 : 550;
        done(Object.assign(new Error(`number ${count}`), { responseCode }));
      },
    });
    opened.push(server);
    const hop = nextHop({ port: server.port, timeoutMs: 5_000 });
    expect(await hop.send(message('one@x.test', 'two@x.test'))).toMatchObject({
      accepted: [],
      refused: [
        { to: 'two@x.test', code: 550, reason: '550 number 2' },
        { to: 'one@x.test', code: 450, reason: '450 number 1' },
      ],
      reply: '',
      server: `127.0.0.1:${server.port}`,
    });
  });
});

describe('a second server', () => {
  const replies = { ...GREETING, DATA: '354 go' };

  /** Starts one server for each pair of hostname and scripted replies. */
  const sendTo = async (
    hosts: readonly (readonly [string, Readonly<Record<string, string>>])[],
  ) => {
    const found = await Promise.all(
      hosts.map(async ([name, answers]) => ({
        name,
        address: '127.0.0.1',
        port: await serve({ ...replies, ...answers }),
      })),
    );
    const servers = {
      find: async () => found,
      confirm: async (_: unknown, at: MxHost) => at,
      namesOf: async () => [],
      isOurName: () => false,
    };
    const hops = new NextHops(settingsOf({}), { ...DEPENDENCIES, servers });
    const channel = new Channel();
    opened.push(hops, { close: () => channel.disconnect() });
    const send = () => hops.send({ ...DESTINATION, host: null }, message('b@x.test'), channel);
    return { send, serverAt: (at: number) => expect.stringMatching(`:${found[at]?.port}$`) };
  };

  it.each([
    ['defers the sender', { MAIL: '451 4.3.0 later' }],
    ['defers the recipient', { RCPT: '450 4.2.0 greylisted' }],
    ['defers the message', { '.': '451 4.7.1 later' }],
    ['disconnects before DATA', { RCPT: 'close' }],
  ])('gets the message if the first %s', async (_, answers) => {
    const { send, serverAt } = await sendTo([
      ['one', answers],
      ['two', {}],
    ]);
    const sent = { accepted: ['b@x.test'], refused: [], server: serverAt(1) };
    expect(await send()).toMatchObject(sent);
    // The connection to the second is still open.
    expect(await send()).toMatchObject(sent);
  });

  it('is preferably a different host, and is the last server tried', async () => {
    const busy = { RCPT: '450 4.2.0 first' };
    const { send, serverAt } = await sendTo([
      ['one', busy],
      ['one', {}],
      ['two', { RCPT: '450 4.2.0 second' }],
      ['three', {}],
    ]);
    const refused = [{ to: 'b@x.test', code: 450, reason: '450 4.2.0 second' }];
    expect(await send()).toMatchObject({ accepted: [], refused, server: serverAt(2) });
  });

  it.each([
    ['may have the message', { '.': 'close' }, /Connection closed unexpectedly$/],
    ['rejects the sender permanently', { MAIL: '550 5.7.1 no' }, /^550 5\.7\.1 no$/],
  ])('is not tried if the first %s', async (_, answers, reason) => {
    const { send } = await sendTo([
      ['one', answers],
      ['two', {}],
    ]);
    await expect(send()).rejects.toThrow(reason);
  });

  it("that is unreachable does not mask the first server's reply", async () => {
    const { send } = await sendTo([
      ['one', { MAIL: '451 4.3.0 later' }],
      ['two', { '': 'close' }],
    ]);
    await expect(send()).rejects.toMatchObject({ kind: { code: 451 }, message: '451 4.3.0 later' });
  });
});

describe('the timeout', () => {
  const replies = { ...GREETING, DATA: '354 go' };

  it.each<[keyof PhaseTimeouts, Readonly<Record<string, string>>]>([
    ['greetingMs', { '': '' }],
    ['mailMs', { ...replies, MAIL: '' }],
    ['rcptMs', { ...replies, RCPT: '' }],
    ['rcptMs', { ...replies, EHLO: '250-hop\r\n250 PIPELINING', RCPT: '', DATA: '' }],
    ['dataMs', { ...replies, DATA: '' }],
    ['blockMs', { ...replies, DATA: READS_NOTHING }],
    ['endMs', { ...replies, '.': '' }],
  ])('%s is separate from the others', async (phase, answers) => {
    const port = await serve(answers);
    async function* body(): AsyncGenerator<Buffer> {
      const count = phase === 'blockMs' ? 400 : 1;
      for (let at = 0; at < count; at += 1) yield Buffer.from(`${'x'.repeat(65_534)}\r\n`);
    }
    const hop = nextHop({ port, timeoutMs: 0, limits: { [phase]: 100 } });
    const sending = hop.send({ ...message('b@x.test'), body });
    await expect(sending).rejects.toThrow(/: (?:Greeting never received|Timeout)$/);
  });

  it('for the reply to the final dot is separate, to avoid duplicate delivery', async () => {
    const port = await serve({ ...replies, '.': `${DELAYED}250 ok` });
    expect(await nextHop({ port, timeoutMs: 100 }).send(message('b@x.test'))).toMatchObject({
      accepted: ['b@x.test'],
    });
  });

  it('for the greeting is separate from the connect timeout', async () => {
    const port = await serve({ ...replies, '': `${DELAYED}220 hop` });
    const hop = nextHop({ port, timeoutMs: 0, limits: { connectMs: 100 } });
    expect(await hop.send(message('b@x.test'))).toMatchObject({ accepted: ['b@x.test'] });
  });
});

describe('TLS', () => {
  const files = certificate(directory, 'hop');
  const server = { cert: readFileSync(files.cert), key: readFileSync(files.key) };
  const replyOf = async (hop: HopOptions): Promise<string> =>
    (await nextHop({ ...hop, timeoutMs: 5_000 }).send(message('b@x.test'))).reply;

  it.each<[string, TlsRule, object, HopOptions, RegExp]>([
    ['accepts any certificate when opportunistic', 'opportunistic', {}, {}, /encrypted/],
    ['verifies the certificate when required', 'required', {}, withCa(), /encrypted/],
    ['begins with the connection if it is implicit', 'implicit', IMPLICIT, withCa(), /encrypted/],
    ['is not used if the rule says so', 'none', {}, {}, /readable/],
    ['is enough for a login', 'opportunistic', LOGIN, { login: ANN }, /encrypted/],
  ])('%s', async (_, tls, options, hop, expected) => {
    const port = await serveTls({ ...server, ...options });
    expect(await replyOf({ ...hop, port, tls })).toMatch(expected);
  });

  it('does not fall back to plaintext if the offered STARTTLS fails', async () => {
    const reason = /\(TLS failed; next_hop\.tls_fallback can allow plaintext\)$/;
    const offer = { ...GREETING, EHLO: '250-hop\r\n250 STARTTLS', DATA: '354 go' };
    const ports = [
      await serveTls({ ...server, ...UNSUPPORTED_CIPHER }),
      await serve({ ...offer, STARTTLS: '454 4.7.0 not now' }),
      await serve({ ...offer, STARTTLS: '220 but no handshake follows' }),
    ];
    for (const port of ports) {
      const found = await sendError({ port, tls: 'opportunistic', limits: { greetingMs: 300 } });
      expect(found).toEqual({ code: 0, text: expect.stringMatching(reason) });
      expect(await replyOf({ port, tls: 'none' })).toMatch(/readable|ok/);
    }
  });

  const RETRY = { ...message('b@x.test'), attempt: 2 };
  const FALLBACK: HopOptions = {
    tls: 'opportunistic',
    timeoutMs: 5_000,
    settings: { tlsFallback: true },
  };
  const OFFER = { ...GREETING, EHLO: '250-hop\r\n250 STARTTLS', DATA: '354 go' };
  const clientCertificate = { cert: String(server.cert), key: String(server.key) };

  it.each(['454 4.7.0 not now', 'close', '220 no handshake follows', ''])(
    'falls back to plaintext only for retries after the STARTTLS reply %j',
    async (STARTTLS) => {
      const port = await serve({ ...OFFER, STARTTLS });
      const hop = nextHop({ ...FALLBACK, port, timeoutMs: 1_000 });
      expect(await hop.send(RETRY)).toMatchObject({ accepted: ['b@x.test'] });
      await expect(hop.send(message('b@x.test'))).rejects.toThrow(/tls_fallback applies from/);
    },
  );

  it.each<[string, HopOptions]>([
    ['the default settings', { settings: {} }],
    ['a login', { login: { ...ANN, tls: 'none' } }],
    ['a client certificate', { settings: { tlsFallback: true, clientCertificate } }],
    ['required TLS', { tls: 'required' }],
    ['implicit TLS', { tls: 'implicit' }],
    ['DANE or MTA-STS', { hasPolicy: true }],
  ])('never falls back to plaintext with %s', async (_, hop) => {
    const port = await serve({ ...OFFER, STARTTLS: '454 4.7.0 not now' });
    await expect(nextHop({ ...FALLBACK, ...hop, port }).send(RETRY)).rejects.toMatchObject({
      kind: { is: 'unanswered' },
    });
  });

  it('is still used for a retry if it works', async () => {
    const hop = nextHop({ ...FALLBACK, port: await serveTls(server) });
    expect((await hop.send(RETRY)).reply).toMatch(/encrypted/);
  });

  it.each<TlsRule>(['required', 'implicit'])(
    'presents the client certificate (%s)',
    async (tls) => {
      const port = await serveTls({
        ...server,
        secure: tls === 'implicit',
        ca: server.cert,
        requestCert: true,
        rejectUnauthorized: true,
      });
      const hop = { ...withCa(), port, tls };
      expect(await replyOf({ ...hop, settings: { clientCertificate } })).toMatch(/encrypted/);
      await expect(replyOf(hop)).rejects.toMatchObject({ kind: { is: 'unanswered' } });
    },
  );

  it('ignores replies that were injected before the handshake', async () => {
    const port = await serveTls(server);
    const relay = createServer((client) => {
      const upstream = connect(port, '127.0.0.1');
      for (const socket of [client, upstream]) socket.on('error', () => undefined);
      client.pipe(upstream).on('data', (chunk: Buffer) => {
        client.write(/^220 .*TLS/.test(String(chunk)) ? `${chunk}421 injected\r\n` : chunk);
      });
    });
    opened.push(relay);
    await new Promise<void>((resolve) => relay.listen(0, '127.0.0.1', resolve));
    expect(
      await replyOf({ port: (relay.address() as AddressInfo).port, tls: 'opportunistic' }),
    ).toMatch(/encrypted/);
  });

  it.each(['PLAIN', 'LOGIN', 'CRAM-MD5'])(
    'protects a login with AUTH %s, which fails with a wrong password',
    async (method) => {
      const port = await serveTls({
        ...server,
        authMethods: [method],
        onAuth(auth, _, done) {
          const isRight =
            auth.method === 'CRAM-MD5'
              ? auth.validatePassword(ANN.password)
              : 'password' in auth && auth.password === ANN.password;
          done(isRight && auth.username === ANN.user ? null : new Error('wrong'), { user: 'ann' });
        },
      });
      expect(await replyOf({ port, tls: 'opportunistic', login: ANN })).toMatch(/encrypted/);
      await expect(
        replyOf({ port, tls: 'opportunistic', login: { ...ANN, password: 'other' } }),
      ).rejects.toThrow(/535/);
    },
  );

  it('version 1.0 is accepted only for opportunistic TLS without a login', async () => {
    const old = {
      minVersion: 'TLSv1',
      maxVersion: 'TLSv1',
      ciphers: 'DEFAULT:@SECLEVEL=0',
    } as const;
    const port = await serveTls({ ...server, ...old, ...LOGIN });
    expect(await replyOf({ port, tls: 'opportunistic' })).toMatch(/encrypted/);
    await expect(replyOf({ ...withCa(), port, tls: 'required' })).rejects.toThrow(/protocol/);
    await expect(replyOf({ port, tls: 'opportunistic', login: ANN })).rejects.toThrow(/protocol/);
  });

  it('begins with a hello that fits one packet, and can still be post-quantum', async () => {
    const port = await serveTls({ ...server, ...IMPLICIT, ecdhCurve: 'X25519MLKEM768' });
    let helloBytes = 0;
    const firewall = createServer((socket) => {
      socket.once('data', (record: Buffer) => (helloBytes = 5 + record.readUInt16BE(3)));
      pipeline(socket, connect(port, '127.0.0.1'), socket, () => {});
    });
    await once(firewall.listen(0, '127.0.0.1'), 'listening');
    opened.push(firewall);
    const at = (firewall.address() as AddressInfo).port;
    expect(await replyOf({ ...withCa(), port: at, tls: 'implicit' })).toMatch(/encrypted/);
    expect(helloBytes).toBeLessThan(1_200);
  });

  function withCa(): HopOptions {
    return { ca: readFileSync(files.cert, 'utf8') };
  }
});

describe('a password', () => {
  const replies = { ...GREETING, EHLO: '250-hop\r\n250 AUTH PLAIN', DATA: '354 go' };

  it.each<[SmarthostLogin['tls'], boolean]>([
    ['required', false],
    ['none', true],
  ])('with the TLS rule %s is sent in plaintext: %s', async (tls, isSent) => {
    const commands: string[] = [];
    const port = await serve({ ...replies, AUTH: '235 ok' }, commands);
    const hop = nextHop({ port, tls: 'none', login: { ...ANN, tls } });
    const result = await hop.send(message('b@x.test')).catch((error: Error) => error.message);
    expect(commands.some((line) => line.startsWith('AUTH'))).toBe(isSent);
    if (!isSent) expect(result).toMatch(/: no TLS; refusing to send the password in plaintext$/);
  });

  it('is redacted from the error if the server echoes it', async () => {
    const word = Buffer.from('\0ann\0s3cret').toString('base64');
    const port = await serve({ ...replies, AUTH: `535 5.7.8 no AUTH PLAIN ${word} (s3cret)` });
    const { code, text } = await sendError({ port, login: { ...ANN, tls: 'none' } });
    expect(code).toBe(0);
    expect(text).toMatch(/: 535 5\.7\.8 no AUTH PLAIN \(redacted\) \(\(redacted\)\)$/);
  });
});

describe('a message', () => {
  it('reaches a server that only knows HELO', async () => {
    const port = await serve({ ...GREETING, EHLO: '500 what', DATA: '354 go' });
    expect((await nextHop({ port }).send(message('b@x.test'))).accepted).toEqual(['b@x.test']);
  });

  it('fails permanently if the server refuses it in the middle of the data', async () => {
    const server = createServer((socket) => {
      socket.on('error', () => undefined).write('220 hop\r\n');
      socket.on('data', (chunk) => {
        if (String(chunk).startsWith('text')) socket.end('552 5.3.4 enough');
        else socket.write(String(chunk).startsWith('DATA') ? '354 go\r\n' : '250 ok\r\n');
      });
    });
    opened.push(server);
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    async function* body(): AsyncGenerator<Buffer> {
      yield Buffer.from('text\r\n');
      await new Promise(() => {});
    }
    const hop = nextHop({ port: (server.address() as AddressInfo).port, timeoutMs: 5_000 });
    await expect(hop.send({ ...message('b@x.test'), isAscii: true, body })).rejects.toMatchObject({
      kind: { code: 552 },
    });
  });

  it('that is nested too deeply for conversion fails permanently, without a final dot', async () => {
    const commands: string[] = [];
    const port = await serve({ ...GREETING, DATA: '354 go' }, commands);
    async function* body(): AsyncGenerator<Buffer> {
      yield Buffer.from(
        `${'Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n'.repeat(101)}é`,
      );
    }
    const { refused } = await nextHop({ port }).send({ ...message('b@x.test'), body });
    expect(refused).toMatchObject([{ code: 554, reason: expect.stringMatching(/^5\.6\.5 /) }]);
    expect(commands).not.toContain('.');
  });

  it('has the DSN parameters of each recipient if the server offers DSN', async () => {
    const commands: string[] = [];
    const port = await serve({ ...GREETING, EHLO: '250-hop\r\n250 DSN', DATA: '354 go' }, commands);
    const dsn: DsnRequest = {
      full: true,
      envid: 'a+b',
      recipients: {
        'a@x.test': { notify: ['SUCCESS', 'DELAY'], orcpt: 'rfc822;ö=a@y.test' },
        'c@x.test': { notify: ['NEVER'] },
      },
    };
    const sent = { ...message('a@x.test', 'b@x.test', 'c@x.test'), dsn };
    expect(await nextHop({ port }).send(sent)).toMatchObject({ notifies: true });
    expect(commands.filter((line) => /^(?:MAIL|RCPT)/.test(line))).toEqual([
      'MAIL FROM:<a@x.test> RET=FULL ENVID=a+2Bb',
      'RCPT TO:<a@x.test> NOTIFY=SUCCESS,DELAY ORCPT=rfc822;+C3+B6+3Da@y.test',
      'RCPT TO:<b@x.test>',
      'RCPT TO:<c@x.test> NOTIFY=NEVER',
    ]);
  });

  it('is sent without SMTPUTF8 only to addresses that do not need it', async () => {
    const commands: string[] = [];
    const port = await serve({ ...GREETING, DATA: '354 go' }, commands);
    const result = await nextHop({ port }).send(message('a@exämple.test', 'ü@x.test'));
    expect(result).toMatchObject({
      accepted: ['a@exämple.test'],
      refused: [{ to: 'ü@x.test', code: 553, reason: expect.stringMatching(/^5\.6\.7 /) }],
      notifies: false,
    });
    expect(commands).toContain('RCPT TO:<a@xn--exmple-cua.test>');
  });

  it.each<[DsnRequest, string]>([
    [{ full: true }, ' RET=FULL'],
    [{ full: false }, ' RET=HDRS'],
    [{}, ''],
  ])('with the DSN request %j adds "%s" to MAIL FROM', async (dsn, expected) => {
    const commands: string[] = [];
    const port = await serve({ ...GREETING, EHLO: '250-hop\r\n250 DSN', DATA: '354 go' }, commands);
    await nextHop({ port }).send({ ...message('b@x.test'), dsn });
    expect(commands).toContain(`MAIL FROM:<a@x.test>${expected}`);
  });

  it('with a UTF-8 header is sent only to servers that support it', async () => {
    const commands: string[] = [];
    const offer = { ...GREETING, EHLO: '250-hop\r\n250 SMTPUTF8', DATA: '354 go' };
    const sent = { ...message('b@x.test'), hasUtf8Header: true };
    const hop = nextHop({ port: await serve(offer, commands) });
    await hop.send(sent);
    await hop.send({ ...sent, from: 'ü@x.test' });
    await hop.send(message('b@x.test'));
    expect(commands.filter((line) => line.startsWith('MAIL'))).toEqual([
      'MAIL FROM:<a@x.test> SMTPUTF8',
      'MAIL FROM:<ü@x.test> SMTPUTF8',
      'MAIL FROM:<a@x.test>',
    ]);
    const old = nextHop({ port: await serve({ ...GREETING, DATA: '354 go' }) });
    expect(await old.send(sent)).toMatchObject({
      accepted: [],
      refused: [{ code: 550, reason: expect.stringMatching(/^5\.6\.9 .*\(SMTPUTF8\)$/) }],
    });
  });

  it.each([
    ['250-hop\r\n250 8BITMIME', '8bit', 'é'],
    ['250 hop', 'quoted-printable', '=C3=A9'],
  ])('with 8-bit text, given %j, is encoded as %s', async (offer, encoding, text) => {
    const commands: string[] = [];
    const port = await serve({ ...GREETING, EHLO: offer, DATA: '354 go' }, commands);
    async function* body(): AsyncGenerator<Buffer> {
      yield Buffer.from('Content-Transfer-Encoding: 8bit\r\n\r\né\r\n');
    }
    await nextHop({ port }).send({ ...message('b@x.test'), eightBit: true, body });
    expect(commands).toContain(`Content-Transfer-Encoding: ${encoding}`);
    expect(commands).toContain(text);
  });
});
