// Undeliverable messages bounce exactly once, and the mail log records each outcome.

import type { ChildProcess } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import type { Daemon } from '../../harness/daemon.js';
import { freePort } from '../../harness/ports.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { largeMessage, queueIdOf, sendOne } from './client.js';
import { type Received, refuse, type Sink, startSink } from './next-hop.js';
import {
  endProcess,
  httpJson,
  type LogLine,
  recordingLogger,
  registeredPorts,
  spawnNode,
  startNode,
  testYaml,
} from './node.js';
import { emptyStore, removeStore, startStore, storeClient, urlOf } from './store.js';

const SENDER = 'sender@example.org';

describe('a message that cannot be delivered', () => {
  let store: Daemon;
  let sink: Sink;
  let nodes: SmtpNode[] = [];
  let lines: LogLine[] = [];
  let refused: string[] = [];

  beforeAll(async () => {
    store = await startStore();
  });
  afterAll(() => removeStore(store));

  beforeEach(async () => {
    await emptyStore(store);
    lines = [];
    refused = [];
    sink = await startSink({
      rcpt: (address) => {
        refused.push(address);
        if (address.startsWith('bad')) refuse(550, '5.1.1 no such user');
        if (address.startsWith('full')) refuse(452, '4.2.2 mailbox full');
        refused.pop();
      },
    });
  });

  afterEach(async () => {
    await Promise.all(nodes.map((node) => node.stop()));
    nodes = [];
    await sink.close();
  });

  const start = async (
    queue: string,
    nextHopPort = sink.port,
    more: Readonly<Record<string, string>> = {},
  ): Promise<SmtpNode> => {
    const yaml = testYaml({ queue, ...more });
    const log = recordingLogger(lines);
    const node = await startNode({ id: 'node-1', storeUrl: urlOf(store), nextHopPort, yaml, log });
    nodes.push(node);
    return node;
  };
  const bounces = (): Received[] => sink.received.filter((one) => one.from === '');
  const logLinesFor = (id: string): LogLine[] => lines.filter((line) => line.id === id);
  const waitForEmptyQueue = (node: SmtpNode): Promise<unknown> =>
    eventually('the queue is empty', async () => {
      const queue = await httpJson(node.httpPort, '/queue');
      return queue.pending === 0 && queue.leased === 0;
    });

  it('bounces immediately, only for the rejected recipients', async () => {
    const node = await start('{ retry_schedule: [200ms] }');
    const to = ['good@x.test', 'bad1@x.test', 'full@x.test', 'bad2@x.test'];
    const id = queueIdOf(
      await sendOne(node.smtpPort, { to, body: 'Subject: Plans\r\n\r\nhi\r\n' }),
    );
    await sink.until(() => bounces().length === 2);
    await waitForEmptyQueue(node);
    const [first, second] = bounces();
    expect([first?.to, second?.to]).toEqual([[SENDER], [SENDER]]);
    const reportedRecipients = (text = ''): string[] =>
      text.match(/(?<=^Final-Recipient: rfc822; ).*$/gm) ?? [];
    expect(reportedRecipients(first?.text.replaceAll('\r', ''))).toEqual([
      'bad1@x.test',
      'bad2@x.test',
    ]);
    expect(reportedRecipients(second?.text.replaceAll('\r', ''))).toEqual(['full@x.test']);
    expect(first?.text).toContain(
      '\r\nStatus: 5.1.1\r\nRemote-MTA: dns; 127.0.0.1\r\nDiagnostic-Code: smtp; 550 5.1.1 no such',
    );
    expect(first?.text).toContain('\r\nSubject: Plans\r\n');
    expect(second?.text).toContain('\r\nStatus: 4.2.2\r\n');
    expect(sink.received.filter((one) => one.from !== '').map((one) => one.to)).toEqual([
      ['good@x.test'],
    ]);
    expect(logLinesFor(id).map(({ event, to: whom, reply }) => [event, whom, reply])).toEqual([
      ['accepted', to, undefined],
      ['sent', 'good@x.test', '250 kept'],
      ['deferred', 'full@x.test', '452 4.2.2 mailbox full'],
      ['bounced', 'bad1@x.test', '550 5.1.1 no such user'],
      ['bounced', 'bad2@x.test', '550 5.1.1 no such user'],
      ['notified', undefined, undefined],
      ['bounced', 'full@x.test', '452 4.2.2 mailbox full'],
      ['notified', undefined, undefined],
    ]);
    const relay = `127.0.0.1:${sink.port}`;
    expect(logLinesFor(id).at(-2)).toMatchObject({ from: SENDER, relay, attempt: 2, dsn: '4.2.2' });
    expect(logLinesFor(id).at(-1)).toMatchObject({ bounce: second?.queueId });
    expect(logLinesFor(second?.queueId ?? '')).toMatchObject([
      { event: 'accepted', from: '', to: [SENDER] },
      { event: 'sent', from: '', to: SENDER },
    ]);
  });

  it('bounces at its maximum age, with the actual delivery error', async () => {
    const port = await freePort();
    const node = await start('{ max_age: 300ms }', port);
    const id = queueIdOf(await sendOne(node.smtpPort));
    const bounced = await eventually('the message has bounced', () => {
      return logLinesFor(id).find((line) => line.event === 'bounced') ?? null;
    });
    expect(bounced).toMatchObject({
      to: 'one@example.net',
      reply: `127.0.0.1:${port}: connect ECONNREFUSED 127.0.0.1:${port}`,
    });
    const { last_failed } = await httpJson(node.httpPort, '/queue');
    expect(last_failed).toMatchObject([
      { id, reason: expect.stringMatching(/^too old .*REFUSED/) },
    ]);
  });

  it('does not bounce early after repeated queue flushes', async () => {
    const metrics = '{ host: 127.0.0.1, token: pw }';
    const node = await start('{ retry_schedule: [1h] }', sink.port, { metrics });
    const id = queueIdOf(await sendOne(node.smtpPort, { to: ['full@x.test'] }));
    const url = `http://127.0.0.1:${node.httpPort}/queue/retry?all=true`;
    const headers = { authorization: 'Bearer pw' };
    for (let attempt = 1; attempt <= 6; attempt += 1) {
      await eventually('the message is deferred', () => logLinesFor(id).length === 1 + attempt);
      await eventually('the retry request is accepted', async () => {
        const response = await fetch(url, { method: 'POST', headers });
        return ((await response.json()) as { changed: number }).changed === 1;
      });
    }
    await eventually('the last retry is logged', () => logLinesFor(id).length === 8);
    expect(logLinesFor(id).map(({ event }) => event)).toEqual([
      'accepted',
      ...Array(7).fill('deferred'),
    ]);
    expect(logLinesFor(id).at(-1)?.retryInMs).toBeGreaterThan(3_000_000);
  });

  it('causes no double bounce: a failed bounce is kept and logged', async () => {
    const node = await start('{}');
    const id = queueIdOf(await sendOne(node.smtpPort, { from: 'bad@y.test', to: ['bad@x.test'] }));
    const failed = await eventually('the bounce has failed', () => {
      return lines.find((line) => line.event === 'bounced' && line.from === '') ?? null;
    });
    await waitForEmptyQueue(node);
    expect(failed).toMatchObject({ to: 'bad@y.test', reply: '550 5.1.1 no such user' });
    expect(logLinesFor(id).at(-1)).toMatchObject({ event: 'notified', bounce: failed.id });
    expect(logLinesFor(String(failed.id)).at(-1)).toBe(failed);
    await sleep(200);
    // The bounce is refused on the reused connection, and again on a fresh one.
    expect(refused).toEqual(['bad@x.test', 'bad@y.test', 'bad@y.test']);
    const { failed: count, last_failed } = await httpJson(node.httpPort, '/queue');
    expect(count).toBe(2);
    expect(last_failed).toMatchObject([{ id: failed.id }, { id }]);
  });

  it('bounces if a body part is missing from the store', async () => {
    const accepting = await start('{ concurrency: 0 }');
    const body = largeMessage(100_000);
    const id = queueIdOf(await sendOne(accepting.smtpPort, { body }));
    const redis = storeClient(store);
    expect(await redis.del(`helios:mail:{bodies}:job:${id}:0`)).toBe(1);
    redis.disconnect();
    await start('{}');
    await sink.until(() => bounces().length === 1);
    expect(bounces()[0]?.text).toContain('part 0 of the message is not in the store');
  });

  it('is neither lost nor bounced twice when nodes are killed repeatedly', async () => {
    const directory = temporaryDirectory();
    const yamlFile = join(directory, 'node.yaml');
    writeFileSync(yamlFile, testYaml({ queue: '{ lease: 500ms }' }));
    const accepted = new Set<string>();
    let child: ChildProcess | null = null;
    try {
      for (let round = 0; round < 4; round += 1) {
        const id = `victim-${round}`;
        child = spawnNode({ id, storeUrl: urlOf(store), nextHopPort: sink.port }, yamlFile);
        const { smtp_port: port } = await registeredPorts(id, store);
        const send = async (): Promise<void> => {
          const reply = await sendOne(port, { to: ['good@x.test', 'bad@x.test'] });
          if (reply.startsWith('250 ')) accepted.add(queueIdOf(reply));
        };
        const load = Promise.all(Array.from({ length: 20 }, send));
        await eventually('some messages are accepted', () => accepted.size > round * 20 + 5);
        await endProcess(child, 'SIGKILL');
        await load;
      }
    } finally {
      if (child !== null) await endProcess(child, 'SIGKILL');
      rmSync(directory, { recursive: true });
    }
    await waitForEmptyQueue(await start('{ lease: 500ms }'));
    const bouncedIds = bounces().map(
      ({ text }) => /^X-Helios-Queue-Id: (.*)\r\nArr/m.exec(text)?.[1],
    );
    const missing = [...accepted].filter((id) => !bouncedIds.includes(id));
    expect(missing).toEqual([]);
    // A bounce is created once for each message. Only its own delivery may be repeated.
    const ids = new Map(bounces().map((one, at) => [one.queueId, bouncedIds[at]]));
    expect(new Set(ids.values()).size).toBe(ids.size);
  });
});
