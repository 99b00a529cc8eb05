// Messages are checked by a content filter before they are accepted.

import { createServer, type IncomingHttpHeaders, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import type { Daemon } from '../../harness/daemon.js';
import { freePort } from '../../harness/ports.js';
import { at } from '../../integration/cli/run-cli.js';
import { largeMessage, queueIdOf, sendOne } from './client.js';
import { type Sink, startSink } from './next-hop.js';
import { type LogLine, recordingLogger, startNode, testYaml } from './node.js';
import { removeStore, startStore, urlOf } from './store.js';

let store: Daemon;
let sink: Sink;
let rspamd: Server;
let filterRequests: { readonly headers: IncomingHttpHeaders; readonly text: string }[] = [];
let nodes: SmtpNode[] = [];

const MILTER = {
  add_headers: { 'Authentication-Results': { value: 'mx.test; none', order: 0 } },
  remove_headers: { 'X-Old': 0 },
};
/** Filter verdicts, keyed by the first word of the subject. */
const VERDICTS: Readonly<Record<string, object | string>> = {
  reject: { action: 'reject', score: 20 },
  soft: { action: 'soft reject', messages: { smtp_message: 'Greylisted' } },
  marked: { action: 'add header', score: 7, milter: MILTER },
  large: { action: 'rewrite subject', subject: '[SPAM] large', milter: MILTER },
  dropped: { action: 'discard' },
  held: { action: 'quarantine' },
  broken: 'no JSON',
};

beforeAll(async () => {
  [store, sink] = await Promise.all([startStore(), startSink()]);
  rspamd = createServer((request, response) => {
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => {
      const text = Buffer.concat(chunks).toString('latin1');
      filterRequests.push({ headers: request.headers, text });
      const reply = VERDICTS[/^Subject: (\w+)/m.exec(text)?.[1] ?? ''] ?? { action: 'no action' };
      response.end(typeof reply === 'string' ? reply : JSON.stringify(reply));
    });
  });
  await new Promise<void>((resolve) => rspamd.listen(0, '127.0.0.1', resolve));
});
afterAll(async () => {
  await Promise.all([sink.close(), new Promise((resolve) => rspamd.close(resolve))]);
  await removeStore(store);
});
afterEach(async () => {
  await Promise.all(nodes.map((node) => node.stop()));
  nodes = [];
  filterRequests = [];
});

async function start(filter: string, log: LogLine[] = []): Promise<number> {
  const { port } = rspamd.address() as AddressInfo;
  const node = await startNode({
    id: 'node-1',
    storeUrl: urlOf(store),
    nextHopPort: sink.port,
    log: recordingLogger(log),
    yaml: testYaml({
      filter: `{ url: "http://127.0.0.1:${port}", ${filter} }`,
      store: '{ command_timeout: 30s }',
    }),
  });
  nodes.push(node);
  return node.smtpPort;
}

const send = (port: number, subject: string, more = ''): Promise<string> =>
  sendOne(port, { body: `X-Old: 1\r\nSubject: ${subject}\r\n${more}\r\nhello\r\n` });

it('rejects, tags or discards mail according to the filter verdict', async () => {
  const log: LogLine[] = [];
  const port = await start('', log);
  expect(await send(port, 'reject')).toBe('554 5.7.1 Spam message rejected\r\n');
  expect(await send(port, 'soft')).toBe('451 4.7.1 Greylisted\r\n');
  expect(await send(port, 'dropped')).toMatch(/^250 /);
  expect(log).toContainEqual(expect.objectContaining({ event: 'discarded' }));
  expect(await send(port, 'marked', 'X-Spam: No\r\n')).toMatch(/^250 /);
  expect(await sendOne(port, { body: largeMessage(200_000) })).toMatch(/^250 /);
  await sink.until(() => sink.received.length === 2);
  const [marked = '', large = ''] = sink.received
    .map(({ text }) => text)
    .sort((a, b) => a.length - b.length);
  expect(marked).toMatch(/^Authentication-Results: mx\.test; none\r\nReceived: /);
  expect(marked).toMatch(/\r\nSubject: marked\r\n[\s\S]*X-Spam: Yes\r\n\r\nhello\r\n$/);
  expect(marked).not.toMatch(/X-Old|X-Spam: No/);
  expect(large).toMatch(/\r\nSubject: \[SPAM\] large\r\n/);
  const lastRequest = filterRequests.at(-1)!;
  expect(large.slice(large.indexOf('\r\n\r\n'))).toBe(
    lastRequest.text.slice(lastRequest.text.indexOf('\r\n\r\n')),
  );
  expect(lastRequest.headers).toMatchObject({
    from: '<sender@example.org>',
    rcpt: '<one@example.net>',
    ip: '127.0.0.1',
    helo: 'client.test',
    'content-length': String(lastRequest.text.length),
  });
});

it('holds quarantined mail until an operator releases it', async () => {
  const log: LogLine[] = [];
  const id = queueIdOf(await send(await start('', log), 'held'));
  expect(log).toContainEqual(expect.objectContaining({ event: 'held', id }));
  expect((await at(store, 'queue', 'list', '--state', 'hold')).out).toContain(id);
  expect((await at(store, 'queue', 'release', id)).code).toBe(0);
  await sink.until(() => sink.counts().has(id));
});

it('defers mail while the filter is down, unless set to fail open', async () => {
  const strict = await start('');
  expect(await send(strict, 'broken')).toMatch(/^451 4\.7\.1 The content filter/);
  const unreachableUrl = `url: "http://127.0.0.1:${await freePort()}"`;
  const yaml = (more: string): string => testYaml({ filter: `{ ${unreachableUrl} ${more} }` });
  const plan = { id: 'node-2', storeUrl: urlOf(store), nextHopPort: sink.port };
  for (const [more, reply] of [
    ['', /^451 4\.7\.1 /],
    [', on_error: accept', /^250 /],
  ] as const) {
    const node = await startNode({ ...plan, yaml: yaml(more) });
    nodes.push(node);
    expect(await send(node.smtpPort, 'x')).toMatch(reply);
  }
  expect(await send(await start('max_size: 1kb'), 'reject', `A: ${'a'.repeat(900)}\r\n`)).toMatch(
    /^250 /,
  );
});
