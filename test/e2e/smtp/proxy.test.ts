// helios-proxy in front of real nodes, some of which are killed while clients talk to them.

import type { ChildProcess } from 'node:child_process';
import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ConnectionOptions, connect as connectTls } from 'node:tls';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import type { SmtpProxy } from '../../../src/mail/proxy/proxy.js';
import { PROXY_TLS, proxyIdentity } from '../../../src/mail/receive/adapter/proxy-link.js';
import type { Daemon } from '../../harness/daemon.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { largeMessage, queueIdOf, SmtpClient, sendOne } from './client.js';
import { type Sink, startSink } from './next-hop.js';
import { endProcess, spawnNode, startNode, testYaml } from './node.js';
import { type ListedNode, nodesOf, startProxy, waitForNodes } from './proxy.js';
import { emptyStore, portsOf, removeStore, startStore, storeClient, urlOf } from './store.js';

describe('helios-proxy', () => {
  let store: Daemon;
  let sink: Sink;
  let directory: string;
  let proxy: SmtpProxy;
  let nodes: SmtpNode[] = [];
  let children: ChildProcess[] = [];

  beforeAll(async () => {
    store = await startStore();
    directory = mkdtempSync(join(tmpdir(), 'helios-proxy-'));
  });
  afterAll(async () => {
    await removeStore(store);
    rmSync(directory, { recursive: true });
  });
  beforeEach(async () => {
    await emptyStore(store);
    sink = await startSink();
  });
  afterEach(async () => {
    await proxy.stop();
    await Promise.all(children.map((child) => endProcess(child, 'SIGKILL')));
    await Promise.all(nodes.map((node) => node.stop()));
    await sink.close();
    nodes = [];
    children = [];
  });

  const start = async (id: string, yaml = testYaml({})): Promise<SmtpNode> => {
    const node = await startNode({ id, storeUrl: urlOf(store), nextHopPort: sink.port, yaml });
    nodes.push(node);
    return node;
  };
  const launch = (id: string, yaml = testYaml({})): ChildProcess => {
    const file = join(directory, `${id}.yaml`);
    writeFileSync(file, yaml);
    const child = spawnNode({ id, storeUrl: urlOf(store), nextHopPort: sink.port }, file);
    children.push(child);
    return child;
  };

  it('forwards a message', async () => {
    await start('a');
    proxy = await startProxy(store);
    expect(await sendOne(proxy.smtpPort)).toMatch(/^250 2\.0\.0 Ok: queued as /);
    await sink.until(() => sink.received.length === 1);
  });

  it('answers pipelined commands in order, including those after a message', async () => {
    await start('a');
    proxy = await startProxy(store);
    const client = SmtpClient.open(proxy.smtpPort);
    await client.reply();
    const mail = 'MAIL FROM:<a@b.test>\r\nRCPT TO:<c@d.test>\r\nDATA\r\n';
    client.write(`HELO client.test\r\n${mail}`);
    for (const code of ['250', '250', '250', '354']) expect(await client.reply()).toContain(code);
    client.write(`one\r\n.\r\n${mail}`);
    for (const code of ['250', '250', '250', '354']) expect(await client.reply()).toContain(code);
    client.write('two\r\n.\r\nFOO\r\nQUIT\r\nNOOP\r\n');
    for (const code of ['250', '500', '221', '']) expect(await client.reply()).toContain(code);
  });

  it('accepts only CRLF as a line ending, which prevents SMTP smuggling', async () => {
    const smtp = '{ host: 127.0.0.1, mynetworks: [192.0.2.0/24], relay_domains: [example.net] }';
    await start('a', testYaml({ smtp }));
    proxy = await startProxy(store);
    const smuggled = 'MAIL FROM:<x@y.test>\r\nRCPT TO:<x@y.test>\r\nDATA\r\nhidden\r\n';
    for (const end of ['\n.\n', '\n.\r\n', '\r\n.\n', '\r.\r\n', '\r\n\0.\r\n']) {
      const reply = await sendOne(proxy.smtpPort, { body: `x${end}${smuggled}` });
      expect(reply).toMatch(/^550 5\.(5\.2|6\.0) The message has (LF|CR|a NUL)/);
    }
    expect(await sendOne(proxy.smtpPort)).toMatch(/^250 /);
    await sink.until(() => sink.received.length === 1);
    expect(sink.received.map(({ from }) => from)).toEqual(['sender@example.org']);
  });

  it.each([
    ['talks before the greeting', ['EHLO x\r\n'], 0, /^421 5\.5\.1 You talk too soon/],
    ['sends an unterminated line', ['A'.repeat(100_000)], 0, /^421 5\.5\.2 The line is too long/],
    ['sends a byte now and then', Array(1_000).fill('A'), 50, /^421 4\.4\.2 Idle timeout/],
  ])('ends the session of a client that %s', async (what, pieces, pauseMs, expected) => {
    await start('a');
    proxy = await startProxy(store, ['--smtp-idle-timeout=500ms']);
    const client = SmtpClient.open(proxy.smtpPort);
    if (!what.startsWith('talks')) expect(await client.reply()).toMatch(/^220 /);
    let last: string | null = null;
    void client.reply().then((reply) => {
      last = reply;
    });
    for (const piece of pieces) {
      if (last !== null) break;
      client.write(piece);
      await sleep(pauseMs);
    }
    await eventually('the client gets a reply', () => last !== null);
    expect(last).toMatch(expected);
    expect(await sendOne(proxy.smtpPort)).toMatch(/^250 /);
  });

  it('reaches nodes while other connections occupy their proxy port', async () => {
    await start('a');
    proxy = await startProxy(store);
    const [{ port }] = (await nodesOf(proxy)) as [ListedNode];
    const idleSockets = Array.from({ length: 300 }, () => connect(port, '127.0.0.1'));
    let closed = 0;
    for (const socket of idleSockets) {
      socket.on('error', () => undefined);
      socket.on('close', () => {
        closed += 1;
      });
      socket.resume();
    }
    await eventually('the node closes excess connections', () => closed >= 100);
    expect(await sendOne(proxy.smtpPort)).toMatch(/^250 /);
    for (const socket of idleSockets) socket.destroy();
  });

  it('has exclusive use of the proxy port, which requires the shared key', async () => {
    await start('a');
    proxy = await startProxy(store);
    const [{ port }] = (await nodesOf(proxy)) as [ListedNode];
    const attempt = (options: ConnectionOptions): Promise<string> =>
      new Promise((resolve) => {
        const socket = connectTls({ host: '127.0.0.1', port, ...options });
        socket.on('secureConnect', () => resolve('connected'));
        socket.on('error', ({ message }) => resolve(message));
      });
    const psk = Buffer.alloc(32);
    const guess = { pskCallback: () => ({ psk, identity: proxyIdentity() }) };
    const checkServerIdentity = (): undefined => undefined;
    expect(await attempt({ ...PROXY_TLS, ...guess, checkServerIdentity })).toContain('alert');
    expect(await attempt({ rejectUnauthorized: false })).toContain('alert');
  });

  it('keeps working after another program overwrites the shared key', async () => {
    const redis = storeClient(store);
    await redis.lpush('helios:mail:proxy-key', 'x');
    await start('a');
    proxy = await startProxy(store);
    expect(await sendOne(proxy.smtpPort)).toMatch(/^250 /);
    redis.disconnect();
  });

  it('gets the client address from a load balancer', async () => {
    await start('a');
    proxy = await startProxy(store, ['--smtp-proxy-from=127.0.0.1']);
    const bytes = '\x21\x11\0\x0c\xc0\0\x02\x07\x0a\0\0\x01\x12\x67\0\x19';
    for (const [header, address] of [
      ['PROXY TCP4 192.0.2.7 10.0.0.1 4711 25\r\n', '192.0.2.7'],
      ['PROXY UNKNOWN\r\n', '0.0.0.0'],
      [`\r\n\r\n\0\r\nQUIT\n${bytes}`, '192.0.2.7'],
    ] as const) {
      const client = SmtpClient.open(proxy.smtpPort);
      client.write(header);
      expect(await client.reply()).toMatch(/^220 /);
      await client.say('EHLO client.test');
      await client.say('MAIL FROM:<a@b.test>');
      const denied = `${address} is not in smtp.mynetworks`;
      expect(await client.say('RCPT TO:<c@d.test>')).toContain(denied);
      client.end();
    }
  });

  it('routes a returning client to the same node while that node is available', async () => {
    const running = new Map([
      ['a', await start('a')],
      ['b', await start('b')],
    ]);
    proxy = await startProxy(store, ['--nodes-balance=round-robin', '--nodes-affinity=30m']);
    const busy = async () => (await nodesOf(proxy)).filter(({ sessions }) => sessions > 0);
    const redis = storeClient(store);
    const key = 'helios:mail:affinity:127.0.0.1';
    const clients: SmtpClient[] = [];
    for (let count = 1; count <= 3; count += 1) {
      const client = SmtpClient.open(proxy.smtpPort);
      clients.push(client);
      expect(await client.reply()).toMatch(/^220 /);
      expect(await busy()).toMatchObject([{ sessions: count }]);
      await eventually('the affinity is stored', async () => (await redis.exists(key)) === 1);
    }
    expect(await redis.pttl(key)).toBeGreaterThan(25 * 60_000);
    const [{ id }] = (await busy()) as [ListedNode];
    await running.get(id)!.stop();
    expect(await clients[0]!.say('EHLO client.test')).toMatch(/^250 /m);
    expect((await busy()).map((node) => node.id)).toEqual([id === 'a' ? 'b' : 'a']);
    await eventually(
      'the affinity points to the new node',
      async () => (await redis.get(key)) !== id,
    );
    redis.disconnect();
    for (const client of clients) client.end();
  });

  it('replays a session on another node, including a message spooled to disk', async () => {
    for (const id of ['a', 'b', 'c', 'd']) launch(id);
    proxy = await startProxy(store);
    await waitForNodes(proxy, 4);
    const client = SmtpClient.open(proxy.smtpPort);
    const killNode = async (): Promise<void> => {
      const busy = (await nodesOf(proxy)).find(({ sessions }) => sessions > 0);
      await endProcess(children['abcd'.indexOf(busy!.id)]!, 'SIGKILL');
    };
    expect(await client.reply()).toMatch(/^220 mx\.test ESMTP/);
    await killNode();
    expect(await client.say('EHLO client.test')).toMatch(/^250 /m);
    expect(await client.message({ body: 'Subject: first\r\n\r\nx\r\n' })).toMatch(/^250 /);
    await client.say('MAIL FROM:<a@b.test>');
    await client.say('RCPT TO:<one@c.test>');
    await killNode();
    expect(await client.say('RCPT TO:<two@c.test>')).toMatch(/^250 /);
    expect(await client.say('DATA')).toMatch(/^354 /);
    const lines = Array.from({ length: 20_000 }, (_, at) => `..line ${at}\r\n`);
    client.write(`Subject: second\r\n\r\n${lines.slice(0, 10_000).join('')}`);
    await eventually('the spool file is open', () =>
      openFiles().some((name) => SPOOL_FILE.test(name)),
    );
    await killNode();
    client.write(lines.slice(10_000).join(''));
    expect(await client.say('.')).toMatch(/^250 /);
    client.end();
    const findBySubject = (subject: string) =>
      sink.received.find(({ text }) => text.includes(`Subject: ${subject}`));
    await sink.until(
      () => findBySubject('first') !== undefined && findBySubject('second') !== undefined,
    );
    const second = findBySubject('second');
    expect(second?.to).toEqual(['one@c.test', 'two@c.test']);
    const [, body] = second!.text.split('\r\n\r\n');
    expect(body).toBe(lines.join('').replaceAll('..line', '.line'));
    expect(openFiles().filter((name) => SPOOL_FILE.test(name))).toEqual([]);
  });

  it('answers each pipelined recipient once if the node dies among them', async () => {
    const slow = 'of: recipients, by: client, max: 10, per: 1s, algorithm: leaky-bucket';
    const limits = `[{ name: ip, max: unlimited }, { name: to, ${slow} }]`;
    for (const id of ['a', 'b']) launch(id, testYaml({ limits }));
    proxy = await startProxy(store);
    await waitForNodes(proxy, 2);
    const client = SmtpClient.open(proxy.smtpPort);
    await client.reply();
    await client.pipeline(['EHLO client.test', 'MAIL FROM:<a@b.test>']);
    const busy = (await nodesOf(proxy)).find(({ sessions }) => sessions > 0);
    const to = Array.from({ length: 12 }, (_, at) => `to${at}@c.test`);
    client.write(to.map((one) => `RCPT TO:<${one}>\r\n`).join(''));
    for (const at of to.keys()) {
      if (at === 2) await endProcess(children['ab'.indexOf(busy!.id)]!, 'SIGKILL');
      expect(await client.reply()).toMatch(/^250 /);
    }
    expect(await client.say('DATA')).toMatch(/^354 /);
    expect(await client.say('Subject: all\r\n\r\n.')).toMatch(/^250 /);
    client.end();
    await sink.until(() => sink.received.length === 1);
    expect(sink.received[0]?.to).toEqual(to);
  });

  it('queues a message once if a node dies between storing it and replying', async () => {
    const acceptOnly = testYaml({ queue: '{ concurrency: 0, commit_timeout: 30s }' });
    for (const id of ['a', 'b']) launch(id, acceptOnly);
    proxy = await startProxy(store);
    await waitForNodes(proxy, 2);
    const client = SmtpClient.open(proxy.smtpPort);
    await client.reply();
    await client.say('EHLO client.test');
    // A node makes additional writes when it stores its first message.
    expect(await client.message()).toMatch(/^250 /);
    await client.say('MAIL FROM:<a@b.test>');
    await client.say('RCPT TO:<one@c.test>');
    await client.say('DATA');
    client.write(largeMessage(36_000));
    const busy = (await nodesOf(proxy)).find(({ sessions }) => sessions > 0);
    store.pause();
    const reply = client.say('.');
    await eventually('the message reaches the socket of the store', () =>
      portsOf(store).some((port) => unreadBytes(port) > 35_000),
    );
    await endProcess(children['ab'.indexOf(busy!.id)]!, 'SIGKILL');
    store.resume();
    expect(await reply).toMatch(/^250 /);
    client.end();
    const redis = storeClient(store);
    expect(await redis.hlen('helios:mail:{q}:state')).toBe(2);
    expect(await redis.hexists('helios:mail:{q}:state', queueIdOf(await reply))).toBe(1);
    redis.disconnect();
  });
});

/** Paths of this process's open files. Deleted files have the suffix ` (deleted)`. */
function openFiles(): string[] {
  return readdirSync('/proc/self/fd').flatMap((fd) => {
    try {
      return [readlinkSync(`/proc/self/fd/${fd}`)];
    } catch {
      return [];
    }
  });
}

const SPOOL_FILE = /helios-proxy-\S+ \(deleted\)$/;

/** Total bytes in the kernel's receive queues for a local TCP port. */
function unreadBytes(port: number): number {
  const local = `:${port.toString(16).toUpperCase().padStart(4, '0')}`;
  return readFileSync('/proc/net/tcp', 'latin1')
    .split('\n')
    .map((line) => line.trim().split(/\s+/))
    .filter(([, address]) => address?.endsWith(local))
    .reduce((sum, [, , , , queues]) => sum + Number.parseInt(queues!.split(':')[1]!, 16), 0);
}
