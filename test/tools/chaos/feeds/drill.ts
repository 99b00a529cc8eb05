// A reader follows a change feed while clients write, leaders are killed, snapshots are taken, the
// store fills up and the slot migrates. At every fault the reader loses its connection and its
// unsaved state. Throws unless it rebuilds exactly the watched keys.

import assert from 'node:assert/strict';
import { keySlot } from '../../../../src/base/protocol/key-slot.js';
import { Rng } from '../../../../src/store/base/rng.js';
import { Cluster } from '../../../harness/cluster.js';
import { entryFields, type FeedEntry, FeedReader } from '../../../harness/feed-reader.js';
import { ask, type Reply, RespClient, ServerError } from '../../../harness/resp-client.js';
import { eventually, sleep } from '../../../harness/waiting.js';

export interface FeedDrillOptions {
  /** Members of each shard. A single member restarts instead of failing over. */
  readonly members: number;
  readonly rounds: number;
  readonly log: (line: string) => void;
}

const STREAM = '{app}events';
const KEYS = Array.from({ length: 60 }, (_, at) => `{app}:${at}`);
const WRITES = [
  'SET K N',
  'SET K N PX N',
  'SET K N PX N',
  'MSET K N K N',
  'APPEND K N',
  'RENAME K K',
  'DEL K',
];

/** Moves to the next node after a redirection or a connection error. */
class RoamingClient {
  readonly #ports: readonly number[];
  #attempts = 0;
  #client: RespClient | null = null;

  constructor(ports: readonly number[]) {
    this.#ports = ports;
  }

  /** Resolves with null after any error. */
  async call(line: string): Promise<Reply> {
    try {
      const port = this.#ports[this.#attempts % this.#ports.length]!;
      this.#client ??= await RespClient.connect('127.0.0.1', port, 10_000);
      return await this.#client.call(line.split(' '));
    } catch (error) {
      if (!(error instanceof ServerError) || error.message.startsWith('MOVED')) this.close();
      await sleep(5);
      return null;
    }
  }

  close(): void {
    this.#client?.close();
    this.#client = null;
    this.#attempts++;
  }
}

class FeedLoad {
  reader = new FeedReader();
  readonly seenEvents = new Set<string>();
  isWriting = true;
  isReading = true;
  #checkpoint = new FeedReader();
  readonly #reading: RoamingClient;
  readonly #writing: RoamingClient;

  constructor(ports: readonly number[]) {
    this.#reading = new RoamingClient(ports);
    this.#writing = new RoamingClient(ports);
  }

  async write(): Promise<void> {
    const rng = new Rng(1);
    while (this.isWriting) {
      const line = WRITES[rng.below(WRITES.length)]!.replace(/\b[KN]\b/g, (letter) =>
        letter === 'K' ? KEYS[rng.below(KEYS.length)]! : String(1 + rng.below(200)),
      );
      await this.#writing.call(line);
      await sleep(2);
    }
    this.#writing.close();
  }

  async read(): Promise<void> {
    while (this.isReading) {
      const { reader } = this;
      const reply = await this.#reading.call(`XREAD BLOCK 200 STREAMS ${STREAM} ${reader.lastId}`);
      const entries = (reply as [[string, FeedEntry[]]] | null)?.[0][1] ?? [];
      reader.apply(entries);
      for (const entry of entries) this.seenEvents.add(entryFields(entry).event!);
    }
    this.#reading.close();
  }

  /** Crashes the reader, and waits until it is further than before. */
  async restartReader(): Promise<void> {
    const { seq } = this.reader;
    this.#reading.close();
    this.reader = this.#checkpoint;
    await eventually('the reader catches up', () => this.reader.seq >= seq);
    this.#checkpoint = this.reader.checkpoint();
    await eventually('new events arrive', () => this.reader.seq > seq + 50);
  }
}

/** Repeats an idempotent command, because the shard may be electing a leader. */
async function repeatUntil({ ports }: Cluster, line: string, expected = /^OK$/): Promise<void> {
  await eventually(line, async () => assert.match(await ask(ports[0]!, line), expected));
}

async function killLeader(shard: Cluster): Promise<void> {
  const leader = await shard.leader();
  await leader.kill();
  if (shard.daemons.length > 1) await shard.leader();
  await leader.start();
}

async function fillStore(owner: Cluster, load: FeedLoad): Promise<void> {
  await repeatUntil(owner, 'SET {app}:victim 1');
  await repeatUntil(owner, 'CONFIG SET maxmemory 1 maxmemory-policy noeviction');
  await repeatUntil(owner, 'SET {app}probe 1', /^OOM/);
  await repeatUntil(owner, `DEL ${KEYS.slice(0, 20).join(' ')}`, /^\d+$/);
  await repeatUntil(owner, 'CONFIG SET maxmemory-policy allkeys-random');
  await repeatUntil(owner, 'EXISTS {app}:victim', /^0$/);
  await repeatUntil(owner, 'CONFIG SET maxmemory 0');
  await load.restartReader();
}

async function migrate(from: Cluster, to: Cluster, victim: Cluster): Promise<void> {
  const move = () => ask(from.ports[0]!, `GROUPS MOVE ${keySlot(STREAM)} 127.0.0.1:${to.ports[0]}`);
  await move();
  await killLeader(victim);
  await eventually('the slot migrates', async () => {
    await move();
    return (await ask(to.ports[0]!, `TYPE ${STREAM}`)) === 'stream';
  });
}

async function injectFaults(
  shards: readonly Cluster[],
  load: FeedLoad,
  { rounds, log }: FeedDrillOptions,
): Promise<void> {
  let [owner, other] = shards as [Cluster, Cluster];
  for (let round = 1; round <= rounds; round++) {
    await load.restartReader();
    await fillStore(owner, load);
    for (const port of owner.ports) {
      await eventually('a snapshot', async () => (await ask(port, 'SAVE')) === 'OK');
    }
    await killLeader(owner);
    await load.restartReader();
    await migrate(owner, other, shards[1]!);
    [owner, other] = [other, owner];
    await load.restartReader();
    log(`round ${round}: ${load.reader.seq} events`);
  }
  await eventually('a key expires', () => load.seenEvents.has('expired'));
  load.isWriting = false;
  await eventually('the reader has the keys of the store', async () => {
    const values = (await ask(owner.ports[0]!, `MGET ${KEYS.join(' ')}`)).split(',');
    const stored = KEYS.flatMap((key, at) => (values[at] === '' ? [] : [[key, values[at]]]));
    assert.deepEqual(load.reader.keys, Object.fromEntries(stored));
  });
  assert.equal(new Set(await owner.digests()).size, 1, 'the members differ');
  log(`rebuilt exactly from ${[...load.seenEvents].sort().join(', ')}`);
  load.isReading = false;
}

export async function feedDrill(options: FeedDrillOptions): Promise<void> {
  const election = `-raft-election-timeout=${process.env.HELIOS_TEST_ELECTION ?? '1s'}`;
  const start = (): Promise<Cluster> => Cluster.start(options.members, [election]);
  const shards = await Promise.all([start(), start()]);
  const load = new FeedLoad(shards.flatMap(({ ports }) => ports));
  try {
    await Promise.all(shards.map((shard) => shard.ready()));
    await repeatUntil(shards[0], `FEED CREATE ${STREAM} PREFIX {app}: VALUES 4kb`);
    await repeatUntil(shards[0], `GROUPS ADD 127.0.0.1:${shards[1].ports[0]}`, /^[\da-f-]{36}$/);
    await Promise.all([load.write(), load.read(), injectFaults(shards, load, options)]);
  } finally {
    load.isWriting = false;
    load.isReading = false;
    await Promise.all(shards.map((shard) => shard.stop()));
  }
}
