// The sending API, with Resend's own package and with curl.

import { execFile, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { promisify } from 'node:util';
import PostalMime from 'postal-mime';
import { type CreateEmailOptions, Resend } from 'resend';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { queueIdOf } from '../../../src/mail/message/queue-uuid.js';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import { certificate } from '../../harness/certificates.js';
import type { Daemon } from '../../harness/daemon.js';
import { mailConfigOf } from '../../harness/settings.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { ListsRig } from './lists-rig.js';
import { refuse } from './next-hop.js';
import { emptyStore, removeStore, startSingleStore, urlOf } from './store.js';

const MAIL = { from: 'shop@example.org', to: 'ann@example.net', subject: 'Order', text: 'Thanks' };
const HAS_CURL = spawnSync('curl', ['--version']).status === 0;
const run = promisify(execFile);

let store: Daemon;
let rig: ListsRig;
let node: SmtpNode;
let key: string;
let resend: Resend;

beforeAll(async () => {
  store = await startSingleStore();
});
beforeEach(() => emptyStore(store));
afterAll(() => removeStore(store));

function settings(smtp: object = {}, others: object = {}) {
  return { smtp: { auth: {}, api: { port: 0 }, ...smtp }, ...others };
}

async function start(smtp: object = {}, others: object = {}): Promise<void> {
  rig = await ListsRig.open(urlOf(store), {
    rcpt(to) {
      if (to.startsWith('nobody@')) refuse(550, '5.1.1 No such user');
      if (to.startsWith('busy@')) refuse(450, '4.2.1 Try again later');
    },
  });
  node = await rig.node(settings(smtp, others));
  key = await addLogin('shop');
  resend = clientWith(key);
}

async function addLogin(name: string): Promise<string> {
  return (await rig.smtp<{ apiKey: string }>(`logins add ${name} --senders example.org`)).apiKey;
}

function clientWith(apiKey: string, { apiPort } = node): Resend {
  return new Resend(apiKey, { baseUrl: `http://127.0.0.1:${apiPort}` });
}

async function post(body: unknown, headers: Record<string, string> = {}) {
  const response = await fetch(`http://127.0.0.1:${node.apiPort}/emails`, {
    method: 'POST',
    headers: { authorization: `Bearer ${key}`, ...headers },
    body: typeof body === 'string' ? body : JSON.stringify(body),
  });
  return {
    status: response.status,
    ...((await response.json()) as { id?: string; message?: string }),
  };
}

function arrival(id: string | undefined) {
  return eventually(
    'the message arrives',
    () => rig.sink.received.find(({ queueId }) => queueId === queueIdOf(id!)) ?? null,
  );
}

async function acceptedCount(): Promise<number> {
  const { out } = await rig.cli('--json queue history');
  return (JSON.parse(out) as { messages: { id: string }[] }).messages.filter(({ id }) => id).length;
}

function open(text = '', localAddress = '127.0.0.1'): Socket {
  const socket = connect({ port: node.apiPort, host: '127.0.0.1', localAddress });
  onTestFinished(() => void socket.destroy());
  socket.on('error', () => {}).write(text);
  return socket;
}

function head(bytes: number, apiKey = key): string {
  const fields = `Host: mx\r\nAuthorization: Bearer ${apiKey}\r\nContent-Length: ${bytes}`;
  return `POST /emails HTTP/1.1\r\n${fields}\r\n\r\n`;
}

const wholeRequest = (): string => head(JSON.stringify(MAIL).length) + JSON.stringify(MAIL);
const statusOn = async (socket: Socket) => Number(String(await once(socket, 'data')).slice(9, 12));

describe('a message', () => {
  it('arrives signed, with all its parts and names, and without its Bcc', async () => {
    await start({}, { bounces: { return_domains: ['bounces.example.org'] } });
    await rig.addDomain();
    const file = randomBytes(700_000);
    const logo = randomBytes(100);
    const html = `<p>${'Grüße, '.repeat(40)}</p>\n.\n<img src="cid:logo">`;
    const { data } = await resend.emails.send({
      from: '"Müller, Söhne \\"&\\" Co" <shop@example.org>',
      to: ['山田 太郎 <ann@example.net>', 'ANN@example.net'],
      cc: 'Doe, John <john@example.net>',
      bcc: 'hidden@example.net',
      replyTo: 'help@bücher.example',
      subject: 'Заказ №1 🎉',
      text: 'こんにちは\n世界',
      html,
      headers: { 'List-Unsubscribe': '<https://example.org/u?id=1>', key: 'a', value: 'b' },
      attachments: [
        { filename: 'Rechnung ä.pdf', content: file },
        { filename: 'logo.png', content: logo.toString('base64'), contentId: 'logo' },
        { filename: 'forwarded.eml', content: Buffer.from('Subject: Old\r\n\r\nHello\r\n') },
      ],
    });
    const { from, to, text } = await arrival(data?.id);
    expect(from).toBe('bounces@bounces.example.org');
    expect(to).toEqual(['ann@example.net', 'john@example.net', 'hidden@example.net']);
    expect(text).not.toContain('hidden@');
    expect(await rig.signaturesOf(text)).not.toEqual([]);
    const mail = await PostalMime.parse(Buffer.from(text, 'latin1'));
    expect(mail).toMatchObject({
      from: { name: 'Müller, Söhne "&" Co', address: 'shop@example.org' },
      to: [{ name: '山田 太郎' }, { address: 'ANN@example.net' }],
      cc: [{ name: 'Doe, John', address: 'john@example.net' }],
      replyTo: [{ address: 'help@xn--bcher-kva.example' }],
      subject: 'Заказ №1 🎉',
      messageId: `<${queueIdOf(data!.id)}@mx.test>`,
      date: expect.stringMatching(/^\d{4}-\d\d-\d\dT/),
      attachments: [
        { filename: 'logo.png', contentId: '<logo>', related: true },
        { filename: 'Rechnung ä.pdf', mimeType: 'application/pdf' },
        { filename: 'forwarded.eml', disposition: 'attachment' },
      ],
    });
    expect([mail.text?.trim(), mail.html?.trim()]).toEqual(['こんにちは\n世界', html]);
    expect(file.equals(Buffer.from(mail.attachments[1]!.content as ArrayBuffer))).toBe(true);
    expect(text).toContain('List-Unsubscribe: <https://example.org/u?id=1>\r\nkey: a\r\nvalue: b');
  });

  it('is refused as a whole, with the name of the field at fault', async () => {
    await start({ max_message_size: '1mb', max_recipients: 2 });
    const injected = 'x\r\nBcc: eve@example.net';
    const file = { content: 'AAAA' };
    const cases: [change: object, status: number, message: string][] = [
      [{ subject: injected }, 422, 'subject: must not contain line breaks'],
      [{ from: `${injected} <shop@example.org>` }, 422, 'from: must not contain line breaks'],
      [{ headers: { 'X-A': injected } }, 422, 'headers.X-A: must not contain line breaks'],
      [{ headers: { [injected]: 'x' } }, 422, 'is not the name of a header field'],
      [{ headers: { FROM: 'ceo@example.com' } }, 422, 'headers.FROM: is set from'],
      [{ attachments: [{ ...file, filename: injected }] }, 422, 'attachments.0.filename'],
      [{ attachments: [{ ...file, content_type: injected }] }, 422, 'attachments.0.content_type'],
      [{ attachments: [{ ...file, content_id: injected }] }, 422, 'attachments.0.content_id'],
      [{ attachments: [{ content: 'not base64!' }] }, 422, 'attachments.0.content: expected'],
      [{ attachments: [{ content: 'hello world' }] }, 422, 'attachments.0.content: expected'],
      [{ attachments: [{ content: Array(5_000).fill(256) }] }, 422, 'attachments.0.content'],
      [{ attachments: [{ content: 'A'.repeat(5_000) }, { content: 0 }] }, 422, 'attachments.1'],
      [{ headers: { content: 'A'.repeat(5_000) } }, 422, 'headers.content'],
      [{ attachments: [{ path: 'invoice.pdf' }] }, 422, 'attachments.0.path: is not supported'],
      [{ scheduled_at: 'in 1 hour' }, 422, 'scheduled_at: is not supported'],
      [{ to: [] }, 422, 'to: is missing'],
      [{ text: null }, 422, 'expected html or text'],
      [{ cc: ['ann'] }, 422, 'cc.0: expected one address'],
      [{ to: 'ann@example.net, bob@example.net' }, 422, 'to.0: expected one address'],
      [{ to: 'A <a@example.net>, B <b@example.net>' }, 422, 'to.0: expected one address'],
      [{ to: 'a@example.net, B <b@example.net>' }, 422, 'to.0: expected one address'],
      [{ cc: ['b@example.net', 'c@example.net'] }, 422, 'cc.1 (c@example.net): Too many'],
      [{ to: Array(101).fill('ann') }, 422, 'to: expected at most 100 addresses'],
      [{ from: 'ceo@example.com' }, 403, 'from: Sender address rejected'],
      [{ text: 'x'.repeat(2 ** 20) }, 413, 'expected at most 1048576 bytes'],
      [{ text: 'é'.repeat(450_000) }, 413, 'Message is larger than the limit'],
    ];
    for (const [change, status, message] of cases) {
      expect(await post({ ...MAIL, ...change }), message).toMatchObject({
        status,
        statusCode: status,
        message: expect.stringContaining(message),
      });
    }
    expect(await post('{"to":')).toMatchObject({ status: 400, name: 'validation_error' });
    expect((await post('['.repeat(500_000))).message).toContain('too many JSON values');
    expect(await acceptedCount()).toBe(0);
    const absent = { cc: [], tags: [], headers: [], scheduled_at: null };
    const attachments = [{ content: [104, 105], filename: 'a.txt' }];
    expect(await post({ ...MAIL, ...absent, attachments })).toMatchObject({ status: 200 });
  });

  it('may have empty optional fields, padded values and addresses in its names', async () => {
    await start();
    const { data, error } = await resend.emails.send({
      from: 'bob@example.com via Shop, Inc. <shop@example.org>',
      to: '"ann@example.net, Sales" <ann@example.net>\n',
      cc: '',
      bcc: '',
      replyTo: '',
      scheduledAt: '',
      subject: 'Order\n',
      text: '',
      attachments: [
        { filename: 'empty.csv', content: '', contentType: '', contentId: '' },
        { filename: 'indented.txt', content: '\n  aGVs\n  bG8=\n' },
      ],
    });
    expect(error).toBeNull();
    expect(await PostalMime.parse((await arrival(data?.id)).text)).toMatchObject({
      from: { name: 'bob@example.com via Shop, Inc.' },
      to: [{ name: 'ann@example.net, Sales' }],
      subject: 'Order',
      attachments: [{ mimeType: 'text/csv' }, { filename: 'indented.txt' }],
    });
  });

  it('carries files of any size as base64, as bytes, or as the JSON of a Buffer', async () => {
    await start();
    const files = [randomBytes(10), randomBytes(200_000)];
    const forms = files.flatMap((file) => [file.toString('base64'), [...file], file]);
    const attachments = forms.map((content) => ({ filename: 'счёт.pdf', content }));
    const text = JSON.stringify({ content: 'A'.repeat(5_000) });
    const { id, message } = await post({ ...MAIL, attachments, subject: 'Счёт', text });
    expect(message).toBeUndefined();
    const mail = await PostalMime.parse((await arrival(id)).text, { attachmentEncoding: 'base64' });
    expect([mail.subject, mail.text?.trim()]).toEqual(['Счёт', text]);
    expect(mail.attachments.map(({ filename, content }) => [filename, content])).toEqual(
      files.flatMap((file) => Array(3).fill(['счёт.pdf', file.toString('base64')])),
    );
  });

  it('can be looked up by its own login only', async () => {
    await start({}, { history: { subjects: true } });
    const subject = 'Ваш заказ №1042 отправлен и будет доставлен завтра';
    const sent = (await resend.emails.send({ ...MAIL, subject })).data!.id;
    const failed = (await resend.emails.send({ ...MAIL, cc: 'nobody@example.net' })).data!.id;
    const hasEvent = async (id: string, event: string) =>
      (await resend.emails.get(id)).data?.last_event === event;
    await eventually('it is delivered', () => hasEvent(sent, 'delivered'));
    await eventually('the other has bounced', () => hasEvent(failed, 'bounced'));
    expect((await resend.emails.get(sent)).data).toMatchObject({
      id: sent,
      to: [MAIL.to],
      subject,
    });
    const other = clientWith(await addLogin('новости'));
    expect((await other.emails.get(sent)).error).toMatchObject({ name: 'not_found' });
  });
});

describe('an ID', () => {
  it('works in the API and in helios-cli, as a UUID and as a queue ID', async () => {
    await start();
    const { id } = (await resend.emails.send({ ...MAIL, to: 'busy@example.net' })).data!;
    const queueId = await eventually('it is deferred', async () => {
      const { out } = await rig.cli('--json queue list --state deferred');
      return (JSON.parse(out) as { messages: { id: string }[] }).messages[0]?.id ?? null;
    });
    for (const given of [id, queueId]) {
      expect((await resend.emails.get(given)).data).toMatchObject({ id });
      const shown = JSON.parse((await rig.cli(`--json queue show ${given}`)).out);
      expect(shown).toMatchObject({ id: queueId, state: 'deferred', history: { id: queueId } });
      expect((await rig.cli(`queue history --id ${given}`)).out).toContain(queueId);
      expect((await rig.cli(`queue cat ${given}`)).code).toBe(0);
    }
    expect((await rig.cli(`queue delete ${id}`)).out).toContain('1 message deleted');
    expect((await resend.emails.get(id)).data?.last_event).toBe('canceled');
  });
});

describe('a suppressed recipient', () => {
  const GONE = 'gone@example.net';

  it('is skipped with an event, and stops neither its message nor its batch', async () => {
    await start();
    await rig.smtp(`suppressions add ${GONE}`);
    const tags = [{ name: 'order', value: '1042' }];
    const { data } = await resend.batch.send([
      { ...MAIL, tags, bcc: GONE },
      { ...MAIL, tags, to: GONE },
    ]);
    const [partly, wholly] = data!.data.map(({ id }) => id) as [string, string];
    expect((await arrival(partly)).to).toEqual([MAIL.to]);
    const statusOf = async (id: string) => (await resend.emails.get(id)).data;
    await eventually(
      'it is delivered',
      async () => (await statusOf(partly))?.last_event === 'delivered',
    );
    expect(await statusOf(wholly)).toMatchObject({ last_event: 'suppressed', to: [GONE], tags });
    const { history } = JSON.parse((await rig.cli(`--json queue show ${partly}`)).out);
    const event = (type: string) => ({ type, tags: { order: '1042' } });
    expect(history.recipients).toMatchObject([
      { to: MAIL.to, events: [event('accepted'), event('delivered')] },
      { to: GONE, events: [event('accepted'), { ...event('discarded'), suppressed: true }] },
    ]);
    expect(rig.sink.received).toHaveLength(1);
    expect((await rig.cli('queue history --outcome refused')).out).toContain('No messages');
  });

  it('does not turn a retry into a new message after the suppression has ended', async () => {
    await start();
    await rig.smtp(`suppressions add ${GONE}`);
    const mail = { ...MAIL, cc: GONE, headers: { 'Resend-Idempotency-Key': 'order/1' } };
    const { id } = await post(mail);
    expect((await arrival(id)).text).not.toMatch(/Idempotency|order\/1/i);
    await rig.smtp(`suppressions remove ${GONE}`);
    expect(await post(mail)).toEqual({ status: 200, id });
    expect(await post({ ...mail, text: 'Other' })).toMatchObject({ status: 409 });
    expect(await acceptedCount()).toBe(1);
  });
});

describe('a batch', () => {
  const numbered = (count: number): CreateEmailOptions[] =>
    Array.from({ length: count }, (_, at) => ({ ...MAIL, to: `user${at}@example.net` }));

  it('says which messages were queued, and a refused one uses no quota', async () => {
    const limits = [{ name: 'hourly', of: 'messages', by: 'user', max: 32, per: '1h' }];
    await start({}, { limits });
    const foreign = { ...MAIL, from: 'ceo@example.com' };
    const strict = await resend.batch.send([...numbered(30), foreign]);
    expect(strict.error).toMatchObject({ statusCode: 403, data: [] });
    expect(strict.error?.message).toMatch(/^message 30: from: .*; 0 of 31 messages were queued/);
    expect(await acceptedCount()).toBe(0);
    const { data } = await resend.batch.send(numbered(30));
    expect((await arrival(data?.data[29]?.id)).to).toEqual(['user29@example.net']);
    const options = { batchValidation: 'permissive' } as const;
    const some = await resend.batch.send(
      [foreign, MAIL, { ...MAIL, to: 'x' }, MAIL, MAIL],
      options,
    );
    expect(some.data?.data).toHaveLength(2);
    expect(some.data?.errors.map(({ index }) => index)).toEqual([0, 2, 4]);
    for (const over of [await resend.emails.send(MAIL), await resend.batch.send([MAIL], options)]) {
      expect(over.error).toMatchObject({ statusCode: 429, name: 'rate_limit_exceeded' });
      expect(Number(over.headers?.['retry-after'])).toBeGreaterThan(3_000);
    }
    expect(await acceptedCount()).toBe(32);
    await resend.emails.send({ ...MAIL, bcc: 'late@example.net' });
    await eventually('the history finds the refused message by a recipient', async () =>
      (await rig.cli('queue history --to late@example.net')).out.includes('refused'),
    );
    expect((await resend.batch.send(numbered(101))).error?.statusCode).toBe(422);
  });
});

describe('an idempotency key', () => {
  it('returns the first result at any node, even without quota, and refuses another body', async () => {
    const limits = [{ name: 'hourly', of: 'messages', by: 'user', max: 4, per: '1h' }];
    await start({}, { limits });
    const second = clientWith(key, await rig.node(settings({}, { limits })));
    const single = { idempotencyKey: 'order/1' };
    const [first, raced] = await Promise.all(
      [resend, second].map((one) => one.emails.send(MAIL, single)),
    );
    expect(raced!.data).toEqual({ id: first!.data!.id });
    const batch = { idempotencyKey: 'orders', batchValidation: 'permissive' } as const;
    const messages = [MAIL, { ...MAIL, from: 'shop@example.com' }, MAIL];
    const [a, c] = (await resend.batch.send(messages, batch)).data!.data;
    await rig.smtp('logins senders shop example.org example.com');
    const completed = (await second.batch.send(messages, batch)).data;
    expect(completed).toEqual({ data: [a, { id: expect.any(String) }, c], errors: [] });

    expect((await resend.emails.send(MAIL)).error?.statusCode).toBe(429);
    expect((await resend.batch.send(messages, batch)).data).toEqual(completed);
    expect((await second.emails.send(MAIL, single)).data).toEqual(first!.data);
    const conflict = { statusCode: 409, name: 'invalid_idempotent_request' };
    expect((await second.emails.send({ ...MAIL, text: 'x' }, single)).error).toMatchObject(
      conflict,
    );
    expect((await second.batch.send([MAIL], batch)).error).toMatchObject(conflict);
    expect(await post(MAIL, { 'idempotency-key': 'k'.repeat(257) })).toMatchObject({ status: 400 });
    expect(await acceptedCount()).toBe(4);
    const other = await clientWith(await addLogin('news')).emails.send(MAIL, single);
    expect(other.data!.id).not.toBe(first!.data!.id);
  });
});

describe('a key', () => {
  it('is printed with each new password, which keeps its own line', async () => {
    await start();
    for (const command of ['add re_shop --senders example.org', 'rotate re_shop --overlap 0']) {
      const { out } = await rig.cli(`smtp logins ${command}`);
      await rig.settle();
      const [password] = /^\w{40}$/m.exec(out)!;
      const [, printed] = /^Key for the sending API: (.*)$/m.exec(out)!;
      expect(printed).toBe(`re_shop:${password}`);
      expect((await clientWith(printed!).emails.send(MAIL)).error).toBeNull();
    }
  });

  it('stops working on an open connection after rotate and disable', async () => {
    await start();
    const socket = open(wholeRequest());
    expect(await statusOn(socket)).toBe(200);
    const { password } = await rig.smtp('logins rotate shop --overlap 0');
    socket.write(wholeRequest());
    expect(await statusOn(socket)).toBe(403);
    key = `shop:${password}`;
    socket.write(wholeRequest());
    expect(await statusOn(socket)).toBe(200);
    await rig.smtp('logins disable shop');
    socket.write(wholeRequest());
    expect(await statusOn(socket)).toBe(403);
    expect(await post(MAIL, { authorization: '' })).toMatchObject({ name: 'missing_api_key' });
  });

  it('admits a burst of requests beyond the default limit on connections', async () => {
    await start({ mynetworks: '192.0.2.1' }, { limits: [{ name: 'logins', max: 'unlimited' }] });
    const sockets = Array.from({ length: 150 }, () => open('GET / HTTP/1.1\r\nHost: mx\r\n\r\n'));
    // The node has then accepted all connections, so it reads their next requests together.
    await Promise.all(sockets.map(statusOn));
    for (const socket of sockets) socket.write(wholeRequest());
    expect(new Set(await Promise.all(sockets.map(statusOn)))).toEqual(new Set([200]));
  });

  it('shares the limit on guessing with AUTH', async () => {
    const limits = [{ name: 'logins', of: 'failed-logins', by: 'user', max: 2, per: '1h' }];
    await start({ auth: { allow_without_tls: true } }, { limits });
    expect(await rig.loginCode(node, 'shop', 'first')).toBe(535);
    const guess = async (password: string) =>
      (await clientWith(`shop:${password}`).emails.send(MAIL)).error?.name;
    expect(await guess('second')).toBe('invalid_api_key');
    expect(await guess('third')).toBe('rate_limit_exceeded');
    expect(await rig.loginCode(node, 'shop', 'fourth')).toBe(421);
  });

  it('is judged by the client that a listed proxy names', async () => {
    const limits = [{ name: 'logins', of: 'failed-logins', by: 'client', max: 1, per: '1h' }];
    await start({ api: { port: 0, proxies: '127.0.0.1' } }, { limits });
    const from = async (client: string, scheme: string, apiKey = key) => {
      const forwarded = { 'x-forwarded-for': client, 'x-forwarded-proto': scheme };
      return (await post(MAIL, { ...forwarded, authorization: `Bearer ${apiKey}` })).status;
    };
    expect(await from('192.0.2.1', 'http')).toBe(403);
    expect(await from('192.0.2.1', 'https', 'shop:first')).toBe(403);
    expect(await from('192.0.2.9, 192.0.2.1', 'https', 'shop:second')).toBe(429);
    expect(await from('192.0.2.2', 'https')).toBe(200);

    await rig.reload(node, settings({ proxy_from: '127.0.0.1' }));
    const balanced = () => open(`PROXY TCP4 192.0.2.3 127.0.0.1 1 2\r\n${wholeRequest()}`);
    expect(await statusOn(balanced())).toBe(403);
    expect(await statusOn(open(wholeRequest()))).toBe(400);
    const auth = { allow_without_tls: true };
    await rig.reload(node, settings({ proxy_from: '127.0.0.1', auth }));
    expect(await statusOn(balanced())).toBe(200);
  });
});

describe('the port', () => {
  it('is refused in a configuration in which nobody could use it', () => {
    expect(() => mailConfigOf('smtp: { api: { port: 8025 } }', [])).toThrow('has no users');
    const exposed = `{ smtp: { host: 0.0.0.0, api: { port: 1 } }, lists: { secret: ${'s'.repeat(40)} } }`;
    expect(() => mailConfigOf(exposed, [])).toThrow('the sending API needs TLS');
  });

  it.skipIf(!HAS_CURL)('serves curl with the reloaded certificate', async () => {
    await start();
    for (const name of ['first', 'second']) {
      const tls = certificate(temporaryDirectory(), name);
      await rig.reload(node, settings({ tls }));
      const url = `https://127.0.0.1:${node.apiPort}/emails`;
      const options = ['-sS', '--noproxy', '*', '--cacert', tls.cert, '--oauth2-bearer', key];
      const { stdout } = await run('curl', [...options, '-d', JSON.stringify(MAIL), url]);
      expect((await arrival(JSON.parse(stdout).id)).text).toContain('with HTTPS id');
    }
  });

  it('closes for maintenance, and tells an unfinished request to retry', async () => {
    await start();
    const socket = open(wholeRequest());
    await statusOn(socket);
    const request = wholeRequest().replace('Host', 'Expect: 100-continue\r\nHost');
    socket.write(request.slice(0, -1));
    expect(await statusOn(socket)).toBe(100);
    const drained = node.want('maintenance');
    await eventually('the node drains', () => node.state === 'draining');
    socket.write(request.slice(-1));
    expect(await statusOn(socket)).toBe(503);
    await drained;
    await expect(post(MAIL)).rejects.toThrow('fetch failed');
    await node.want('active');
    expect(await post(MAIL)).toMatchObject({ status: 200 });
  });

  it('stays open to others while clients hold connections and uploads', async () => {
    await start({ max_clients: 4, max_message_size: '1mb' });
    const other = await addLogin('news');
    const established = open(wholeRequest());
    await statusOn(established);
    const idle = Array.from({ length: 12 }, () => open().resume());
    await eventually('idle connections give way', () => idle.some(({ closed }) => closed));
    established.write(wholeRequest());
    expect(await statusOn(established)).toBe(200);

    const uploads: Socket[] = [];
    while (uploads.length < 2) {
      const upload = open(wholeRequest());
      await statusOn(upload);
      upload.write(head(2 ** 20) + ' '.repeat(100_000));
      uploads.push(upload);
    }
    const trickle = setInterval(() => uploads.map((one) => one.write(' '.repeat(200))), 50);
    onTestFinished(() => clearInterval(trickle));
    const large = await clientWith(other).emails.send({ ...MAIL, text: 'x\n'.repeat(200_000) });
    expect(large.error).toBeNull();
    expect(uploads.map(({ readableLength }) => readableLength)).toEqual([0, 0]);
    for (const upload of uploads) upload.destroy();
  });
});
