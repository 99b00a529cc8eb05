// The running cluster into which keys are restored. Work on a key goes to the key's shard, and is
// retried after a failover or a slot migration.

import { setTimeout as pause } from 'node:timers/promises';
import { classifyReply, hasErrorCode, isErrorReply } from '../../base/protocol/error-replies.js';
import { keySlot } from '../../base/protocol/key-slot.js';
import { formatEndpoint } from '../../config/endpoint.js';
import { UnreachableError } from '../frame/errors.js';
import { NodeClient } from '../frame/node-client.js';
import type { CliSession } from '../frame/session.js';
import { addressOf, listShards } from '../shards/shard-view.js';

/** Sends a command whose arguments are Latin-1 strings of bytes. */
export type SendCommand = (...args: readonly string[]) => Promise<unknown>;

/** `isRetry` is true if an earlier attempt may have had an effect. */
type ShardWork<T> = (send: SendCommand, isRetry: boolean) => Promise<T>;

const CONNECT_TIMEOUT_MS = 5_000;
const RETRY_DELAY_MS = 200;
/** How long a shard may be unavailable. */
const RETRY_TIMEOUT_MS = 60_000;

export class LiveCluster {
  readonly #session: CliSession;
  #shards: readonly LiveShard[] = [];
  /** The owner of each slot. Empty if the cluster is unsharded. */
  #owners: LiveShard[] = [];
  #refresh: Promise<void> | null = null;
  readonly #opened: LiveShard[] = [];

  constructor(session: CliSession) {
    this.#session = session;
  }

  /** Reads the slot map. Concurrent callers share one request. */
  discover(): Promise<void> {
    this.#refresh ??= this.#readSlotMap().finally(() => {
      this.#refresh = null;
    });
    return this.#refresh;
  }

  async #readSlotMap(): Promise<void> {
    const views = await listShards(this.#session);
    this.#owners = [];
    this.#shards = views.map(({ members, slots }) => {
      const shard = this.#shardAt(members);
      for (const slot of slots) this.#owners[slot] = shard;
      return shard;
    });
    if (views.length === 0) this.#shards = [this.#shardAt(this.#session.hosts.map(formatEndpoint))];
  }

  #shardAt(members: readonly string[]): LiveShard {
    const known = this.#opened.find((shard) => shard.members.join() === members.join());
    if (known !== undefined) return known;
    this.#opened.push(new LiveShard(this.#session, members));
    return this.#opened.at(-1)!;
  }

  /** Runs `work` on the shard that owns the key. `work` must be safe to repeat. */
  atKey<T>(db: number, key: string, work: ShardWork<T>): Promise<T> {
    return this.#retry(() => this.#owners[keySlot(key)] ?? this.#shards[0]!, db, work);
  }

  /** Sends a read command to every shard. */
  askShards(...args: readonly string[]): Promise<unknown[]> {
    const work: ShardWork<unknown> = (send) => send(...args);
    return Promise.all(this.#shards.map((shard) => this.#retry(() => shard, 0, work)));
  }

  async #retry<T>(shardOf: () => LiveShard, db: number, work: ShardWork<T>): Promise<T> {
    let deadline = Infinity;
    for (;;) {
      try {
        return await shardOf().run(db, (send) => work(send, deadline < Infinity));
      } catch (error) {
        const isMoved = hasErrorCode(error, 'MOVED');
        if (!(isMoved || isOutage(error)) || Date.now() > deadline) throw error;
        deadline = Math.min(deadline, Date.now() + RETRY_TIMEOUT_MS);
        await pause(RETRY_DELAY_MS);
        // If this fails, the next attempt is redirected again.
        if (isMoved) await this.discover().catch(() => {});
      }
    }
  }

  close(): void {
    for (const shard of this.#opened) shard.close();
  }
}

function isOutage(error: unknown): boolean {
  if (error instanceof UnreachableError) return true;
  return isErrorReply(error) && classifyReply(error) !== 'permanent';
}

/** One connection for each database. After an outage, the next member takes over. */
class LiveShard {
  readonly members: readonly string[];
  readonly #session: CliSession;
  readonly #connections = new Map<number, { client: NodeClient; ready: Promise<unknown> }>();
  #turn = 0;

  constructor(session: CliSession, members: readonly string[]) {
    this.#session = session;
    this.members = members;
  }

  async run<T>(db: number, work: (send: SendCommand) => Promise<T>): Promise<T> {
    if (!this.#connections.has(db)) this.#connect(db);
    const { client, ready } = this.#connections.get(db)!;
    try {
      await ready;
      return await work((...args) => client.ask(args.map((arg) => Buffer.from(arg, 'latin1'))));
    } catch (error) {
      if (isOutage(error) && this.#connections.get(db)?.client === client) {
        this.#connections.delete(db);
        client.close();
      }
      throw error;
    }
  }

  #connect(db: number): void {
    const member = addressOf(this.members[this.#turn++ % this.members.length]!);
    const client = new NodeClient(member, this.#session.access, CONNECT_TIMEOUT_MS);
    const ready = client.connect().then(() => (db === 0 ? null : client.ask(['SELECT', db])));
    this.#connections.set(db, { client, ready });
  }

  close(): void {
    for (const { client } of this.#connections.values()) client.close();
  }
}
