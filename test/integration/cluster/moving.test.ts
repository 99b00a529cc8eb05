// Migrates from redis-server to a cluster and back, while a client writes and the leader is killed.
// Every acknowledged write is applied exactly once.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parseInfo } from '../../../src/base/protocol/info-reply.js';
import { certificate } from '../../harness/certificates.js';
import { Cluster } from '../../harness/cluster.js';
import { databaseContents } from '../../harness/database-contents.js';
import { freePort } from '../../harness/ports.js';
import { HAS_REDIS, RedisServer } from '../../harness/redis-server.js';
import { REPOSITORY } from '../../harness/repository.js';
import { ask, infoAt } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually, sleep } from '../../harness/waiting.js';

/** The ACL permissions that docs/migrate/redis.md lists for the import user. */
const IMPORT_PERMISSIONS = [
  'psync',
  'replconf',
  'ping',
  'info',
  'client',
  'config',
  'dump',
  'select',
].map((name) => `+${name}`);

/** Increments a counter continuously, switching servers at each cutover. */
class Writer {
  acknowledged = 0;
  #ports: readonly number[];
  readonly #done: Promise<void>;
  #stopped = false;

  constructor(ports: readonly number[]) {
    this.#ports = ports;
    this.#done = this.#run();
  }

  /** The server to switch to when the current server rejects a write or disconnects. */
  next(port: number): void {
    this.#ports = [this.#ports[0]!, port];
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#done;
  }

  async #run(): Promise<void> {
    while (!this.#stopped) {
      const [port] = this.#ports;
      const client = new Redis(port!, '127.0.0.1', {
        retryStrategy: null,
        maxRetriesPerRequest: 0,
      });
      client.on('error', () => {});
      try {
        while (!this.#stopped) {
          await client.incr('counter');
          this.acknowledged++;
          await sleep(1);
        }
      } catch {
        if (this.#ports.length > 1) this.#ports = this.#ports.slice(1);
        await sleep(5);
      }
      client.disconnect();
    }
  }
}

describe.skipIf(!HAS_REDIS)('moving from Redis to Helios', () => {
  let old: RedisServer;
  let next: RedisServer;
  let cluster: Cluster;
  let authority: string;
  let tlsPort: number;

  beforeAll(async () => {
    const directory = temporaryDirectory();
    const { cert, key } = certificate(directory, 'old');
    authority = cert;
    tlsPort = await freePort();
    const tls = ['--tls-cert-file', cert, '--tls-key-file', key, '--tls-auth-clients', 'no'];
    old = await RedisServer.start(directory, '--tls-port', String(tlsPort), ...tls);
    await old.client.config('SET', 'repl-diskless-sync-delay', 0);
    next = await RedisServer.start(temporaryDirectory());
    cluster = await Cluster.start(3);
  });
  afterAll(async () => {
    await Promise.all([old.kill(), next.kill(), cluster.stop()]);
  });

  it('loses and duplicates no write during a live import', async () => {
    await old.client.set('soon', '1', 'PX', 90_000_000);
    const writer = new Writer([old.port]);
    const leader = await cluster.leader();
    const others = cluster.daemons.filter((daemon) => daemon !== leader);
    const [survivor] = others as [(typeof others)[0], ...typeof others];
    const hosts = cluster.ports.map((port) => `127.0.0.1:${port}`).join();
    await old.client.call('ACL', 'SETUSER', 'mover', 'on', '>p@ss', '~*', ...IMPORT_PERMISSIONS);
    const from = `rediss://mover:p%40ss@127.0.0.1:${tlsPort}`;
    const cli = join(REPOSITORY, 'bin/helios-cli');
    const importer = spawn('node', [
      cli,
      '--host',
      hosts,
      '--cacert',
      authority,
      'import',
      '--from',
      from,
    ]);
    let output = '';
    for (const stream of [importer.stdout, importer.stderr]) {
      stream.on('data', (text) => {
        output += String(text);
      });
    }
    const offset = async (): Promise<number> => {
      const status = JSON.parse(await ask(survivor.port, 'IMPORT STATUS')) as {
        stream: string;
        offset: number;
      } | null;
      return status === null || status.stream === 'copy' ? 0 : status.offset;
    };
    await eventually('changes follow', async () => (await offset()) > 0);
    await leader.kill();
    const before = await eventually('a new leader', offset);
    await eventually('changes follow again', async () => (await offset()) > before);
    expect(await ask(survivor.port, 'SET counter 0')).toMatch(/^READONLY/);
    writer.next(survivor.port);
    importer.stdin.write('\n');
    const [code] = await once(importer, 'exit');
    expect(code, output).toBe(0);
    const writesBefore = writer.acknowledged;
    await eventually('writes go on here', () => writer.acknowledged > writesBefore + 10);
    expect(Number(await ask(survivor.port, 'PEXPIRETIME soon'))).toBeGreaterThan(0);

    await next.client.call('REPLICAOF', '127.0.0.1', String(survivor.port));
    await eventually('a replica', async () =>
      /slave_repl_offset:[1-9]/.test(await next.client.info()),
    );
    writer.next(next.port);
    await ask(survivor.port, 'CLIENT PAUSE 60000 WRITE');
    await eventually('the replica has caught up', async () => {
      const replicaInfo = parseInfo(await next.client.info('replication'));
      const own = await infoAt(survivor.port, 'replication');
      return replicaInfo.master_repl_offset === own.master_repl_offset;
    });
    await next.client.call('REPLICAOF', 'NO', 'ONE');
    await ask(survivor.port, 'CLIENT KILL TYPE normal');
    const writesAtRollback = writer.acknowledged;
    await eventually(
      'writes go on at the other server',
      () => writer.acknowledged > writesAtRollback + 10,
    );
    await writer.stop();
    expect(Number(await next.client.get('counter'))).toBe(writer.acknowledged);
  });

  it('keeps backup scripts working: BGSAVE writes an RDB file that Redis loads', async () => {
    const { port } = cluster.daemons.find(({ running }) => running)!;
    const before = await ask(port, 'LASTSAVE');
    // LASTSAVE counts whole seconds, as in Redis, and the node may have started in this one.
    await eventually('the next second', () => Date.now() >= 1000 * (Number(before) + 1));
    expect(await ask(port, 'BGSAVE')).toBe('Background saving started');
    await eventually('a new file', async () => (await ask(port, 'LASTSAVE')) !== before);
    const [directory, name] = await Promise.all(
      ['dir', 'dbfilename'].map(async (parameter) =>
        (await ask(port, `CONFIG GET ${parameter}`)).slice(parameter.length + 1),
      ),
    );
    const copy = temporaryDirectory();
    copyFileSync(join(directory!, name!), join(copy, 'dump.rdb'));
    const loaded = await RedisServer.start(copy);
    const counter = await loaded.client.get('counter');
    await loaded.kill();
    expect(counter).toBe(await ask(port, 'GET counter'));
  });

  it('keeps replicas in sync after a failover', async () => {
    const leader = await cluster.startAll();
    const [follower] = cluster.others(leader) as [typeof leader];
    await ask(leader.port, 'CLIENT UNPAUSE');
    const follow = async (replica: RedisServer, port: number): Promise<void> => {
      await replica.client.call('REPLICAOF', '127.0.0.1', String(port));
      await eventually('a replica', async () =>
        /master_link_status:up/.test(await replica.client.info('replication')),
      );
    };
    await Promise.all([follow(old, leader.port), follow(next, follower.port)]);
    const logOffset = next.output.length;
    const writer = new Writer([follower.port]);
    await eventually('writes', () => writer.acknowledged > 10);
    await leader.kill();
    const writesBefore = writer.acknowledged;
    await eventually('writes go on', () => writer.acknowledged > writesBefore + 10);
    await leader.start();
    await ask(follower.port, 'CLIENT KILL TYPE replica');
    const writesAtKill = writer.acknowledged;
    await eventually('more writes', () => writer.acknowledged > writesAtKill + 10);
    await writer.stop();
    const own = new Redis(follower.port, '127.0.0.1', { protocol: 2 });
    const expected = await databaseContents(own, 0);
    own.disconnect();
    for (const replica of [old, next]) {
      await eventually('the same data', async () => {
        expect(await databaseContents(replica.client, 0)).toEqual(expected);
      });
    }
    // The replica whose node survived needed only a partial resync.
    expect(next.output.slice(logOffset)).toContain('accepted a Partial Resynchronization');
  });
});
