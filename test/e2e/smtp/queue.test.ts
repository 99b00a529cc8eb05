// The queue under failure: nothing that got 250 is lost, and duplicates come only where they are
// documented.

import type { ChildProcess } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import type { Daemon } from '../../harness/daemon.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { queueIdOf, SmtpClient, sendOne } from './client.js';
import { refuse, type Sink, startSink } from './next-hop.js';
import { endProcess, httpJson, registeredPorts, spawnNode, startNode, testYaml } from './node.js';
import { emptyStore, removeStore, startStore, storeClient, urlOf } from './store.js';

describe('mail queue', () => {
  let store: Daemon;
  let sink: Sink | null = null;
  let nodes: SmtpNode[] = [];
  let children: ChildProcess[] = [];

  beforeAll(async () => {
    store = await startStore();
  });
  afterAll(() => removeStore(store));
  beforeEach(() => emptyStore(store));

  afterEach(async () => {
    await Promise.all(children.map((child) => endProcess(child, 'SIGKILL')));
    await Promise.all(nodes.map((node) => node.stop()));
    await sink?.close();
    nodes = [];
    children = [];
    sink = null;
  });

  const start = async (id: string, nextHopPort: number, yaml = testYaml({})): Promise<SmtpNode> => {
    const node = await startNode({ id, storeUrl: urlOf(store), nextHopPort, yaml });
    nodes.push(node);
    return node;
  };
  const remainingJobKeys = async (): Promise<string[]> => {
    const redis = storeClient(store);
    const keys = await redis.keys('helios:mail:*');
    redis.disconnect();
    return keys.filter((key) => /:(job:.*|state)$/.test(key)).sort();
  };

  it('adds a Received header, the queue ID and missing headers', async () => {
    sink = await startSink();
    const node = await start('node-1', sink.port);
    const reply = await sendOne(node.smtpPort, { to: ['a@example.net', 'b@example.net'] });
    const id = queueIdOf(reply);
    await sink.until(() => sink?.received.length === 1);
    const [message] = sink.received;
    expect(message?.to).toEqual(['a@example.net', 'b@example.net']);
    expect(message?.from).toBe('sender@example.org');
    expect(message?.text).toMatch(
      new RegExp(
        `^Received: from client\\.test \\(localhost \\[127\\.0\\.0\\.1\\]\\)\r\n` +
          `\tby mx\\.test \\(Helios, node node-1\\) ` +
          `with ESMTP id ${id};\r\n\t\\w{3}, .* \\+0000\r\nX-Helios-Queue-Id: ${id}\r\n` +
          `Subject: test\r\nFrom: <sender@example\\.org>\r\nDate: .*\r\n` +
          `Message-ID: <${id}@mx\\.test>\r\n\r\nhello\r\n$`,
      ),
    );
    await eventually('no job keys remain', async () => (await remainingJobKeys()).length === 0);
  });

  it('preserves a null sender and an internationalized address', async () => {
    sink = await startSink();
    const node = await start('node-1', sink.port);
    const client = SmtpClient.open(node.smtpPort);
    await client.reply();
    await client.say('EHLO client.test');
    expect(await client.say('MAIL FROM:<> SMTPUTF8 BODY=8BITMIME')).toMatch(/^250 /);
    const name = Buffer.from('jösé@exämple.net').toString('latin1');
    expect(await client.say(`RCPT TO:<${name}>`)).toMatch(/^250 /);
    await client.say('DATA');
    expect(await client.say('Subject: bounce\r\n\r\nx\r\n.')).toMatch(/^250 /);
    client.end();
    await sink.until(() => sink?.received.length === 1);
    expect(sink.received[0]?.from).toBe('');
    expect(sink.received[0]?.to).toEqual(['jösé@exämple.net']);
  });

  it('delivers a message of many parts unchanged, with dots and 8-bit bytes', async () => {
    sink = await startSink();
    const node = await start('node-1', sink.port);
    const line = `..${'x\xe9'.repeat(300)}\r\n`;
    const body = `Message-ID: <mine@x>\r\nDate: now\r\nFrom: me@x\r\n\r\n${line.repeat(700)}`;
    expect(await sendOne(node.smtpPort, { body })).toMatch(/^250 /);
    await sink.until(() => sink?.received.length === 1);
    const text = sink.received[0]?.text ?? '';
    // Dot-unstuffing removes the first of the two leading dots.
    expect(text.slice(text.indexOf('Message-ID:'))).toBe(body.replaceAll('\r\n..', '\r\n.'));
    await eventually('all parts are gone', async () => (await remainingJobKeys()).length === 0);
  });

  it('keeps every message that got 250 when the store is killed and restarted', async () => {
    sink = await startSink();
    // No lease expires while the store is down.
    const queue = '{ concurrency: 4, lease: 60s }';
    const yaml = testYaml({ store: '{ command_timeout: 500ms }', queue });
    const ports: number[] = [];
    for (const id of ['node-1', 'node-2']) ports.push((await start(id, sink.port, yaml)).smtpPort);
    const accepted = new Set<string>();
    const refused: string[] = [];
    let running = true;
    const client = async (port: number): Promise<void> => {
      while (running) {
        const reply = await sendOne(port);
        if (reply.startsWith('250 ')) accepted.add(queueIdOf(reply));
        else refused.push(reply);
      }
    };
    const clients = Array.from({ length: 16 }, (_, at) => client(ports[at % 2] ?? 0));
    await eventually('load is flowing', () => accepted.size > 50);
    await store.kill();
    await eventually('mail is refused', () => refused.length > 10);
    const before = accepted.size;
    await store.start();
    await eventually('mail flows again', () => accepted.size > before + 50);
    running = false;
    await Promise.all(clients);
    expect(refused.every((reply) => reply.startsWith('451 4.3.0 '))).toBe(true);
    const lost = (): string[] => [...accepted].filter((id) => !sink?.counts().has(id));
    await eventually('all accepted mail has arrived', () => lost().length === 0);
    // No worker died, so nothing that was acknowledged at the next hop is sent again.
    const duplicates = [...sink.counts()].filter(([, count]) => count > 1);
    expect(duplicates).toEqual([]);
  });

  it('takes over from a worker killed in the middle of deliveries', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'helios-smtp-'));
    const yamlFile = join(directory, 'node.yaml');
    const yaml = testYaml({ queue: '{ concurrency: 4, lease: 1s }' });
    writeFileSync(yamlFile, yaml);
    let victim: ChildProcess | null = null;
    let held = 0;
    const never = new Promise<void>(() => undefined);
    sink = await startSink({
      // The first four deliveries hang until their worker is killed.
      data: () => (victim !== null && held++ < 4 ? never : undefined),
    });
    const plan = { id: 'victim', storeUrl: urlOf(store), nextHopPort: sink.port };
    const child = spawnNode({ ...plan, yaml }, yamlFile);
    children.push(child);
    victim = child;
    const { smtp_port: port } = await registeredPorts('victim', store);
    const replies = await Promise.all(Array.from({ length: 20 }, () => sendOne(port)));
    expect(replies.every((reply) => reply.startsWith('250 '))).toBe(true);
    await eventually('four deliveries are held', () => held >= 4);
    await endProcess(child, 'SIGKILL');
    const second = await start('node-2', sink.port, yaml);
    await sink.until(() => (sink?.counts().size ?? 0) === 20);
    const metrics = await second.metrics.registry.metrics();
    expect(metrics).toMatch(/queue_leases_recovered_total\{node_id="node-2"\} [1-9]/);
    const ids = new Set(replies.map(queueIdOf));
    expect(new Set(sink.counts().keys())).toEqual(ids);
    // The next hop acknowledged none of the held messages, so none may be duplicated.
    expect(Math.max(...sink.counts().values())).toBe(1);
    rmSync(directory, { recursive: true });
  });

  it('retries after a 4xx reply by the schedule, only for the refused recipients', async () => {
    let refusals = 0;
    sink = await startSink({
      rcpt: (address) => {
        if (address === 'slow@example.net' && refusals++ < 2) refuse(450, '4.2.0 later');
      },
    });
    const yaml = testYaml({
      queue: '{ retry_schedule: [300ms, 600ms] }',
      // A refusal on a reused connection would be retried at once.
      next_hop: '{ tls: none, limits: [{ mx: 127.0.0.1, messages_per_connection: 1 }] }',
    });
    const node = await start('node-1', sink.port, yaml);
    const started = performance.now();
    await sendOne(node.smtpPort, { to: ['fast@example.net', 'slow@example.net'] });
    await sink.until(() => sink?.received.length === 2);
    expect(performance.now() - started).toBeGreaterThan((300 + 600) * 0.9);
    expect(sink.received.map((one) => one.to)).toEqual([
      ['fast@example.net'],
      ['slow@example.net'],
    ]);
    expect(sink.counts().size).toBe(1);
  });

  it('gives up on 5xx and after the last attempt, with the reason', async () => {
    sink = await startSink({
      rcpt: (address) => {
        if (address.startsWith('bad')) refuse(550, '5.1.1 no such user');
        if (address.startsWith('full')) refuse(452, '4.2.2 mailbox full');
      },
    });
    const yaml = testYaml({ queue: '{ retry_schedule: [50ms] }' });
    const node = await start('node-1', sink.port, yaml);
    await sendOne(node.smtpPort, { to: ['good@example.net', 'bad@example.net'] });
    await sendOne(node.smtpPort, { to: ['full@example.net'] });
    const failed = async (): Promise<{ reason: string; recipients: { to: string }[] }[]> => {
      const queue = await httpJson(node.httpPort, '/queue');
      return queue.last_failed as { reason: string; recipients: { to: string }[] }[];
    };
    await eventually('both have failed', async () => (await failed()).length === 2);
    const byRecipient = new Map((await failed()).map((one) => [one.recipients[0]?.to, one.reason]));
    expect(byRecipient.get('bad@example.net')).toMatch(/550 5\.1\.1 no such user/);
    expect(byRecipient.get('full@example.net')).toMatch(/no attempts left: .*452 4\.2\.2 mailbox/);
    await sink.until(() => sink?.received.length === 3);
    const delivered = sink.received.filter((one) => one.from !== '');
    expect(delivered.map((one) => one.to)).toEqual([['good@example.net']]);
    await eventually('only the failed messages remain', async () => {
      const { pending, leased, failed: count } = await httpJson(node.httpPort, '/queue');
      return pending === 0 && leased === 0 && count === 2;
    });
  });

  it('extends the lease of a slow delivery instead of delivering twice', async () => {
    let release = (): void => undefined;
    const gate = new Promise<void>((resolve) => {
      release = resolve;
    });
    sink = await startSink({ data: () => gate });
    const yaml = testYaml({ queue: '{ lease: 1s }' });
    const first = await start('node-1', sink.port, yaml);
    await start('node-2', sink.port, yaml);
    await sendOne(first.smtpPort);
    // An unextended lease would have been taken over by now.
    await sleep(2_500);
    release();
    await sink.until(() => sink?.received.length === 1);
    await eventually(
      'the job is acknowledged',
      async () => (await remainingJobKeys()).length === 0,
    );
    expect(sink.received.length).toBe(1);
  });

  it('waits at shutdown for the reply to the final dot, while no other node resends', async () => {
    let release = (): void => undefined;
    const gate = new Promise<void>((resolve) => {
      release = resolve;
    });
    let held = 0;
    sink = await startSink({
      data: () => {
        held += 1;
        return gate;
      },
    });
    const smtp = '{ host: 127.0.0.1, drain_timeout: 0 }';
    const stopDuringDelivery = async (wait: string): Promise<void> => {
      const next = `{ tls: none, drain_timeout: ${wait} }`;
      const node = await start(
        `waits-${wait}`,
        sink?.port ?? 0,
        testYaml({ smtp, next_hop: next }),
      );
      const before = held;
      await sendOne(node.smtpPort);
      await eventually('the next hop has received the message', () => held > before);
      return node.stop();
    };
    const sections = { queue: '{ concurrency: 0 }', metrics: '{ host: 127.0.0.1, token: secret }' };
    const watcher = await start('watcher', sink.port, testYaml(sections));
    const longLeases = async (): Promise<number> => {
      const response = await fetch(
        `http://127.0.0.1:${watcher.httpPort}/queue/messages?state=active`,
        { headers: { authorization: 'Bearer secret' } },
      );
      const { messages } = (await response.json()) as { messages: { readonly at: number }[] };
      return messages.filter(({ at }) => at > Date.now() + 500_000).length;
    };
    // This node stops waiting and lets the message's lease expire.
    await stopDuringDelivery('0');
    expect(await longLeases()).toBe(1);
    const gracefulStop = stopDuringDelivery('10s');
    await eventually('the second lease is extended', async () => (await longLeases()) === 2);
    release();
    await gracefulStop;
    expect(await longLeases()).toBe(1);
    const third = await start('third', sink.port);
    await sendOne(third.smtpPort);
    await eventually('the third message arrives', () => sink?.received.length === 3);
    expect(Math.max(...sink.counts().values())).toBe(1);
  });

  it('replies 451 when the store does not answer in time, and stores nothing twice', async () => {
    sink = await startSink();
    const yaml = testYaml({ store: '{ command_timeout: 200ms }', queue: '{ commit_timeout: 1s }' });
    const node = await start('node-1', sink.port, yaml);
    expect(await sendOne(node.smtpPort)).toMatch(/^250 /);
    store.pause();
    expect(await sendOne(node.smtpPort)).toMatch(/^451 4\.3\.0 /);
    store.resume();
    await eventually('the node uses the store again', () => node.storeUp);
    expect(await sendOne(node.smtpPort)).toMatch(/^250 /);
    await sink.until(() => (sink?.counts().size ?? 0) >= 2);
    expect(Math.max(...sink.counts().values())).toBe(1);
  });
});
