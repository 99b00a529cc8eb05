// Manages this node's Redis replicas (SYNC and PSYNC), on any member. The command stream is
// recorded only while there are replicas, and for repl-backlog-ttl afterwards.

import { reasonOf } from '../../../base/errors.js';
import type { Timer } from '../../../platform/time/clock.js';
import { sha1Hex } from '../../base/sha1.js';
import { functionsRdb } from '../../commands/keys/dump.js';
import type { Client } from '../client.js';
import { perServer } from '../per-server.js';
import type { Replication, Server } from '../server.js';
import { RedisReplica, type ReplicaOptions, type ReplicaStage } from './redis-replica.js';
import { ReplicationStream } from './replication-stream.js';

const CHECK_MS = 1000;
/** Keep-alive for replicas that are waiting for their RDB file. */
const KEEPALIVE = [Buffer.from('\n')];

export class RedisReplicas implements Replication {
  readonly #server: Server;
  readonly #replicas = new Map<Client, RedisReplica>();
  /** REPLCONF options, which arrive before SYNC. */
  readonly #options = new WeakMap<Client, ReplicaOptions>();
  /** Called after each acknowledgement. */
  readonly #watchers = new Set<() => void>();
  #stream: ReplicationStream;
  /** Number of streams created, which makes their IDs unique. */
  #streamCount = 0;
  #timer: Timer | null = null;
  /** When the last PING was sent, and when a replica was last connected, in monotonic ms. */
  #pingedAt = 0;
  #lastReplicaAt = 0;
  #isFullSyncRunning = false;

  static readonly of = perServer((server) => new RedisReplicas(server));

  private constructor(server: Server) {
    this.#server = server;
    this.#stream = this.#newStream();
    server.onClientClosed((client) => {
      const replica = this.#replicas.get(client);
      if (replica !== undefined) replica.gone = true;
      this.#replicas.delete(client);
    });
    server.onGap(() => this.#forceFullResync('this node may have missed writes'));
  }

  get id(): string {
    return this.#stream.id;
  }

  get offset(): number {
    return this.#stream.offset;
  }

  get keptBytes(): number {
    return this.#stream.keptBytes;
  }

  get replicas(): readonly RedisReplica[] {
    return [...this.#replicas.values()].filter(({ options }) => !options.wantsFileOnly);
  }

  optionsOf(client: Client): ReplicaOptions {
    const known = this.#options.get(client);
    if (known !== undefined) return known;
    const options: ReplicaOptions = {
      port: 0,
      address: '',
      supportsPsync2: false,
      isValkey: false,
      wantsFileOnly: false,
      contents: 'all',
    };
    this.#options.set(client, options);
    return options;
  }

  /** REPLCONF ACK. */
  acknowledged(client: Client, applied: number, synced: number): void {
    const replica = this.#replicas.get(client);
    if (replica === undefined) return;
    replica.offset = applied;
    replica.acknowledged = { applied, synced };
    replica.heardAt = this.#server.clock.monotonic();
    for (const watcher of this.#watchers) watcher();
  }

  /**
   * Asks the replicas to acknowledge all writes so far. Each acknowledgement calls `run` with the
   * number of replicas that have reached `stage`. Returns a function that stops the calls.
   */
  followAcknowledgements(stage: ReplicaStage, run: (replicas: number) => void): () => void {
    this.#flush();
    const { id, writtenOffset } = this.#stream;
    const watcher = (): void => {
      // The replicas of a later stream got the writes with their RDB file.
      const needed = id === this.id ? writtenOffset : 1;
      run(this.replicas.filter(({ acknowledged }) => acknowledged[stage] >= needed).length);
    };
    this.#watchers.add(watcher);
    if (this.#replicas.size > 0) this.#stream.control('REPLCONF', 'GETACK', '*');
    return () => this.#watchers.delete(watcher);
  }

  /** Turns a client into a replica. `from` is its stream position, or null for a full resync. */
  add(client: Client, from: { id: string; offset: number } | null, usesPsync: boolean): void {
    const options = this.optionsOf(client);
    const replica = new RedisReplica(client, options, this.#server.clock, usesPsync);
    if (options.contents !== 'all') {
      this.#sendWithoutKeys(replica);
      return;
    }
    this.#startRecording();
    this.#flush();
    client.becomeReplica();
    this.#replicas.set(client, replica);
    const missing = from?.id === this.id ? this.#stream.after(from.offset) : null;
    if (missing === null) void this.#runFullSyncs();
    else replica.resume(this.id, from!.offset, missing);
  }

  /** Serves `redis-cli --functions-rdb`. The file is small enough to build in memory. */
  #sendWithoutKeys(replica: RedisReplica): void {
    const { client, options } = replica;
    const libraries = this.#server.group.machine.scripting?.functions.libraries ?? [];
    const wanted = options.contents === 'functions' ? libraries : [];
    const file = functionsRdb(wanted.map(({ code }) => code));
    client.becomeReplica();
    replica.begin(this.id, this.offset);
    client.sendBytes([Buffer.from(`$${file.length}\r\n`), file]);
    client.close('soon');
  }

  /** Runs full resyncs. Waiting replicas that need the same format share one RDB file. */
  async #runFullSyncs(): Promise<void> {
    if (this.#isFullSyncRunning) return;
    this.#isFullSyncRunning = true;
    for (let waiting = this.#awaitingRdb; waiting.length > 0; waiting = this.#awaitingRdb) {
      try {
        const { isValkey } = waiting[0]!.options;
        const file = await this.#server.group.services.snapshots.writeKeys(isValkey, () => {
          waiting = this.#awaitingRdb.filter(({ options }) => options.isValkey === isValkey);
          this.#flush();
          this.#stream.forceSelect();
          for (const replica of waiting) replica.begin(this.id, this.offset);
        });
        const copies = waiting.map((each) => each.copy(file, this.#settingMs('repl-timeout')));
        void Promise.allSettled(copies).then(() => file.remove());
      } catch (error) {
        for (const replica of waiting) replica.fail(reasonOf(error));
      }
    }
    this.#isFullSyncRunning = false;
  }

  get #awaitingRdb(): readonly RedisReplica[] {
    return [...this.#replicas.values()].filter(
      ({ state, gone }) => state === 'wait_bgsave' && !gone,
    );
  }

  #startRecording(): void {
    const { clock, group } = this.#server;
    this.#lastReplicaAt = clock.monotonic();
    if (this.#server.replication !== null) return;
    group.machine.setEffectsListener(this.#stream);
    this.#server.replication = this;
    this.#timer = clock.every(CHECK_MS, () => this.#pingAndCheckTimeouts());
  }

  /** Stops recording and drops the backlog. A returning replica then needs a full resync. */
  #stopRecording(): void {
    this.#server.group.machine.setEffectsListener(null);
    this.#server.replication = null;
    this.#timer?.cancel();
    this.#stream = this.#newStream();
  }

  #forceFullResync(why: string): void {
    if (this.#server.replication === null) return;
    for (const { client } of this.#replicas.values()) {
      client.disconnect(`is a replica and needs a full resync: ${why}`);
    }
    this.#stopRecording();
  }

  #newStream(): ReplicationStream {
    const { clock, instruments, settings } = this.#server;
    const id = sha1Hex(`${instruments.identity.runId} ${++this.#streamCount}`);
    const stream = new ReplicationStream(id, (cause) =>
      settings.text(`lazyfree-lazy-${cause}`) === 'yes' ? 'UNLINK' : 'DEL',
    );
    stream.onFirst = () => clock.endOfTurn(() => this.#flush());
    // Defer this until the current entry has been applied.
    stream.onLost = (why) =>
      clock.endOfTurn(() => {
        if (stream === this.#stream) this.#forceFullResync(why);
      });
    return stream;
  }

  #flush(): void {
    const { settings } = this.#server;
    const parts = this.#stream.take(Number(settings.text('repl-backlog-size')));
    if (parts.length === 0) return;
    const { hard } = settings.values.clientOutputBufferLimit.slave;
    for (const replica of this.#replicas.values()) replica.send(parts, hard);
  }

  #pingAndCheckTimeouts(): void {
    const now = this.#server.clock.monotonic();
    const timeoutMs = this.#settingMs('repl-timeout');
    for (const replica of this.#replicas.values()) {
      const { client, state } = replica;
      if (state === 'wait_bgsave') client.sendBytes(KEEPALIVE);
      if (replica.hasTimedOut(now, timeoutMs)) {
        client.disconnect('is a replica that has not answered for repl-timeout');
      }
    }
    if (this.#replicas.size > 0) {
      this.#lastReplicaAt = now;
      if (now - this.#pingedAt < this.#settingMs('repl-ping-replica-period')) return;
      this.#pingedAt = now;
      this.#stream.control('PING');
    } else if (now - this.#lastReplicaAt > this.#settingMs('repl-backlog-ttl')) {
      this.#stopRecording();
    }
  }

  #settingMs(parameter: string): number {
    return 1000 * Number(this.#server.settings.text(parameter));
  }
}
