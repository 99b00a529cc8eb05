// Gives reads their own connection to a node that answers slowly. The commands of one connection
// run in order: a read waits for the writes before it, and the writes after it wait for the read.
// With slow disks or distant members, every read between two writes would cost a whole commit.

import { Cluster, type Redis } from 'ioredis';
import { isErrorReply } from '../../base/protocol/error-replies.js';
import type { Clock } from '../../platform/time/clock.js';
import { TIMES } from '../calls/times.js';
import { primaryOf } from '../jobs/store.js';
import { infoOf } from './node-probes.js';
import type { StoreClient } from './store-clients.js';

/** The reads that the mail programs send often. Any other command uses the main connection. */
const FREQUENT_READS: ReadonlySet<string> = new Set(
  `exists get hget hgetall hkeys hlen hmget hrandfield hscan info mget smembers time xlen xrange
  xrevrange zcard zcount zmscore zrange zrangebylex zrangebyscore zrevrange zscore`.split(/\s+/),
);

export function isFrequentRead(command: string): boolean {
  return FREQUENT_READS.has(command.toLowerCase());
}

function nodeOf(client: StoreClient, key: string): Redis | undefined {
  if (!(client instanceof Cluster)) return client;
  const primary = primaryOf(client, key);
  return client.nodes().find(({ options }) => `${options.host}:${options.port}` === primary);
}

/** Undefined if the node does not say, as for a user who may not run INFO. */
async function processIdOf(node: Redis): Promise<string | undefined> {
  return (await infoOf(node, 'server')).run_id;
}

interface MainConnection {
  readonly socket: Redis['stream'];
  /** Asked in advance, because the reply would take long once the connection is congested. */
  readonly processId: Promise<string | undefined>;
  /** `changing` while the read connection opens or closes. */
  reader: Redis | 'changing' | null;
}

export class ReadConnections {
  readonly #clock: Clock;
  readonly #mains = new WeakMap<Redis, MainConnection>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The best client for a read that is not about one key. */
  forAllKeys(client: StoreClient): StoreClient {
    const main = client instanceof Cluster ? undefined : this.#mains.get(client);
    return readerOf(main) ?? client;
  }

  async read<T>(
    client: StoreClient,
    key: string,
    send: (client: StoreClient) => Promise<T>,
  ): Promise<T> {
    const node = nodeOf(client, key);
    if (node?.status !== 'ready') return send(client);
    const main = this.#mainOf(node);
    const reader = readerOf(main);
    if (reader !== null) {
      // Only the main client follows redirections, and fails over after an error reply.
      return send(reader).catch((error) =>
        isErrorReply(error) ? send(client) : Promise.reject(error),
      );
    }
    const timer = this.#clock.after(TIMES.slowReply, () => void openReader(node, main));
    return send(client).finally(() => timer.cancel());
  }

  #mainOf(node: Redis): MainConnection {
    const known = this.#mains.get(node);
    if (known?.socket === node.stream) return known;
    const main = { socket: node.stream, processId: processIdOf(node), reader: null };
    this.#mains.set(node, main);
    return main;
  }
}

function readerOf(main: MainConnection | undefined): Redis | null {
  const reader = main?.reader;
  return reader && reader !== 'changing' && reader.status === 'ready' ? reader : null;
}

/** The new connection lasts no longer than the main one. */
async function openReader(node: Redis, main: MainConnection): Promise<void> {
  const processId = await main.processId;
  const { socket } = main;
  if (processId === undefined || main.reader !== null || !socket.writable) return;
  main.reader = 'changing';
  const reader = node.duplicate({ lazyConnect: true, retryStrategy: () => null });
  const close = (): void => {
    main.reader = 'changing';
    reader.disconnect();
  };
  socket.once('close', close);
  reader
    .on('error', () => {})
    .once('end', () => {
      socket.off('close', close);
      main.reader = null;
    });
  await reader.connect().catch(() => {});
  // A load balancer may have chosen another node, whose reads need not show our writes.
  const isSameNode = (await processIdOf(reader)) === processId;
  if (reader.status === 'end') return;
  if (isSameNode && socket.writable) main.reader = reader;
  else close();
}
