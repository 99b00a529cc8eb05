// `reliable_pops` on real sockets: which replies count as sent, and how the setting arrives.

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import { ask, infoAt, RespClient } from '../../harness/resp-client.js';
import { eventually, sleep } from '../../harness/waiting.js';

/** More than the kernel buffers on both sides. */
const LARGE_BYTES = 24 * 2 ** 20;

async function popCounts(port: number): Promise<{ unconfirmed: number; returned: number }> {
  const fields = await infoAt(port, 'stats');
  return { unconfirmed: Number(fields.pops_unconfirmed), returned: Number(fields.pops_returned) };
}

describe('a node with reliable_pops', () => {
  let cluster: Cluster;
  let port: number;

  beforeAll(async () => {
    cluster = await Cluster.start(1, ['-reliable-pops=true']);
    port = cluster.ports[0]!;
  });
  afterAll(() => cluster.stop());

  async function push(bytes: number): Promise<void> {
    const client = await RespClient.connect('127.0.0.1', port, 60_000);
    await client.call(['CONFIG', 'RESETSTAT']);
    await client.call(['DEL', 'q']);
    await client.call(['RPUSH', 'q', 'x'.repeat(bytes)]);
    client.close();
  }

  async function settledLength(): Promise<string> {
    await eventually('the pop is settled', async () => (await popCounts(port)).unconfirmed === 0);
    return ask(port, 'LLEN q');
  }

  async function popWithoutReading(): Promise<Socket> {
    await push(LARGE_BYTES);
    const socket = connect(port, '127.0.0.1').on('error', () => {});
    socket.write('BRPOP q 0\r\n');
    await eventually('the pop is kept', async () => (await popCounts(port)).unconfirmed === 1);
    return socket;
  }

  it.each([
    ['half-closes at once', 'LPOP q\r\n', 10],
    ['quits at once', 'LPOP q\r\nQUIT\r\n', 10],
    ['quits before a large reply', 'LPOP q\r\nQUIT\r\n', LARGE_BYTES],
  ])('confirms the pop of a client that %s', async (_, input, bytes) => {
    await push(bytes);
    let received = 0;
    const socket = connect(port, '127.0.0.1').on('data', ({ length }) => (received += length));
    if (input.includes('QUIT')) socket.write(input);
    else socket.end(input);
    await once(socket, 'close');
    expect(received).toBeGreaterThan(bytes);
    expect(await settledLength()).toBe('0');
  });

  it('returns and counts an element if the connection is reset during its reply', async () => {
    const socket = await popWithoutReading();
    // The manual tells operators to find such a client this way.
    expect(await ask(port, 'CLIENT LIST')).toMatch(/ omem=[1-9].* cmd=brpop /);
    socket.resetAndDestroy();
    expect(await settledLength()).toBe('1');
    expect((await popCounts(port)).returned).toBe(1);
  });

  it('returns an element if the node crashes during its reply', async () => {
    const socket = await popWithoutReading();
    await cluster.killAll();
    await cluster.startAll();
    socket.destroy();
    await eventually('the element is back', async () => (await ask(port, 'LLEN q')) === '1');
  });
});

it('a long script neither repeats the jobs of short-lived workers nor loses abandoned ones', async () => {
  const cluster = await Cluster.start(3, [
    '-reliable-pops=true',
    '-raft-election-timeout=5s',
    '-busy-reply-threshold=30000',
  ]);
  onTestFinished(() => cluster.stop());
  await cluster.ready();
  const { port } = await cluster.leader();
  const admin = await RespClient.connect('127.0.0.1', port, 100_000);
  onTestFinished(() => admin.close());
  // `ask` disconnects right after its reply.
  const workers = [1, 2, 3].map(() => ask(port, 'BLPOP jobs 0', 100_000));
  // If the test fails earlier, nothing else handles their errors.
  void Promise.allSettled(workers);
  await eventually('the workers wait', async () =>
    /blocked_clients:3/.test(await ask(port, 'INFO clients')),
  );

  const script =
    "redis.call('SET', 'k', 1) local x = 0 for i = 1, ARGV[1] + 0 do x = x + i % 7 end";
  for (let steps = 4e6, hasStalled = false; !hasStalled; steps *= 2) {
    await admin.call(['DEL', 'abandoned']);
    await admin.call(['RPUSH', 'abandoned', 'job']);
    const done = admin.call(['EVAL', script, '0', String(steps)]);
    await sleep(200);
    // The client gives up long before the script ends, so its timeout cannot cross the reply.
    const hasGivenUp = await ask(port, 'LPOP abandoned', 300).then(
      () => false,
      () => true,
    );
    await done;
    const [[, , micros] = []] = (await admin.call(['SLOWLOG', 'GET', '1'])) as number[][];
    hasStalled = hasGivenUp && micros! > 1e6;
  }
  await eventually(
    'the abandoned job returns',
    async () => (await ask(port, 'LLEN abandoned')) === '1' && (await popCounts(port)).returned > 0,
  );

  await admin.call(['RPUSH', 'jobs', 'a', 'b', 'c']);
  await Promise.all(workers);
  await eventually('the pops are settled', async () => (await popCounts(port)).unconfirmed === 0);
  expect(await ask(port, 'LLEN jobs')).toBe('0');
});
