// Three servers of socket.io, each at another node of a cluster, with each adapter for Redis:
// rooms, broadcasts, acknowledgements and requests between the servers, while the leader is killed
// and comes back. In Cluster mode, the servers must also count each other correctly.

import { createAdapter, createShardedAdapter } from '@socket.io/redis-adapter';
import { createAdapter as createStreamsAdapter } from '@socket.io/redis-streams-adapter';
import { Redis } from 'ioredis';
import { createClient, createCluster, ErrorReply } from 'redis';
import { Server } from 'socket.io';
import { io, type Socket } from 'socket.io-client';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import { freePort } from '../../harness/ports.js';
import { ask } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';

type Adapter = Parameters<Server['adapter']>[0] & object;

/** One server and its one client, which is in the room `even` or `odd`. */
interface Site {
  readonly server: Server;
  readonly client: Socket;
  /** What the client received. */
  readonly notes: unknown[];
  /** What the other servers sent to this one. */
  readonly hints: unknown[];
}

const EVENT_COUNT = 100;

let cluster: Cluster;
const cleanups: (() => unknown)[] = [];

beforeAll(async () => {
  cluster = await Cluster.start(3);
});
afterEach(async () => {
  for (const close of cleanups.splice(0).reverse()) await close();
});
afterAll(() => cluster?.stop());

function ioredis(port: number): Redis {
  const client = new Redis(port, '127.0.0.1', { retryStrategy: () => 50 });
  client.on('error', () => {});
  // A disconnect would reject the adapter's pending UNSUBSCRIBE.
  cleanups.push(() => client.ping().then(() => client.disconnect()));
  return client;
}

async function nodeRedis(port: number) {
  const client = createClient({ socket: { host: '127.0.0.1', port, reconnectStrategy: () => 50 } });
  client.on('error', () => {});
  await client.connect();
  cleanups.push(() => client.close());
  // The adapters ignore the result of PUBLISH. If the server (Helios or Redis) is killed before it
  // replies, node-redis produces an unhandled rejection.
  const publish = client.publish.bind(client);
  return Object.assign(client, {
    publish: (channel: string, message: string) => {
      const sent = publish(channel, message);
      sent.catch((error) => {
        if (error instanceof ErrorReply) throw error;
      });
      return sent;
    },
  });
}

const ADAPTERS: Readonly<Record<string, (port: number) => Adapter | Promise<Adapter>>> = {
  'redis-adapter with ioredis': (port) => createAdapter(ioredis(port), ioredis(port)),
  'redis-adapter with node-redis': async (port) =>
    createAdapter(await nodeRedis(port), await nodeRedis(port)),
  'sharded redis-adapter with node-redis': async (port) =>
    createShardedAdapter(await nodeRedis(port), await nodeRedis(port)),
  'redis-streams-adapter with ioredis': (port) => createStreamsAdapter(ioredis(port)),
  'redis-streams-adapter with node-redis': async (port) =>
    createStreamsAdapter(await nodeRedis(port)),
};

async function openSite(adapter: Adapter, room: string): Promise<Site> {
  const port = await freePort();
  const server = new Server(port, { adapter });
  cleanups.push(() => server.close());
  const [notes, hints]: [unknown[], unknown[]] = [[], []];
  server.on('connection', (socket) => socket.join(room));
  server.on('hint', (hint) => hints.push(hint));
  server.on('question', (answer) => answer(room));
  const client = io(`http://127.0.0.1:${port}`, { transports: ['websocket'] });
  cleanups.push(() => client.disconnect());
  client.on('note', (note) => notes.push(note));
  client.on('ask', (answer) => answer(room));
  await eventually('the client is connected', () => client.connected);
  return { server, client, notes, hints };
}

/** Every server reaches every client and every server. */
async function expectConnected(sites: readonly Site[], { keepsOrder = true } = {}): Promise<void> {
  for (const { server } of sites) {
    await eventually('the server sees all clients', async () => {
      const sockets = await server.fetchSockets();
      const inRoom = await server.in('even').fetchSockets();
      return sockets.length === 3 && inRoom.length === 2;
    });
  }
  for (const [at, { server }] of sites.entries()) {
    for (const site of sites) site.notes.length = site.hints.length = 0;
    server.to('even').emit('note', 'to a room');
    if (!keepsOrder) {
      await eventually(
        'the room receives its event',
        () => sites.flatMap(({ notes }) => notes).length === 2,
      );
    }
    server.emit('note', 'to all');
    server.serverSideEmit('hint', at);
    const all = (): unknown[] => sites.map(({ notes }) => notes);
    await eventually('all clients receive the broadcast', () =>
      sites.every((s) => s.notes.includes('to all')),
    );
    expect(all()).toEqual([['to a room', 'to all'], ['to all'], ['to a room', 'to all']]);
    const others = sites.filter((site) => site.server !== server);
    await eventually('the other servers receive the event', () =>
      others.every((s) => s.hints.length > 0),
    );
    expect(others.map(({ hints }) => hints)).toEqual([[at], [at]]);
    expect(await server.serverSideEmitWithAck('question')).toHaveLength(2);
    const answers: string[] = await server.timeout(10_000).emitWithAck('ask');
    expect(answers.sort()).toEqual(['even', 'even', 'odd']);
  }
}

it.each(Object.keys(ADAPTERS))(
  'Socket.IO with %s delivers every event in order when the leader is killed',
  async (name) => {
    await cluster.ready();
    const leader = await cluster.leader();
    const sites: Site[] = [];
    for (const [i, port] of cluster.ports.entries()) {
      sites.push(await openSite(await ADAPTERS[name]!(port), i % 2 === 0 ? 'even' : 'odd'));
    }
    await expectConnected(sites);

    const [from, to] = sites.filter((_, i) => cluster.daemons[i] !== leader);
    to!.notes.length = 0;
    const numbers = Array.from({ length: EVENT_COUNT }, (_, i) => i);
    for (const i of numbers) {
      if (i === EVENT_COUNT / 2) await leader.kill();
      from!.server.emit('note', i);
    }
    await eventually('the other client receives the last event', () =>
      to!.notes.includes(EVENT_COUNT - 1),
    );
    expect(to!.notes).toEqual(numbers);

    await leader.start();
    await cluster.ready();
    await expectConnected(sites);
  },
);

async function ioredisCluster(port: number, shardedSubscribers = true) {
  const client = new Redis.Cluster([{ host: '127.0.0.1', port }], { shardedSubscribers });
  client.on('error', () => {});
  cleanups.push(async () => {
    // The adapter does not wait for its own UNSUBSCRIBE, which a disconnect would reject.
    await client.unsubscribe('none');
    client.disconnect();
  });
  await client.ping();
  return client;
}

async function nodeRedisCluster(port: number) {
  const client = createCluster({ rootNodes: [{ socket: { host: '127.0.0.1', port } }] });
  client.on('error', () => {});
  await client.connect();
  cleanups.push(() => client.close());
  return client;
}

it.each([
  ['redis-adapter with ioredis in Cluster mode', createAdapter, ioredisCluster],
  ['sharded redis-adapter with ioredis in Cluster mode', createShardedAdapter, ioredisCluster],
  ['redis-adapter with node-redis in Cluster mode', createAdapter, nodeRedisCluster],
  ['sharded redis-adapter with node-redis in Cluster mode', createShardedAdapter, nodeRedisCluster],
  ['redis-adapter with standalone ioredis', createAdapter, ioredis],
  ['redis-adapter with standalone node-redis', createAdapter, nodeRedis],
])('with cluster_enabled, %s works before and after a transfer', async (_, create, connect) => {
  const store = await Cluster.start(3, ['-cluster-enabled=yes']);
  cleanups.push(() => store.stop());
  await store.ready();
  const sites: Site[] = [];
  for (const [i, port] of store.ports.entries()) {
    const adapter = create(await connect(port), await connect(port));
    sites.push(await openSite(adapter, i % 2 === 0 ? 'even' : 'odd'));
  }
  await expectConnected(sites);

  const leader = await store.leader();
  await ask(leader.port, 'FAILOVER');
  expect(await store.leader()).not.toBe(leader);
  await expectConnected(sites);
});

it.each(['SIGTERM', 'SIGKILL'] as const)(
  'ioredis in Cluster mode sees all servers after %s of the leader, and when that node leads again',
  async (signal) => {
    const store = await Cluster.start(3, ['-cluster-enabled=yes']);
    cleanups.push(() => store.stop());
    await store.ready();
    const sites: Site[] = [];
    for (const [i, port] of store.ports.entries()) {
      // With sharded subscribers, ioredis would reload the topology by itself.
      const adapter = createAdapter(
        await ioredisCluster(port, false),
        await ioredisCluster(port, false),
      );
      sites.push(await openSite(adapter, i % 2 === 0 ? 'even' : 'odd'));
    }
    await expectConnected(sites);

    const leader = await store.leader();
    await leader.end(signal);
    await store.leader();
    await leader.start();
    await store.ready();
    // Once ioredis has forgotten its primary, it sends each PUBLISH to a random member.
    await expectConnected(sites, { keepsOrder: false });

    await ask(leader.port, `RAFT.TRANSFER ${leader.id}`);
    expect(await store.leader()).toBe(leader);
    await expectConnected(sites, { keepsOrder: false });
  },
);
