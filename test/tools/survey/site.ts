// What a row works with: a follower of three members, or the peer, and clients of each interface.

import { strict as assert } from 'node:assert';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { Redis } from 'ioredis';
import type { Cluster } from '../../harness/cluster.js';
import { BUILD_UNDER_TEST, type Daemon } from '../../harness/daemon.js';
import { httpPort } from '../../harness/http-api.js';
import { type RunOptions, run } from '../../harness/programs.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';

const CLI = join(BUILD_UNDER_TEST, 'bin/helios-cli');
const CLI_MS_MAX = 120_000;

export class Site {
  /** The follower that serves the calls, or Valkey. */
  readonly server: Daemon;
  /** Null for Valkey. */
  readonly cluster: Cluster | null;
  /** The number of items in the input. */
  readonly size: number;
  readonly redis: Redis;
  /** For the files of the rows. Deleted by `close`. */
  readonly directory = temporaryDirectory();
  /** The mail programs that were started on this site. */
  readonly programs: Daemon[] = [];
  readonly #cleanups: (() => unknown)[] = [];
  #httpPort: number | undefined;

  constructor(server: Daemon, cluster: Cluster | null, size: number) {
    this.server = server;
    this.cluster = cluster;
    this.size = size;
    this.redis = new Redis(server.port, '127.0.0.1', { protocol: 2 });
  }

  get url(): string {
    return `redis://127.0.0.1:${this.server.port}`;
  }

  /** Calls the HTTP API, and returns the body. Throws unless the request succeeds. */
  async http<Body>(method: string, path: string, body?: unknown, token = ''): Promise<Body> {
    this.#httpPort ??= httpPort(this.server);
    const headers = token === '' ? {} : { authorization: `Bearer ${token}` };
    // fetch() would need more CPU time for a small request than the server does.
    const sent = request({ host: '127.0.0.1', port: this.#httpPort, method, path, headers });
    sent.end(JSON.stringify(body));
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    const answer = await text(response);
    if (response.statusCode! >= 300) throw new Error(`${path}: ${answer}`);
    return JSON.parse(answer);
  }

  /** Runs `helios-cli` against the store, and returns its output. Throws unless it succeeds. */
  async cli(args: readonly string[], options: RunOptions = {}): Promise<string> {
    const env = { VALKEY_URL: this.url, ...options.env };
    const { code, output } = await run(CLI, args, { msMax: CLI_MS_MAX, ...options, env });
    assert.equal(code, 0, `helios-cli ${args.join(' ')}: ${output.slice(-500)}`);
    return output;
  }

  /** Calls `write` with the numbers from 0 to `total`, one batch at a time. */
  async inBatches(
    write: (numbers: number[]) => Promise<unknown>,
    total = this.size,
    batchSize = 1000,
  ): Promise<void> {
    for (let first = 0; first < total; first += batchSize) {
      const length = Math.min(batchSize, total - first);
      await write(Array.from({ length }, (_, at) => first + at));
    }
  }

  /** Runs `cleanup` after the last row of this input, in reverse order of registration. */
  defer(cleanup: () => unknown): void {
    this.#cleanups.unshift(cleanup);
  }

  async close(): Promise<void> {
    for (const cleanup of this.#cleanups) await cleanup();
    this.redis.disconnect();
    rmSync(this.directory, { recursive: true, force: true });
  }
}
