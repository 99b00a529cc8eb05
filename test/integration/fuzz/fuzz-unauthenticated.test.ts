// Unauthenticated clients cannot crash a node or lock out authenticated clients, and their memory
// use is bounded.

import { readFileSync, rmSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { Redis } from 'ioredis';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { certificate } from '../../harness/certificates.js';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { freePort } from '../../harness/ports.js';
import { hasPrograms } from '../../harness/programs.js';
import { RawClient, resp } from '../../harness/raw-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { RandomSource, repeatUntilDeadline } from './fuzzing.js';
import { findDaemonProblem, residentBytes } from './harm.js';

const GROWTH_MAX = 200 * 2 ** 20;

let directory = '';
let daemon: Daemon;
let tlsPort = 0;
let residentMax = 0;
let random: RandomSource;
let authenticated: Redis;
/** A client on the TLS port that never starts a handshake. */
let silent: RawClient;
const open: RawClient[] = [];

const CAN_RUN = hasPrograms('openssl');

beforeAll(async () => {
  if (!CAN_RUN) return;
  random = new RandomSource('fuzz-unauthenticated');
  directory = temporaryDirectory();
  const { cert, key } = certificate(directory, 'server');
  tlsPort = await freePort();
  daemon = await startAlone(join(directory, 'data'), [
    '-requirepass=pw',
    `-tls-port=${tlsPort}`,
    '-tls-auth-clients=no',
    `-tls-cert-file=${cert}`,
    `-tls-key-file=${key}`,
  ]);
  authenticated = new Redis(daemon.port, '127.0.0.1', { password: 'pw' });
  await authenticated.set('a', '1');
  silent = new RawClient(tlsPort);
  residentMax = residentBytes(daemon.pid) + GROWTH_MAX;
});
afterEach(async () => {
  for (const client of open.splice(0)) client.destroy();
  expect(await findDaemonProblem(daemon, residentMax)).toBeNull();
  expect(await authenticated.get('a')).toBe('1');
});
afterAll(async () => {
  authenticated?.disconnect();
  await daemon?.kill();
  rmSync(directory, { recursive: true, force: true });
});

function connectAnonymous(port = daemon.port): RawClient {
  const client = new RawClient(port);
  open.push(client);
  return client;
}

/** The first bytes of a TLS client. */
async function clientHello(): Promise<Buffer> {
  const port = await freePort();
  return new Promise((resolve) => {
    const server = createServer((socket) => {
      socket.once('data', (bytes: Buffer) => {
        resolve(bytes);
        socket.destroy();
        server.close();
      });
    });
    server.listen(port, '127.0.0.1', () => {
      connectTls({ port, host: '127.0.0.1' }).on('error', () => {});
    });
  });
}

/**
 * Counts established connections on the server side, because clients do not notice when the kernel
 * drops a connection that was not accepted in time.
 */
function connectionsAt(port: number): number {
  const local = `:${port.toString(16).toUpperCase().padStart(4, '0')}`;
  const rows = readFileSync('/proc/net/tcp', 'utf8').split('\n');
  const open = rows.map((row) => row.trim().split(/\s+/)).filter(([, , , state]) => state === '01');
  return open.filter(([, address]) => address!.endsWith(local)).length;
}

describe.skipIf(!CAN_RUN)('a node withstands an unauthenticated client that', () => {
  it('sends random bytes and damaged commands', async () => {
    const commands = ['AUTH x', 'HELLO 3 AUTH default x', 'GET a', 'RAFT.READY', 'RESET', 'PING'];
    await repeatUntilDeadline(async () => {
      const client = connectAnonymous();
      const lines = Array.from({ length: 20 }, () => resp(...random.pick(commands).split(' ')));
      await client.deliver(random.damage(Buffer.from(lines.join(''))).bytes);
      await client.deliver(random.bytes(1 + random.below(500)));
      client.socket.end();
      expect(await client.closed()).not.toContain('$1\r\n1\r\n');
    });
  });

  it('holds many connections with the largest command that is allowed', async () => {
    const head = `*10\r\n${`$16384\r\n${'x'.repeat(16_384)}\r\n`.repeat(9)}$16384\r\n`;
    const clients = Array.from({ length: 200 }, () => connectAnonymous());
    for (const client of clients) await client.deliver(head);
    expect(await findDaemonProblem(daemon, residentMax)).toBeNull();
    const [first] = clients;
    await first!.deliver(`${'x'.repeat(16_384)}\r\n*11\r\n`);
    expect(await first!.answer(/unauthenticated multibulk length/)).toMatch(/ERR Protocol error/);
  });

  it('sends commands and reads no replies', async () => {
    const client = connectAnonymous();
    client.socket.pause();
    const batch = Buffer.from(resp('GET', 'a').repeat(10_000));
    for (let i = 0; i < 50; i++) await Promise.race([client.deliver(batch), sleep(50)]);
    expect(await findDaemonProblem(daemon, residentMax)).toBeNull();
  });

  it('sends random bytes and damaged greetings to the TLS port', async () => {
    const hello = await clientHello();
    await repeatUntilDeadline(async () => {
      const client = connectAnonymous(tlsPort);
      const isHello = random.below(4) > 0;
      await client.deliver(isHello ? random.damage(hello).bytes : random.bytes(300));
      if (random.below(2) === 0) await client.deliver(random.bytes(random.below(20_000)));
      client.destroy();
    });
  });

  it('lets its handshake time out', async () => {
    expect(await silent.closes()).toBe(true);
  });

  it('exceeds the handshake limit while other clients connect', async () => {
    const sockets: Socket[] = [];
    while (sockets.length < 1500) {
      sockets.push(connect(tlsPort, '127.0.0.1').on('error', () => {}));
      if (sockets.length % 100 === 0) await sleep(50);
    }
    await eventually('the oldest are closed', () => connectionsAt(tlsPort) <= 1000);
    const tls = { rejectUnauthorized: false };
    const client = new Redis(tlsPort, '127.0.0.1', { password: 'pw', tls });
    expect(await client.get('a')).toBe('1');
    client.disconnect();
    for (const socket of sockets) socket.destroy();
  });
});
