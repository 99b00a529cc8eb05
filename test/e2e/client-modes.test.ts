// ioredis as it is set up for one server, for Sentinel and for Cluster, on three nodes. While the
// leader is killed, stopped or changed, no command fails after the retries that the client makes by
// itself, and no acknowledged write is lost.

import { join } from 'node:path';
import { Redis, Cluster as RedisCluster } from 'ioredis';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { Cluster } from '../harness/cluster.js';
import { type Daemon, startAlone } from '../harness/daemon.js';
import { freePorts } from '../harness/ports.js';
import { cli, hasPrograms, run } from '../harness/programs.js';
import { RawClient } from '../harness/raw-client.js';
import { ask, raftInfo } from '../harness/resp-client.js';
import { eventually } from '../harness/waiting.js';

const WRITERS = 4;
/** Number of writes per writer after the leader change. */
const AFTER = 20;

let cluster: Cluster;
const open: (Redis | RedisCluster)[] = [];

beforeAll(async () => {
  cluster = await Cluster.start(3, ['-cluster-enabled=yes']);
});
afterAll(async () => {
  for (const client of open) client.disconnect();
  await cluster?.stop();
});

function opened<T extends Redis | RedisCluster>(client: T): T {
  client.on('error', () => {});
  open.push(client);
  return client;
}

const places = (): { host: string; port: number }[] =>
  cluster.ports.map((port) => ({ host: '127.0.0.1', port }));

function bySentinel(options: object = {}): Redis {
  const sentinel = { sentinels: places(), name: 'any-name', failoverDetector: true };
  return opened(new Redis({ ...sentinel, ...options }));
}

/** Increments counters throughout `change`, until every writer has made progress after it. */
async function writeDuring(
  clients: readonly (Redis | RedisCluster)[],
  change: () => Promise<unknown>,
): Promise<void> {
  let changed = false;
  const write = async (client: Redis | RedisCluster, key: string): Promise<void> => {
    let count = 0;
    for (let after = 0; after < AFTER; after += changed ? 1 : 0) {
      const now = await client.incr(key);
      expect(now).toBeGreaterThan(count);
      count = now;
    }
  };
  const writers = clients.flatMap((client, mode) =>
    Array.from({ length: WRITERS }, (_, i) => write(client, `counter:${mode}:${i}`)),
  );
  const changes = change().then(() => {
    changed = true;
  });
  await Promise.all([...writers, changes]);
}

const CHANGES: Record<string, (leader: Daemon) => Promise<unknown>> = {
  killed: (leader) => leader.end('SIGKILL'),
  stopped: (leader) => leader.end('SIGTERM'),
  replaced: (leader) => ask(leader.port, 'RAFT.TRANSFER'),
};

it.each(Object.keys(CHANGES))('no command fails while the leader is %s', async (how) => {
  // The failover detector of ioredis has no handler for errors of its connections, and prints them.
  const printed = vi.spyOn(console, 'error').mockImplementation(() => {});
  onTestFinished(() => printed.mockRestore());
  const leader = await cluster.leader();
  const [follower] = cluster.others(leader);
  const clients = [
    opened(new Redis(follower!.port)),
    bySentinel({ protocol: 2 }),
    bySentinel({ protocol: 3 }),
    opened(new RedisCluster(places())),
  ];
  await writeDuring(clients, async () => {
    await CHANGES[how]!(leader);
    await eventually('another leads', async () => (await cluster.leader()) !== leader || null);
  });
  const { port } = await cluster.leader();
  const portOf = async (client: Redis): Promise<string> =>
    ((await client.config('GET', 'port')) as string[])[1]!;
  await eventually('a client that speaks Sentinel has followed', async () =>
    (await portOf(clients[1] as Redis)) === String(port) ? true : null,
  );
  for (const client of clients) client.disconnect();
  await leader.start();
  await cluster.leader();
  for (const words of printed.mock.calls) {
    expect(words.join(' ')).toMatch(
      /^\[ioredis\] Unhandled error event: .* ECONN(?:REFUSED|RESET)/,
    );
  }
});

it('a stopping leader accepts clients until its peers report a new leader', async () => {
  const leader = await cluster.leader();
  // This client ignores the request to move, so the node waits for it.
  const client = new RawClient(leader.port);
  client.lines('HELLO 3', 'CLIENT MAINT_NOTIFICATIONS ON moving-endpoint-type none');
  await client.answer(/\+OK\r\n$/);
  const ended = leader.end('SIGTERM');
  await client.answer(/MOVING/);
  const named = await Promise.all(
    cluster.others(leader).map(({ port }) => ask(port, 'SENTINEL GET-MASTER-ADDR-BY-NAME x')),
  );
  expect(named.some((place) => place !== `127.0.0.1,${leader.port}`)).toBe(true);
  client.destroy();
  await ended;
  await leader.start();
  await cluster.leader();
});

it.each(['PSUBSCRIBE *', 'SUBSCRIBE +switch-master'])('%s announces a new leader', async (line) => {
  const leader = await cluster.leader();
  const clients = cluster.ports.map((port) => new RawClient(port).lines('HELLO 3', line));
  await Promise.all(clients.map((client) => client.answer(/subscribe[^:]*:1\r\n$/)));
  await ask(leader.port, 'RAFT.TRANSFER');
  const told = new RegExp(`\\+switch-master\r\n\\$\\d+\r\nmymaster 127.0.0.1 ${leader.port} 127`);
  for (const client of clients) {
    expect(await client.answer(told)).toMatch(told);
    client.destroy();
  }
  await cluster.leader();
});

it('a leader that was paused does not say that it is the master', async () => {
  const leader = await cluster.leader();
  const [follower] = cluster.others(leader);
  const client = new RawClient(leader.port);
  await client.lines('PING').expect('+PONG\r\n');
  leader.pause();
  // The paused node receives this command before it learns of the new leader.
  client.lines('ROLE');
  await eventually('another leads', async () => {
    const { raft_leader: id } = await raftInfo(follower!.port);
    return (id !== '' && id !== leader.id) || null;
  });
  leader.resume();
  expect(await client.answer(/(slave|master)\r\n/)).toContain('slave');
  client.destroy();
  await cluster.leader();
});

it('answers Sentinel clients at a second port', async () => {
  const [sentinelPort] = await freePorts(1);
  const alone = await startAlone(join(cluster.directory, 'alone'), [
    `-sentinel-port=${sentinelPort}`,
  ]);
  const sentinels = [{ host: '127.0.0.1', port: sentinelPort! }];
  const client = bySentinel({ sentinels });
  expect(await client.set('a', '1')).toBe('OK');
  expect(client.stream.remotePort).toBe(alone.port);
  client.disconnect();
  await alone.kill();
});

it('in Sentinel mode, a replica also accepts writes', async () => {
  const replica = bySentinel({ role: 'slave' });
  expect(await replica.role()).toContain('slave');
  expect(await replica.set('written at', 'a replica')).toBe('OK');
});

it('in Cluster mode, a command may use several slots, and replicas answer reads', async () => {
  const client = opened(new RedisCluster(places(), { scaleReads: 'slave' }));
  expect(await client.call('MSET', 'a', '1', 'b', '2')).toBe('OK');
  // As with Redis, a replica may be a moment behind.
  await eventually('replicas have it', async () => (await client.get('b')) === '2' || null);
});

it.skipIf(!hasPrograms('redis-cli'))('redis-cli --cluster check passes', async () => {
  for (const port of cluster.ports) {
    const at = `127.0.0.1:${port}`;
    const { code, output } = await run('redis-cli', ['--cluster', 'check', at]);
    expect(output).toContain('[OK] All nodes agree about slots configuration.');
    expect(output).toContain('[OK] All 16384 slots covered.');
    expect(output).not.toMatch(/ERR|WARNING/);
    expect(code).toBe(0);
    expect(await cli(port, '-c', 'MSET', 'a', '1', 'b', '2')).toBe('OK');
  }
});
