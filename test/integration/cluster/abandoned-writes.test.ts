// Commands whose clients gave up on a frozen member do not run when that member resumes.
// test/sim/cluster/abandoned-writes.ts covers partitions and delayed links.

import { expect, onTestFinished, test } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import { FREE_HTTP_PORT, httpPort } from '../../harness/http-api.js';
import { RawClient } from '../../harness/raw-client.js';
import { ask, raftInfo } from '../../harness/resp-client.js';
import { eventually, sleep } from '../../harness/waiting.js';

async function startCluster(writeTimeoutMs: number) {
  const cluster = await Cluster.start(3, [`-write-timeout=${writeTimeoutMs}ms`, FREE_HTTP_PORT]);
  onTestFinished(() => cluster.stop());
  await cluster.ready();
  return cluster;
}

async function connected(port: number) {
  const client = new RawClient(port).lines('PING');
  await client.expect('+PONG\r\n');
  return client;
}

function write(port: number, line: string) {
  return eventually(line, async () => (await ask(port, line)) === 'OK');
}

test.each(['leader', 'follower'])(
  'a resumed %s serves only clients that still wait',
  async (role) => {
    // The waiting write must outlast the reading of the backlog: seconds on a busy machine.
    const writeTimeoutMs = 10_000;
    const cluster = await startCluster(writeTimeoutMs);
    const leader = await cluster.leader();
    const frozen = role === 'leader' ? leader : cluster.others(leader)[0]!;
    const { port } = cluster.others(frozen)[0]!;
    await ask(frozen.port, 'RPUSH jobs a b c d');
    const waiting = await connected(frozen.port);
    const leaving = [await connected(frozen.port), await connected(frozen.port)];

    frozen.pause();
    await sleep(200);
    // Clients reconnect after a timeout. Those connections wait in the listener's backlog.
    for (let i = 0; i < 480; i++) leaving.push(new RawClient(frozen.port));
    for (const [i, client] of leaving.entries()) {
      client.lines(i % 2 === 0 ? 'SET order pending' : 'BRPOP jobs 0').socket.end();
    }
    leaving.push(new RawClient(frozen.port).send('SET order pending\r\n'.repeat(30_000)));
    leaving.at(-1)!.socket.end();
    waiting.lines('INCR served');
    await sleep(writeTimeoutMs);
    await write(port, 'SET order paid');
    expect((await raftInfo(port)).raft_leader).not.toBe(frozen.id);
    frozen.resume();

    await waiting.expect(':1\r\n');
    expect(await leaving[0]!.closed()).toMatch(/-(CLUSTERDOWN|UNKNOWN) /);
    await Promise.all(leaving.map((client) => client.closed()));
    await write(frozen.port, 'SET resumed yes');
    expect([await ask(port, 'GET order'), await ask(port, 'LLEN jobs')]).toEqual(['paid', '4']);

    const hasty = new RawClient(frozen.port).lines('INCR served');
    hasty.socket.end();
    expect(await hasty.closed()).toBe(':2\r\n');
    waiting.destroy();
  },
);

function putRequest(value: string): string {
  const body = JSON.stringify({ value });
  const headers = `Host: 127.0.0.1\r\nContent-Type: application/json\r\nContent-Length: ${body.length}`;
  return `PUT /api/v1/kv/order HTTP/1.1\r\n${headers}\r\n\r\n${body}`;
}

test.each(['leader', 'follower'])('a resumed %s drops abandoned HTTP requests', async (role) => {
  const writeTimeoutMs = 3000;
  const cluster = await startCluster(writeTimeoutMs);
  const leader = await cluster.leader();
  const frozen = role === 'leader' ? leader : cluster.others(leader)[0]!;
  const { port } = cluster.others(frozen)[0]!;
  const keptAlive = new RawClient(httpPort(frozen)).send(putRequest('new'));
  await eventually('the request runs', async () => (await ask(port, 'GET order')) === 'new');

  frozen.pause();
  await sleep(200);
  const leaving = [keptAlive];
  for (let i = 0; i < 480; i++) leaving.push(new RawClient(httpPort(frozen)));
  for (const client of leaving) client.send(putRequest('pending')).socket.end();
  await sleep(writeTimeoutMs);
  await write(port, 'SET order paid');
  frozen.resume();

  await Promise.all(leaving.map((client) => client.closed()));
  await write(frozen.port, 'SET resumed yes');
  expect(await ask(port, 'GET order')).toBe('paid');
});
