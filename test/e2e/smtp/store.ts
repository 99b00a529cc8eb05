// The store for the SMTP tests. SMTP nodes need only standard Redis commands, so HELIOS_TEST_STORE
// can select `redis` or `redis-cluster` instead of Helios.

import { mkdirSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Redis } from 'ioredis';
import type { CallPolicy } from '../../../src/client/connection/call-policy.js';
import { openStore } from '../../../src/mail/settings/open-store.js';
import { silentLogger } from '../../../src/observe/logger.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { RedisCluster } from '../../harness/redis-cluster.js';
import { RedisServer } from '../../harness/redis-server.js';
import { mailConfigOf } from '../../harness/settings.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';

const DURABLE_FLAGS = ['--appendonly', 'yes', '--appendfsync', 'always'];
const STORE_KIND = process.env.HELIOS_TEST_STORE ?? '';
/** Whether nodes need the setting store.cluster. */
export const IS_CLUSTER = STORE_KIND === 'redis-cluster';
/** Key prefix of the rate limit counters. */
export const RATE_PREFIX = IS_CLUSTER ? 'elemta:ratelimit:{l}:' : 'elemta:ratelimit:';

const clusterPorts = new Set<number>();

/** Some tests start a store of their own, which is no cluster whatever HELIOS_TEST_STORE says. */
export function clusterFlags(storeUrl: string): string[] {
  const port = Number(/:(\d+)$/.exec(storeUrl)?.[1]);
  return IS_CLUSTER && clusterPorts.has(port) ? ['--store-cluster=true'] : [];
}

export function startStore(): Promise<Daemon> {
  return IS_CLUSTER ? startCluster() : startSingleStore();
}

/** For tests that put a proxy in front of the store, which a cluster client would bypass. */
export function startSingleStore(): Promise<Daemon> {
  if (STORE_KIND.startsWith('redis')) return startRedis();
  return startAlone(join(temporaryDirectory(), 'data'));
}

export async function startCluster(): Promise<Daemon> {
  const cluster = await RedisCluster.create(temporaryDirectory(), ...DURABLE_FLAGS);
  clusterPorts.add(cluster.port);
  return cluster;
}

export function startRedis(options = DURABLE_FLAGS): Promise<Daemon> {
  const dataDir = join(temporaryDirectory(), 'data');
  mkdirSync(dataDir);
  return RedisServer.start(dataDir, ...options);
}

export async function removeStore(store: Daemon): Promise<void> {
  clusterPorts.delete(store.port);
  await store.kill();
  rmSync(dirname(store.dataDir), { recursive: true });
}

/** Returns the ports of all store members, because any of them may hold the queue. */
export function portsOf(store: Daemon): readonly number[] {
  return store instanceof RedisCluster ? store.ports : [store.port];
}

/** For VALKEY_URL. */
export function urlOf({ port }: Daemon): string {
  return `valkey://127.0.0.1:${port}`;
}

export function storeClient(store: Daemon): Redis {
  return store instanceof RedisCluster ? store.inspect() : new Redis(store.port, '127.0.0.1');
}

export async function emptyStore(store: Daemon): Promise<void> {
  const redis = storeClient(store);
  await redis.flushall();
  redis.disconnect();
}

/** Connects as a mail node with these flags does. */
export async function connectCalls(url: string, ...flags: string[]): Promise<CallPolicy> {
  const config = mailConfigOf('store: { command_timeout: 10s }', [`--valkey-url=${url}`, ...flags]);
  const storeTls = { ca: undefined, cert: undefined, key: undefined, verify: true };
  const homeKey = `${config.namespace}{q}:probe`;
  const calls = openStore(
    { config, storeTls, clock: systemClock, log: silentLogger },
    { clientName: 'test', homeKey: () => homeKey, whenDown: 'Store down' },
  );
  await calls.afterOutage(homeKey);
  return calls;
}
