// No client input makes a mail node crash, print a stack trace, leak memory or stop serving other
// clients.

import type { ChildProcess } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import type { Daemon } from '../../harness/daemon.js';
import { findStackTrace } from '../../harness/programs.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { sleep } from '../../harness/waiting.js';
import { RandomSource, repeatUntilDeadline } from '../../integration/fuzz/fuzzing.js';
import { residentBytes } from '../../integration/fuzz/harm.js';
import { SmtpClient, sendOne } from './client.js';
import { type Sink, startSink } from './next-hop.js';
import { endProcess, registeredPorts, spawnNode, testYaml } from './node.js';
import { removeStore, startStore, urlOf } from './store.js';

const MEMORY_GROWTH_MAX = 150 * 2 ** 20;

const VERBS = ['EHLO', 'HELO', 'MAIL FROM:', 'RCPT TO:', 'DATA', 'RSET', 'NOOP', 'VRFY', 'HELP'];
const MORE_VERBS = [
  'AUTH PLAIN',
  'AUTH LOGIN',
  'STARTTLS',
  'XCLIENT',
  'PROXY TCP4',
  'BDAT',
  '.',
  '',
];
const ARGUMENTS = [
  '<>',
  '<a@b>',
  '<a@b',
  '<@c:a@b>',
  '<postmaster>',
  'SIZE=-1',
  'SIZE=1e9',
  'BODY=8BITMIME',
  'SMTPUTF8',
  'x'.repeat(2_000),
  '\0',
  '\r',
  '\n',
  '+0D+0A',
  'ENVID=+0A',
  '127.0.0.1',
  '=',
  ' ',
];
const ENVELOPE = ['EHLO client.test', 'MAIL FROM:<a@example.org>', 'RCPT TO:<b@example.net>'];
const MESSAGE_LINES = [
  'From: a@example.org',
  'Subject: =?utf-8?B?=?=',
  'Message-ID: <',
  'Received: by mx.test',
  'Content-Type: multipart/mixed; boundary=b',
  'Content-Transfer-Encoding: base64',
  '--b',
  ' folded',
  ':',
  '..',
  '\n.\n',
  '\r.\r',
  '\xff\xfe',
  '',
  ...ARGUMENTS,
];

describe('the ports of a mail node', () => {
  const directory = temporaryDirectory();
  const random = new RandomSource('fuzz-smtp');
  const openSockets = new Set<Socket>();
  let store: Daemon;
  let sink: Sink;
  let node: ChildProcess;
  let output = '';
  let ports = { smtp_port: 0, http_port: 0 };
  let residentMax = 0;

  beforeAll(async () => {
    store = await startStore();
    sink = await startSink();
    const yamlFile = join(directory, 'node.yaml');
    writeFileSync(yamlFile, testYaml({ log: '{ level: warn }' }));
    node = spawnNode({ id: 'fuzzed', storeUrl: urlOf(store), nextHopPort: sink.port }, yamlFile);
    for (const stream of [node.stdout, node.stderr]) {
      stream?.on('data', (chunk: Buffer) => {
        output += chunk.toString();
      });
    }
    ports = await registeredPorts('fuzzed', store);
    expect(await sendOne(ports.smtp_port)).toMatch(/^250 /);
    residentMax = residentBytes(node.pid ?? 0) + MEMORY_GROWTH_MAX;
  });

  afterAll(async () => {
    await endProcess(node, 'SIGKILL');
    await sink.close();
    await removeStore(store);
    rmSync(directory, { recursive: true });
  });

  afterEach(async () => {
    expect(await sendOne(ports.smtp_port)).toMatch(/^250 /);
    expect(residentBytes(node.pid ?? 0)).toBeLessThan(residentMax);
    for (const socket of openSockets) socket.destroy();
    openSockets.clear();
    expect(node.exitCode).toBeNull();
    expect(findStackTrace(output)).toBeNull();
  });

  const dial = async (port: number): Promise<Socket> => {
    const socket = connect(port, '127.0.0.1');
    openSockets.add(socket);
    socket.on('error', () => undefined);
    socket.on('close', () => openSockets.delete(socket));
    socket.resume();
    await new Promise((resolve) => socket.once('connect', resolve).once('close', resolve));
    return socket;
  };
  const randomCommand = (): string => {
    const words = Array.from({ length: random.below(4) }, () => random.pick(ARGUMENTS));
    const verb = random.pick([...VERBS, ...VERBS, ...MORE_VERBS]);
    return `${verb}${random.pick(['', ' ', ' '])}${words.join(' ')}\r\n`;
  };
  const randomMessageLine = (): string => `${random.pick(MESSAGE_LINES)}\r\n`;
  const damagedLines = (lineOf: () => string): Buffer => {
    const lines = Array.from({ length: 1 + random.below(30) }, lineOf);
    return random.damage(Buffer.from(lines.join(''), 'latin1')).bytes;
  };
  /** Opens a session in which the node has accepted these commands. */
  const sessionAfter = async (commands: readonly string[]): Promise<SmtpClient> => {
    const client = SmtpClient.open(ports.smtp_port);
    expect(await client.reply()).toMatch(/^220 /);
    for (const command of commands) expect(await client.say(command)).toMatch(/^250/);
    return client;
  };

  it.each(['smtp_port', 'http_port'] as const)('survive random bytes at %s', async (port) => {
    await repeatUntilDeadline(async () => {
      const socket = await dial(ports[port]);
      socket.end(random.bytes(1 + random.below(2_000)));
    });
  });

  it('survive random commands, before the greeting and after it', async () => {
    await repeatUntilDeadline(async () => {
      const sockets = await Promise.all(Array.from({ length: 20 }, () => dial(ports.smtp_port)));
      await sleep(random.below(2) * 150);
      for (const socket of sockets) socket.write(damagedLines(randomCommand));
      await sleep(20);
      for (const socket of sockets) socket.destroy();
    });
  });

  it('survive random commands at each step of a transaction', async () => {
    await repeatUntilDeadline(async () => {
      const clients = await Promise.all(
        Array.from({ length: 21 }, (_, at) =>
          sessionAfter(ENVELOPE.slice(0, 1 + (at % ENVELOPE.length))),
        ),
      );
      for (const client of clients) client.write(damagedLines(randomCommand).toString('latin1'));
      await sleep(20);
      for (const client of clients) client.end();
    });
  });

  it('answer random messages after DATA, and survive those that break off', async () => {
    const replies: string[] = [];
    await repeatUntilDeadline(async () => {
      const clients = await Promise.all(Array.from({ length: 30 }, () => sessionAfter(ENVELOPE)));
      for (const [at, client] of clients.entries()) {
        expect(await client.say('DATA')).toMatch(/^354 /);
        client.write(damagedLines(randomMessageLine).toString('latin1'));
        if (at % 5 !== 0) replies.push(await client.say('\r\n.'));
        client.end();
      }
    });
    expect(replies.filter((reply) => !/^[25]\d\d /.test(reply))).toEqual([]);
    expect(replies).toContainEqual(expect.stringMatching(/^250 .*queued/));
  });

  it('buffer little data for clients that never finish a line', async () => {
    const sockets = await Promise.all(Array.from({ length: 300 }, () => dial(ports.smtp_port)));
    await sleep(150);
    const part = Buffer.alloc(15_000, 'x');
    for (let turn = 0; turn < 20; turn += 1) {
      for (const socket of sockets) if (!socket.destroyed) socket.write(part);
      await sleep(10);
    }
  });
});
