// The client libraries under test, with their default settings.

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { Cluster, Redis } from 'ioredis';
import { createClient, createCluster, createSentinel } from 'redis';
import type { Mode } from './systems.js';

const HOST = '127.0.0.1';
/** A Python with redis-py. The default is Debian's, with the python3-redis package. */
const PYTHON = process.env.HELIOS_PYTHON ?? '/usr/bin/python3';
export const HAS_REDIS_PY = spawnSync(PYTHON, ['-c', 'import redis']).status === 0;
/** All in slot 0. */
const KEYS = ['{06S}a', '{06S}b', '{06S}c', '{06S}d'];
/** Writes per writer after the failover. */
const WRITES_AFTER_FAILOVER = 20;
const GIVE_UP_MS = 20_000;

export interface Outcome {
  /** How often each error occurred. */
  readonly failed: Record<string, number>;
  readonly recovered: boolean;
}

export interface Writers {
  /** Called after the failover. The writers stop after a few more writes. */
  finish(): Promise<Outcome>;
}

interface Connection {
  incr(key: string): Promise<unknown>;
  close(): unknown;
}

type Connect = (mode: Mode, ports: readonly number[]) => Promise<Connection>;

const ioredis: Connect = async (mode, ports) => {
  const addresses = ports.map((port) => ({ host: HOST, port }));
  const client =
    mode === 'cluster'
      ? new Cluster(addresses)
      : mode === 'sentinel'
        ? new Redis({ sentinels: addresses, name: 'mymaster' })
        : new Redis(ports[0]!, HOST);
  client.on('error', () => {});
  return { incr: (key) => client.incr(key), close: () => client.disconnect() };
};

const nodeRedis: Connect = async (mode, ports) => {
  const addresses = ports.map((port) => ({ host: HOST, port }));
  if (mode === 'sentinel') {
    const client = createSentinel({ name: 'mymaster', sentinelRootNodes: addresses });
    client.on('error', () => {});
    await client.connect();
    return { incr: (key) => client.incr(key), close: () => client.destroy() };
  }
  if (mode === 'cluster') {
    const client = createCluster({ rootNodes: addresses.map((socket) => ({ socket })) });
    client.on('error', () => {});
    await client.connect();
    return { incr: (key) => client.incr(key), close: () => client.destroy() };
  }
  const client = createClient({ socket: addresses[0]! });
  client.on('error', () => {});
  await client.connect();
  return { incr: (key) => client.incr(key), close: () => client.destroy() };
};

function writers(connect: Connect) {
  return async (mode: Mode, ports: readonly number[]): Promise<Writers> => {
    const client = await connect(mode, ports);
    const failed: Record<string, number> = {};
    let finishing = false;
    let givenUp = false;
    const write = async (key: string): Promise<void> => {
      for (let after = 0; after < WRITES_AFTER_FAILOVER && !givenUp;) {
        try {
          await client.incr(key);
          if (finishing) after++;
        } catch (error) {
          const { name, message } = error as Error;
          const what = `${name}: ${message}`.slice(0, 100);
          failed[what] = (failed[what] ?? 0) + 1;
          await new Promise((resolve) => setTimeout(resolve, 50));
        }
        await new Promise((resolve) => setTimeout(resolve, 1));
      }
    };
    await Promise.all(KEYS.map((key) => client.incr(key)));
    const all = Promise.all(KEYS.map(write));
    return {
      finish: async () => {
        finishing = true;
        const timer = new Promise((resolve) => setTimeout(resolve, GIVE_UP_MS, 'late').unref());
        const recovered = (await Promise.race([all, timer])) !== 'late';
        givenUp = true;
        await client.close();
        return { failed, recovered };
      },
    };
  };
}

/** Runs the redis-py writers in a child process. */
async function redisPy(mode: Mode, ports: readonly number[]): Promise<Writers> {
  const script = join(import.meta.dirname, 'redis-py.py');
  const args = [script, mode, String(WRITES_AFTER_FAILOVER), ...ports.map(String)];
  const child: ChildProcess = spawn(PYTHON, args, { stdio: ['pipe', 'pipe', 'inherit'] });
  const lines = createInterface({ input: child.stdout! })[Symbol.asyncIterator]();
  await lines.next();
  return {
    finish: async () => {
      child.stdin!.end('finish\n');
      const { value } = await lines.next();
      return JSON.parse(value!) as Outcome;
    },
  };
}

export type ClientName = 'ioredis' | 'node-redis' | 'redis-py';

/** Connects a client, and begins to write. */
export const CLIENTS: Record<
  ClientName,
  (mode: Mode, ports: readonly number[]) => Promise<Writers>
> = {
  ioredis: writers(ioredis),
  'node-redis': writers(nodeRedis),
  'redis-py': redisPy,
};
