// The systems under failover test: Helios, Redis with Sentinel, and Redis Cluster.

import { join } from 'node:path';
import { Cluster } from '../../../harness/cluster.js';
import { Daemon, type Place } from '../../../harness/daemon.js';
import { freePorts } from '../../../harness/ports.js';
import { cli, run } from '../../../harness/programs.js';
import { ask } from '../../../harness/resp-client.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';
import { eventually } from '../../../harness/waiting.js';

export type Mode = 'plain' | 'sentinel' | 'cluster';
export const EVENTS = ['killed', 'transferred', 'drained'] as const;
export type Event = (typeof EVENTS)[number];

export interface System {
  /** The addresses that a client is configured with. */
  readonly ports: readonly number[];
  /** Resolves when another node is the master of all keys that are written. */
  change(event: Event): Promise<void>;
  /** Starts the node that has ended, and waits until it is a replica. */
  repair(): Promise<void>;
  stop(): Promise<void>;
}

/** Failure detection timeout, in ms. */
const TIMEOUT = 1000;

export async function startHelios(mode: Mode): Promise<System> {
  const cluster = await Cluster.start(3, mode === 'cluster' ? ['-cluster-enabled=yes'] : []);
  const first = await cluster.leader();
  const follower = cluster.others(first)[0]!;
  return {
    ports: mode === 'plain' ? [follower.port] : cluster.ports,
    change: async (event) => {
      let leader = await cluster.leader();
      if (mode === 'plain' && leader === follower) {
        await ask(leader.port, `RAFT.TRANSFER ${first.id}`);
        leader = await eventually('leadership is transferred', async () => {
          const now = await cluster.leader();
          return now === follower ? null : now;
        });
      }
      if (event === 'transferred') await ask(leader.port, 'RAFT.TRANSFER');
      else await leader.end(event === 'killed' ? 'SIGKILL' : 'SIGTERM');
      await eventually(
        'another node is the leader',
        async () => (await cluster.leader()) !== leader,
      );
    },
    repair: async () => {
      await cluster.startAll();
      await cluster.ready();
    },
    stop: () => cluster.stop(),
  };
}

class RedisNodes {
  readonly directory = temporaryDirectory();
  readonly nodes: Daemon[] = [];

  async add(command: string, ...options: string[]): Promise<Daemon> {
    const [port] = await freePorts(1);
    const id = `redis-${port}`;
    const dataDir = join(this.directory, id);
    await run('mkdir', ['-p', dataDir]);
    const config = join(dataDir, 'redis.conf');
    await run('touch', [config]);
    const flags = [config, '--port', String(port), '--bind', '127.0.0.1', '--dir', dataDir];
    const place: Place = { id, port: port!, raftPort: 0, dataDir };
    const daemon = new Daemon(place, [...flags, '--save', '', ...options], { command: [command] });
    this.nodes.push(daemon);
    await this.startAll();
    return daemon;
  }

  /** The node that reports itself as the master of slot 0. */
  async master(): Promise<Daemon> {
    return eventually('a master', async () => {
      for (const node of this.nodes.filter((each) => each.running)) {
        const role = await cli(node.port, 'ROLE').catch(() => '');
        if (!role.startsWith('master')) continue;
        const slots = await cli(node.port, 'CLUSTER', 'NODES').catch(() => '');
        if (!slots.includes('connected') || /myself,master.* 0-/.test(slots)) return node;
      }
      return null;
    });
  }

  async startAll(): Promise<void> {
    for (const node of this.nodes) {
      if (node.running) continue;
      node.launch();
      await eventually(
        'the server answers PING',
        async () => (await cli(node.port, 'PING')) === 'PONG',
      );
    }
  }

  async stop(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.kill()));
    await run('rm', ['-rf', this.directory]);
  }
}

export async function startSentinels(): Promise<System> {
  const data = new RedisNodes();
  const sentinels = new RedisNodes();
  const master = await data.add('redis-server');
  const of = ['--replicaof', '127.0.0.1', String(master.port)];
  for (let i = 0; i < 2; i++) await data.add('redis-server', ...of);
  for (let i = 0; i < 3; i++) {
    const { port } = await sentinels.add('redis-server', '--sentinel');
    await cli(port, 'SENTINEL', 'MONITOR', 'mymaster', '127.0.0.1', String(master.port), '2');
    await cli(port, 'SENTINEL', 'SET', 'mymaster', 'down-after-milliseconds', String(TIMEOUT));
    await cli(port, 'SENTINEL', 'SET', 'mymaster', 'failover-timeout', String(3 * TIMEOUT));
  }
  const [{ port: first }] = sentinels.nodes as [Daemon];
  const others = async (): Promise<boolean> => {
    const about = await cli(first, 'SENTINEL', 'MASTER', 'mymaster');
    return /num-slaves\n2\n/.test(about) && /num-other-sentinels\n2\n/.test(about);
  };
  await eventually('Sentinel has discovered all replicas and peers', others);
  return {
    ports: sentinels.nodes.map(({ port }) => port),
    change: async (event) => {
      const old = await data.master();
      if (event === 'transferred') await cli(first, 'SENTINEL', 'FAILOVER', 'mymaster');
      else await old.end(event === 'killed' ? 'SIGKILL' : 'SIGTERM');
      await eventually('another master', async () => {
        const now = await cli(first, 'SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster');
        return !now.endsWith(String(old.port));
      });
    },
    repair: async () => {
      await data.startAll();
      await eventually('two replicas', async () => {
        const about = await cli((await data.master()).port, 'INFO', 'replication');
        return /connected_slaves:2/.test(about);
      });
    },
    stop: async () => {
      await sentinels.stop();
      await data.stop();
    },
  };
}

export async function startRedisCluster(): Promise<System> {
  const redis = new RedisNodes();
  const options = ['--cluster-enabled', 'yes', '--cluster-node-timeout', String(TIMEOUT)];
  for (let i = 0; i < 6; i++) await redis.add('redis-server', ...options);
  const ports = redis.nodes.map(({ port }) => port);
  const addresses = ports.map((port) => `127.0.0.1:${port}`);
  const create = ['--cluster', 'create', ...addresses, '--cluster-replicas', '1', '--cluster-yes'];
  const { code, output } = await run('redis-cli', create);
  if (code !== 0) throw new Error(output);
  const replicaOf = async (master: Daemon): Promise<Daemon> => {
    const lines = (await cli(master.port, 'CLUSTER', 'NODES')).split('\n');
    const id = lines.find((line) => line.includes('myself'))!.split(' ')[0]!;
    const line = lines.find((each) => each.includes(`slave ${id}`) && !each.includes('fail'));
    return redis.nodes.find(({ port }) => line!.includes(`:${port}@`))!;
  };
  const synced = async (): Promise<true> =>
    eventually('every master has a replica', async () => {
      const infos = await Promise.all(ports.map((port) => cli(port, 'CLUSTER', 'NODES')));
      const agreed = infos.every((info) => (info.match(/slave /g) ?? []).length === 3);
      const healthy = infos.every((info) => !/fail|handshake/.test(info));
      const about = await cli((await redis.master()).port, 'INFO', 'replication');
      return agreed && healthy && /connected_slaves:1[\s\S]*state=online/.test(about);
    });
  await synced();
  return {
    ports,
    change: async (event) => {
      const old = await redis.master();
      const replica = await replicaOf(old);
      if (event === 'transferred') await cli(replica.port, 'CLUSTER', 'FAILOVER');
      else await old.end(event === 'killed' ? 'SIGKILL' : 'SIGTERM');
      await eventually('another master', async () => (await redis.master()) !== old);
    },
    repair: async () => {
      await redis.startAll();
      await synced();
    },
    stop: () => redis.stop(),
  };
}
