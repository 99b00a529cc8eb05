// The run of the profile `feeds`. Under the faults of `slots`, and while the store is full at
// times, readers that crash and resume must rebuild the keys of each slot from its change feed.

import RedisParser from 'redis-parser';
import { EVICT } from '../../../src/store/commands/eviction.js';
import type { Database } from '../../../src/store/keyspace/database.js';
import { StreamValue } from '../../../src/store/keyspace/stream.js';
import { type FeedEntry, FeedReader, watchedKeys } from '../../harness/feed-reader.js';
import type { Operation, SimClient } from './client.js';
import { SETTLE_MS } from './episode.js';
import { MovingSlotsRun } from './moving-slots.js';
import { type OperationPlan, read } from './operations.js';
import { type SlotGroup, TAGS } from './slot-groups.js';

const STREAMS = TAGS.map((tag) => `feed{${tag}}`);
/** The largest values that a feed allows. No event is trimmed. */
const FEED_OPTIONS = ['VALUES', '16kb', 'MAXSIZE', '16mb'];

export class ChangeFeedsRun extends MovingSlotsRun {
  /** One for each tag. */
  #readers = TAGS.map(() => new FeedReader());
  #checkpoints = TAGS.map(() => new FeedReader());
  /** One for each shard. */
  #connections: readonly SimClient[] = [];

  constructor(seed: number, durationMs: number) {
    super(seed, durationMs, 'feeds');
  }

  protected override async prepare(): Promise<void> {
    const first = this.groups[0]!;
    const areCreated = (): boolean =>
      first.mostCurrent?.machine.feeds.definitions.length === TAGS.length;
    for (let tries = 0; tries < 10 && !areCreated(); tries++) {
      for (const [at, tag] of TAGS.entries()) {
        this.ask(first, ['FEED', 'CREATE', STREAMS[at]!, 'PREFIX', `{${tag}}`, ...FEED_OPTIONS]);
      }
      await this.runFor(3000, areCreated);
    }
    if (!areCreated()) this.fail('the feeds are not created');
  }

  protected override startOperators(): void {
    super.startOperators();
    this.#restartReaders();
    this.repeat(2000, () => this.#restartReaders());
    this.repeat(500, () => {
      this.#checkpoints = this.#readers.map((reader) => reader.checkpoint());
    });
    this.repeat(30, () => this.#writeShortLivedKey());
    this.repeat(1000, () => {
      const maxmemory = this.pick('0', '0', '0', '1');
      if (maxmemory !== '0') this.count('fault full store with feeds');
      this.write(this.groups[0]!, ['CONFIG', 'SET', 'maxmemory', maxmemory], 0);
    });
  }

  protected override async conclude(): Promise<void> {
    for (const [at, reader] of this.#readers.entries()) {
      const hasCaughtUp = (): boolean => {
        const stream = this.#databaseOf(at)?.peek(STREAMS[at]!, 0);
        return stream instanceof StreamValue && stream.added === reader.seq;
      };
      if (!hasCaughtUp()) await this.runFor(SETTLE_MS, hasCaughtUp);
      if (!hasCaughtUp()) return this.fail(`the reader of ${STREAMS[at]} does not catch up`);
      const keys = watchedKeys(this.#databaseOf(at)!, `{${TAGS[at]}}`);
      for (const key of Object.keys({ ...keys, ...reader.keys })) {
        if (keys[key] !== reader.keys[key]) this.fail(`the feed misses a change of ${key}`);
      }
    }
  }

  #databaseOf(tag: number): Database | undefined {
    return this.groups.find(({ owned }) => owned[tag])?.mostCurrent?.machine.keyspace.database(0);
  }

  /** These keys expire or are evicted at every step of a migration. */
  #writeShortLivedKey(): void {
    const at = this.rng.below(TAGS.length);
    const owner = this.groups.find(({ owned }) => owned[at]);
    if (owner === undefined) return;
    const key = `{${TAGS[at]}}brief:${this.rng.below(30)}`;
    const ttl = String(1 + this.rng.below(1000));
    this.write(owner, this.rng.below(5) === 0 ? [EVICT, key] : ['SET', key, ttl, 'PX', ttl], 0);
  }

  #restartReaders(): void {
    for (const connection of this.#connections) {
      connection.stop();
      connection.close();
    }
    this.count('feed readers resumed');
    this.#readers = this.#checkpoints.map((reader) => reader.checkpoint());
    this.#connections = this.groups.map((group, at) => this.#connect(group, 50 + at));
  }

  #connect(group: SlotGroup, number: number): SimClient {
    const history: Operation[] = [];
    const nextPlan = (): OperationPlan => {
      for (const operation of history.splice(0)) this.#consume(operation);
      const owned = [...TAGS.keys()].filter((tag) => group.owned[tag]);
      const at = owned.length === 0 ? 0 : this.pick(...owned);
      return read(['XREAD', 'COUNT', '200', 'STREAMS', STREAMS[at]!, this.#readers[at]!.lastId]);
    };
    const client = this.makeClient({
      number,
      history,
      nextPlan,
      thinkMs: 20,
      replyTimeoutMs: 5000,
      targets: [this.pick(...group.hosts), ...group.hosts].map(({ address }) => address),
    });
    client.start();
    return client;
  }

  #consume({ plan, reply }: Operation): void {
    const [stream, from] = plan.commands[0]!.slice(-2);
    const reader = this.#readers[STREAMS.indexOf(stream!)]!;
    // The connection to another shard may have advanced the reader meanwhile.
    if (!reply?.startsWith('*1') || reader.lastId !== from) return;
    try {
      reader.apply(parseEntries(reply));
    } catch (error) {
      this.fail(`${stream}: ${(error as Error).message}`);
    }
  }
}

function parseEntries(reply: string): readonly FeedEntry[] {
  let entries: readonly FeedEntry[] = [];
  const parser = new RedisParser({
    returnBuffers: true,
    returnError: () => {},
    returnReply: ([[, found]]: [[Buffer, [Buffer, Buffer[]][]]]) => {
      entries = found.map(([id, items]) => [String(id), items.map((item) => item.latin1Slice())]);
    },
  });
  parser.execute(Buffer.from(reply, 'latin1'));
  return entries;
}
