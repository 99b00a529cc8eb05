// A real redis-server to compare with. HELIOS_REDIS_SERVER selects another binary than the one on
// PATH.

import { spawnSync } from 'node:child_process';
import { dirname, join } from 'node:path';
import { Redis } from 'ioredis';
import { Daemon } from './daemon.js';
import { freePort } from './ports.js';

export const BINARY = process.env.HELIOS_REDIS_SERVER ?? 'redis-server';

const [, product, version = null] = describeServer();

/** The server's version, such as `7.2`. Null without a redis-server, which skips comparisons. */
export const REDIS_VERSION: string | null = version;

export const HAS_REDIS = REDIS_VERSION !== null;
export const IS_VALKEY = product === 'Valkey';
/** Whether the server supports hash field expiry. */
export const HAS_FIELD_TIMES = isRedisAtLeast(IS_VALKEY ? '9.0' : '7.4');
/** Helios follows Redis 7.2. Debian's Redis 7.0 differs from it in a few known places. */
export const HAS_REDIS_7_2 = isRedisAtLeast('7.2');
/** For comparisons of error texts, introspection and internals, which later servers changed. */
export const IS_REDIS_7 = HAS_REDIS && !isRedisAtLeast('8.0');

/** Compares `major.minor` as numbers, so that 10.0 is later than 9.1. False without a server. */
export function isRedisAtLeast(minimum: string): boolean {
  return (
    REDIS_VERSION !== null && REDIS_VERSION.localeCompare(minimum, 'en', { numeric: true }) >= 0
  );
}

function describeServer(): readonly string[] {
  const { stdout } = spawnSync(BINARY, ['--version'], { encoding: 'latin1' });
  const found = /^(\w+).* v=(\d+\.\d+)/.exec(stdout ?? '');
  if (found === null) console.warn(`${BINARY} not found: comparisons with Redis are skipped`);
  return found ?? [];
}

/** `redis-check-aof` or `redis-check-rdb` of the same version. */
export function checkerOf(kind: 'aof' | 'rdb'): string {
  const name = `redis-check-${kind}`;
  return BINARY.includes('/') ? join(dirname(BINARY), name) : name;
}

export class RedisServer extends Daemon {
  #client: Redis | null = null;

  /** Starts a server on the data in `directory`. */
  static async start(directory: string, ...options: string[]): Promise<RedisServer> {
    const port = await freePort();
    const flags = [
      '--port',
      String(port),
      '--bind',
      '127.0.0.1',
      '--dir',
      directory,
      '--save',
      '',
      '--enable-debug-command',
      'yes',
      ...options,
    ];
    const place = { id: 'redis-server', port, raftPort: 0, dataDir: directory };
    const logFile = join(directory, 'redis-server.log');
    const printsWhenOpen = 'Ready to accept connections';
    const daemonOptions = { command: [BINARY], logFile, printsWhenOpen };
    const server = new RedisServer(place, flags, daemonOptions);
    await server.start();
    return server;
  }

  get client(): Redis {
    this.#client ??= new Redis(this.port, '127.0.0.1', { protocol: 2, retryStrategy: () => null });
    return this.#client;
  }

  override end(signal: 'SIGTERM' | 'SIGKILL'): Promise<number | null> {
    this.#client?.disconnect();
    this.#client = null;
    return super.end(signal);
  }
}
