// A Redis Cluster of six processes, three masters and a replica of each, that tests start, pause
// and kill as if it were one server.

import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster, type Redis } from 'ioredis';
import { Daemon } from './daemon.js';
import { freePort } from './ports.js';
import { RedisServer } from './redis-server.js';
import { ask } from './resp-client.js';
import { eventually } from './waiting.js';

const SIZE = 6;

export class RedisCluster extends Daemon {
  readonly members: readonly RedisServer[];

  private constructor(members: readonly RedisServer[]) {
    super(members[0]!, []);
    this.members = members;
  }

  /** Starts a cluster with its data in subdirectories of `directory`. */
  static async create(directory: string, ...options: string[]): Promise<RedisCluster> {
    const members = await Promise.all(
      Array.from({ length: SIZE }, async (_, at) => {
        const dataDir = join(directory, String(at));
        mkdirSync(dataDir);
        // The default bus port (client port + 10,000) could fall in the ephemeral port range.
        const bus = ['--cluster-port', String(await freePort())];
        return RedisServer.start(dataDir, '--cluster-enabled', 'yes', ...bus, ...options);
      }),
    );
    const hosts = members.map(({ port }) => `127.0.0.1:${port}`);
    const replicas = ['--cluster-replicas', '1', '--cluster-yes'];
    execFileSync('redis-cli', ['--cluster', 'create', ...hosts, ...replicas], { stdio: 'pipe' });
    const cluster = new RedisCluster(members);
    await cluster.#waitUntilUp();
    return cluster;
  }

  get ports(): readonly number[] {
    return this.members.map(({ port }) => port);
  }

  /** A client that sends KEYS, CONFIG and FLUSHALL to every master. */
  inspect(): Redis {
    const client = new Cluster(this.members.map(({ port }) => ({ host: '127.0.0.1', port })));
    const ready = new Promise((resolve) => client.once('ready', resolve));
    const onEachMaster = async <T>(ask: (master: Redis) => Promise<T>): Promise<T[]> => {
      await ready;
      return Promise.all(client.nodes('master').map(ask));
    };
    return Object.assign(client, {
      keys: async (pattern: string) =>
        (await onEachMaster((master) => master.keys(pattern))).flat(),
      config: (...args: string[]) => onEachMaster((master) => master.call('config', args)),
      flushall: () => onEachMaster((master) => master.flushall()),
    }) as unknown as Redis;
  }

  override async start(): Promise<void> {
    await Promise.all(this.members.map((member) => member.start()));
    await this.#waitUntilUp();
  }

  override async end(signal: 'SIGTERM' | 'SIGKILL'): Promise<null> {
    await Promise.all(this.members.map((member) => member.end(signal)));
    return null;
  }

  override pause(): void {
    for (const member of this.members) member.pause();
  }

  override resume(): void {
    for (const member of this.members) member.resume();
  }

  async #waitUntilUp(): Promise<void> {
    for (const { port } of this.members) {
      await eventually('the cluster is up', async () =>
        (await ask(port, 'CLUSTER INFO')).includes('cluster_state:ok'),
      );
    }
  }
}
