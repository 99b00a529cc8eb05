// ioredis in standalone, Sentinel and Cluster mode against three nodes. During a failover, the
// client's built-in retries hide all errors, and no acknowledged write is lost.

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
const WRITES_AFTER_FAILOVER = 20;

let cluster: Cluster;
const openClients: (Redis | RedisCluster)[] = [];

beforeAll(async () => {
  cluster = await Cluster.start(3, ['-cluster-enabled=yes']);
});
afterAll(async () => {
  for (const client of openClients) client.disconnect();
  await cluster?.stop();
});

function closeAfterTests<T extends Redis | RedisCluster>(client: T): T {
  client.on('error', () => {});
  openClients.push(client);
  return client;
}

const nodeAddresses = (): { host: string; port: number }[] =>
  cluster.ports.map((port) => ({ host: '127.0.0.1', port }));

function sentinelClient(options: object = {}): Redis {
  const sentinel = { sentinels: nodeAddresses(), name: 'any-name', failoverDetector: true };
  return closeAfterTests(new Redis({ ...sentinel, ...options }));
}

/** Increments counters throughout `change`, until every writer has made progress after it. */
async function writeDuring(
  clients: readonly (Redis | RedisCluster)[],
  change: () => Promise<unknown>,
): Promise<void> {
  let changed = false;
  const write = async (client: Redis | RedisCluster, key: string): Promise<void> => {
    let count = 0;
    for (let after = 0; after < WRITES_AFTER_FAILOVER; after += changed ? 1 : 0) {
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

const LEADER_CHANGES: Record<string, (leader: Daemon) => Promise<unknown>> = {
  killed: (leader) => leader.end('SIGKILL'),
  stopped: (leader) => leader.end('SIGTERM'),
  replaced: (leader) => ask(leader.port, 'RAFT.TRANSFER'),
};

it.each(Object.keys(LEADER_CHANGES))('no command fails while the leader is %s', async (how) => {
  // The ioredis failover detector does not handle connection errors, so ioredis prints them.
  const consoleError = vi.spyOn(console, 'error').mockImplementation(() => {});
  onTestFinished(() => consoleError.mockRestore());
  const leader = await cluster.leader();
  const [follower] = cluster.others(leader);
  const clients = [
    closeAfterTests(new Redis(follower!.port)),
    sentinelClient({ protocol: 2 }),
    sentinelClient({ protocol: 3 }),
    closeAfterTests(new RedisCluster(nodeAddresses())),
  ];
  await writeDuring(clients, async () => {
    await LEADER_CHANGES[how]!(leader);
    await eventually(
      'a new leader is elected',
      async () => (await cluster.leader()) !== leader || null,
    );
  });
  const { port } = await cluster.leader();
  const portOf = async (client: Redis): Promise<string> =>
    ((await client.config('GET', 'port')) as string[])[1]!;
  await eventually('the Sentinel client connects to the new leader', async () =>
    (await portOf(clients[1] as Redis)) === String(port) ? true : null,
  );
  for (const client of clients) client.disconnect();
  await leader.start();
  await cluster.leader();
  for (const words of consoleError.mock.calls) {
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
  const reportedMasters = await Promise.all(
    cluster.others(leader).map(({ port }) => ask(port, 'SENTINEL GET-MASTER-ADDR-BY-NAME x')),
  );
  expect(reportedMasters.some((address) => address !== `127.0.0.1,${leader.port}`)).toBe(true);
  client.destroy();
  await ended;
  await leader.start();
  // Until it has caught up, the node disconnects the subscribers of the next test.
  await cluster.ready();
});

it.each(['PSUBSCRIBE *', 'SUBSCRIBE +switch-master'])(
  'a client that sent %s is notified of a new leader',
  async (line) => {
    const leader = await cluster.leader();
    const clients = cluster.ports.map((port) => new RawClient(port).lines('HELLO 3', line));
    await Promise.all(clients.map((client) => client.answer(/subscribe[^:]*:1\r\n$/)));
    await ask(leader.port, 'RAFT.TRANSFER');
    const announcement = new RegExp(
      `\\+switch-master\r\n\\$\\d+\r\nmymaster 127.0.0.1 ${leader.port} 127`,
    );
    for (const client of clients) {
      expect(await client.answer(announcement)).toMatch(announcement);
      client.destroy();
    }
    await cluster.leader();
  },
);

it('all nodes announce a failover under a master name that only the failed node was asked', async () => {
  const leader = await cluster.leader();
  const survivors = cluster.others(leader);
  // This node misses the lookup.
  await survivors[0]!.kill();
  await ask(leader.port, 'SENTINEL GET-MASTER-ADDR-BY-NAME orders');
  await cluster.startAll();
  await cluster.ready();
  const clients = survivors.map(({ port }) =>
    new RawClient(port).lines('SUBSCRIBE +switch-master'),
  );
  await Promise.all(clients.map((client) => client.answer(/:1\r\n$/)));
  await leader.kill();
  const announcement = new RegExp(`\norders 127.0.0.1 ${leader.port} 127.0.0.1 \\d+\r`);
  await cluster.leader();
  for (const client of clients) {
    expect(await client.answer(announcement)).toMatch(announcement);
    client.destroy();
  }
  await cluster.startAll();
  await cluster.ready();
});

it('a deposed leader does not report itself as master after a pause', async () => {
  const leader = await cluster.leader();
  const [follower] = cluster.others(leader);
  const client = new RawClient(leader.port);
  await client.lines('PING').expect('+PONG\r\n');
  leader.pause();
  // The paused node receives this command before it learns of the new leader.
  client.lines('ROLE');
  await eventually('a new leader is elected', async () => {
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
  const standalone = await startAlone(join(cluster.directory, 'alone'), [
    `-sentinel-port=${sentinelPort}`,
  ]);
  const sentinels = [{ host: '127.0.0.1', port: sentinelPort! }];
  const client = sentinelClient({ sentinels });
  expect(await client.set('a', '1')).toBe('OK');
  expect(client.stream.remotePort).toBe(standalone.port);
  client.disconnect();
  await standalone.kill();
});

it('in Sentinel mode, a replica also accepts writes', async () => {
  const replica = sentinelClient({ role: 'slave' });
  expect(await replica.role()).toContain('slave');
  expect(await replica.set('written at', 'a replica')).toBe('OK');
});

it('in Cluster mode, a command may use several slots, and replicas answer reads', async () => {
  const client = closeAfterTests(new RedisCluster(nodeAddresses(), { scaleReads: 'slave' }));
  expect(await client.call('MSET', 'a', '1', 'b', '2')).toBe('OK');
  // As with Redis, a replica may be a moment behind.
  await eventually(
    'the write reaches a replica',
    async () => (await client.get('b')) === '2' || null,
  );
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
