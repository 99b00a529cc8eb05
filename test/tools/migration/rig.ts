// The servers, clients and importer processes of one migration test, and their cleanup.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { Redis } from 'ioredis';
import type { ImportStatus } from '../../../src/store/commands/spec.js';
import { Cluster } from '../../harness/cluster.js';
import { startAlone } from '../../harness/daemon.js';
import { freePort } from '../../harness/ports.js';
import { BINARY, RedisServer } from '../../harness/redis-server.js';
import { REPOSITORY } from '../../harness/repository.js';
import { ask } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';

export const COPY_MS_MAX = 300_000;
/** The slots of each primary of `Rig.redisCluster`, and a hash tag that maps to them. */
export const SHARDS = [
  { first: 0, last: 5460, tag: '{b}' },
  { first: 5461, last: 10922, tag: '{c}' },
  { first: 10923, last: 16383, tag: '{a}' },
];

export interface Outcome {
  readonly code: number | null;
  readonly output: string;
}

export interface Importer {
  readonly exited: Promise<Outcome>;
  /** Waits until the initial copy is complete. Rejects if the importer exits first. */
  copied(): Promise<void>;
  /** Waits until the output matches. */
  printed(pattern: RegExp): Promise<unknown>;
  cutOver(): Promise<Outcome>;
  /** Sends this text, and closes the standard input. */
  endInput(text: string): Promise<Outcome>;
  interrupt(signal?: NodeJS.Signals): Promise<Outcome>;
}

export async function importStatus(port: number): Promise<ImportStatus | null> {
  return JSON.parse(await ask(port, 'IMPORT STATUS')) as ImportStatus | null;
}

export class Rig {
  readonly #cleanups: (() => unknown)[] = [];

  defer(cleanup: () => unknown): void {
    this.#cleanups.push(cleanup);
  }

  async close(): Promise<void> {
    const errors: unknown[] = [];
    for (const cleanup of this.#cleanups.splice(0).reverse()) {
      await Promise.resolve()
        .then(cleanup)
        .catch((error) => errors.push(error));
    }
    if (errors.length > 0) throw errors[0];
  }

  directory(): string {
    const directory = temporaryDirectory();
    this.defer(() => rmSync(directory, { recursive: true, force: true }));
    return directory;
  }

  async redis(...options: string[]): Promise<RedisServer> {
    const server = await RedisServer.start(
      this.directory(),
      '--repl-diskless-sync-delay',
      '0',
      ...options,
    );
    this.defer(() => server.kill());
    return server;
  }

  async redisCluster(): Promise<RedisServer[]> {
    const servers: RedisServer[] = [];
    for (const { first, last } of SHARDS) {
      const bus = String(await freePort());
      const server = await this.redis('--cluster-enabled', 'yes', '--cluster-port', bus);
      await server.client.call('CLUSTER', 'ADDSLOTSRANGE', first, last);
      for (const { client } of servers)
        await client.call('CLUSTER', 'MEET', '127.0.0.1', server.port, bus);
      servers.push(server);
    }
    for (const { port } of servers) {
      await eventually('the cluster is up', async () =>
        /cluster_state:ok/.test(await ask(port, 'CLUSTER INFO')),
      );
    }
    return servers;
  }

  /** Starts a Sentinel that knows the primary at `primaryPort` as `main`. Returns its port. */
  async sentinel(primaryPort: number, ...settings: string[]): Promise<number> {
    const port = await freePort();
    const file = join(this.directory(), 'sentinel.conf');
    const monitor = `sentinel monitor main 127.0.0.1 ${primaryPort} 1`;
    writeFileSync(file, [`port ${port}`, 'bind 127.0.0.1', monitor, ...settings].join('\n'));
    const child = spawn(BINARY, [file, '--sentinel'], { stdio: 'ignore' });
    this.defer(() => child.kill('SIGKILL'));
    await eventually('the Sentinel answers', () => ask(port, 'PING').then(Boolean, () => false));
    return port;
  }

  /** Returns the ports of the nodes. */
  async helios(nodes = 1): Promise<[number, ...number[]]> {
    if (nodes === 1) {
      const node = await startAlone(this.directory());
      this.defer(() => node.kill());
      return [node.port];
    }
    const cluster = await Cluster.start(nodes);
    this.defer(() => cluster.stop());
    return cluster.ports as [number, ...number[]];
  }

  /** A client that neither reconnects nor resends. */
  client(port: number): Redis {
    const client = new Redis(port, '127.0.0.1', { protocol: 2, retryStrategy: () => null });
    client.on('error', () => {});
    this.defer(() => client.disconnect());
    return client;
  }

  /** Returns the port of a proxy that awaits `onRequest` before it forwards a chunk to `port`. */
  async proxy(port: number, onRequest: (chunk: Buffer) => Promise<unknown>): Promise<number> {
    async function* intercept(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
      for await (const chunk of chunks) {
        await onRequest(chunk);
        yield chunk;
      }
    }
    const server = createServer({ noDelay: true }, (client) => {
      const upstream = connect({ port, host: '127.0.0.1', noDelay: true });
      pipeline(client, intercept, upstream).catch(() => {});
      pipeline(upstream, client).catch(() => {});
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    this.defer(() => server.close());
    return (server.address() as AddressInfo).port;
  }

  /** Starts `helios-cli import` from a port or a URL. */
  importer(from: number | string, port: number, ...flags: string[]): Importer {
    const url = typeof from === 'string' ? from : `redis://127.0.0.1:${from}`;
    return this.#cli(port, ['import', '--from', url, ...flags]);
  }

  /** Runs another subcommand of `helios-cli`, such as `export`. */
  cli(port: number, ...words: string[]): Pick<Importer, 'exited' | 'printed' | 'interrupt'> {
    return this.#cli(port, words);
  }

  #cli(port: number, words: readonly string[]): Importer {
    const args = ['-p', String(port), ...words];
    const env = { ...process.env, TMPDIR: this.directory() };
    const child = spawn(join(REPOSITORY, 'bin/helios-cli'), args, { env });
    let output = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (text) => {
        output += String(text);
      });
    }
    child.stdin.on('error', () => {});
    const exited = once(child, 'close').then(() => ({ code: child.exitCode, output }));
    this.defer(() => child.kill('SIGKILL'));
    const isCopied = async (): Promise<boolean> =>
      child.exitCode !== null || ((await importStatus(port))?.stream ?? 'copy') !== 'copy';
    return {
      exited,
      async copied() {
        await eventually('the initial copy', isCopied, COPY_MS_MAX);
        if (child.exitCode !== null) throw new Error(`the importer exited: ${output}`);
      },
      printed: (pattern) => eventually(`the output ${pattern}`, () => pattern.test(output)),
      cutOver() {
        child.stdin.write('\n');
        return exited;
      },
      endInput(text) {
        child.stdin.end(text);
        return exited;
      },
      interrupt(signal = 'SIGINT') {
        child.kill(signal);
        return exited;
      },
    };
  }
}
