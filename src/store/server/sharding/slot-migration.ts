// Migrates slots to another shard while clients use them. The leader of the source sends all keys,
// then the dirty ones, until few are left. Then it freezes the slots, sends the rest, and decides
// (machine/sharding/slots.ts). After a failure or a failover before the decision, the migration
// restarts under a new number, which lifts the freeze.
//
// Until the source has logged its decision, it can cancel alone, and no command sees the keys at
// the target. Afterwards the target has the only valid copy, and must learn the decision before the
// next migration begins. The source then deletes its keys (old-keys.ts).

import { assert } from '../../../base/assert.js';
import { type ErrorCode, hasErrorCode } from '../../../base/protocol/error-replies.js';
import { formatSlots, keySlot } from '../../../base/protocol/key-slot.js';
import { keyOfMarker } from '../../../base/protocol/marker-scripts.js';
import { STRING_BYTES_MAX } from '../../../base/text/latin1.js';
import { pause, within } from '../../../platform/time/deadline.js';
import type { FeedDefinition } from '../../commands/feeds/definition.js';
import { DataSize } from '../../keyspace/data-size.js';
import type { Database } from '../../keyspace/database.js';
import type { KeyspaceListener } from '../../keyspace/events.js';
import type { KeyTable } from '../../keyspace/key-table.js';
import { VALUE_CONTINUES } from '../../machine/sharding/slot-arguments.js';
import { COMMON_SLOT } from '../../machine/sharding/slot-state.js';
import { migrationParts } from '../../storage/rdb/migrated-value.js';
import { ClockOffset, type ClockSample } from './clock-offset.js';
import { type FailedAttempts, requireFloor, type ShardsHost } from './host.js';
import { ANSWER_MS_MAX, RefusedError, sanitizeErrorMessage } from './link.js';
import { TargetFullError } from './target-memory.js';

/** Keys are sent in batches, called pieces, of at most this many keys and about this many bytes. */
const PIECE_KEYS = 200;
const PIECE_BYTES = 128 * 1024;
/** Longer strings go in several pieces: each is an entry of the target's log. */
const VALUE_PART_BYTES = 2 ** 20;
/** The migration works for SLICE_MS, then yields to clients for REST_MS. */
const SLICE_MS = 2;
const REST_MS = 1;
/** The slots are frozen once at most this many keys are dirty, or the number stops shrinking. */
const FREEZE_KEYS_MAX = 500;
/** Timeouts for a reply of the target: before the freeze, and while writes are blocked. */
const TIMEOUT_MS = 20_000;
const FROZEN_TIMEOUT_MS = 1000;
/** After this many failed attempts, the migration counts as stalled until it gets further. */
const STALL_ATTEMPTS = 2;
const RETRY_MS = 50;
const POPS_POLL_MS = 5;
const RESTART_DELAY_MS = 500;

/** Error codes of the target after which a request is retried. */
const RETRY_CODES: readonly ErrorCode[] = [
  'BUSY',
  'CLUSTERDOWN',
  'LOADING',
  'UNKNOWN',
  'TRYAGAIN',
  'MISCONF',
];

const POPS_UNSETTLED =
  'a pop in these slots is unconfirmed: a member is down, or a client does not read its replies';

interface ChangedKey {
  readonly db: Database;
  readonly key: string;
}

export class SlotMigration {
  readonly #host: ShardsHost;
  readonly #slots: ReadonlySet<number>;
  readonly #target: string;
  #migrationId: number;
  readonly #offset: ClockOffset;
  /** Sequence number of the next batch of keys. */
  #next = 0;
  #piece: string[] = [];
  #pieceBytes = 0;
  #sliceEnd = 0;
  /** The dirty keys, which must be sent again, by database and name. */
  #changed = new Map<string, ChangedKey>();
  /** True if a whole database has changed, so the set of dirty keys is incomplete. */
  #databaseReplaced = false;
  #timeoutMs = TIMEOUT_MS;
  readonly #failed: FailedAttempts;
  /** The target's read replicas that were unreachable or behind in its last gossip. */
  #laggingReplicas: readonly string[] = [];
  readonly #sentMarkers = new Set<string>();

  constructor(host: ShardsHost) {
    assert(host.slots.leaving !== null, 'a migration runs only after the log has recorded it');
    const { number, slots, group: target } = host.slots.leaving;
    this.#host = host;
    this.#migrationId = number;
    this.#failed =
      host.failedAttempts?.number === number
        ? host.failedAttempts
        : { number, count: 0, frozen: 0, pieces: 0 };
    this.#slots = slots;
    this.#target = target;
    this.#offset = new ClockOffset(() => host.server.clock.monotonic());
  }

  async run(): Promise<void> {
    const { server, slots, logger } = this.#host;
    // The previous leader was interrupted during the freeze.
    if (slots.leaving?.frozen === true) await this.#renew();
    const stopTracking = this.#trackDirtyKeys();
    try {
      await this.#attempt();
    } catch (error) {
      if (slots.leaving?.number !== this.#migrationId) {
        this.#host.problem = '';
        // If this request is lost, the target asks for the outcome itself.
        if (slots.fateOf(this.#migrationId) === 'void') await this.#discardAtTarget();
        return;
      }
      if (error instanceof RefusedError && error.code === 'OOM')
        return await this.#cancelForMemory(error);
      this.#host.problem = sanitizeErrorMessage(error);
      const fields = {
        number: this.#migrationId,
        to: this.#target,
        reason: sanitizeErrorMessage(error),
      };
      logger.warn('Slot migration failed; restarting it', fields);
      const frozen = this.#failed.frozen + Number(slots.leaving.frozen);
      await this.#renew();
      this.#host.failedAttempts = {
        number: this.#migrationId,
        count: this.#failed.count + 1,
        frozen,
        pieces: Math.max(this.#failed.pieces, this.#next),
      };
      await pause(server.clock, RESTART_DELAY_MS);
    } finally {
      stopTracking();
    }
  }

  /** Returns the function that stops the tracking. */
  #trackDirtyKeys(): () => void {
    const { keyspace } = this.#host.server.group.machine;
    const listener: KeyspaceListener = {
      keyChanged: () => {},
      databaseChanged: () => {
        this.#databaseReplaced = true;
      },
    };
    const markDirty = (index: number, key: string): void => {
      if (!this.#slots.has(keySlot(key))) return;
      this.#changed.set(`${index} ${key}`, { db: keyspace.database(index), key });
    };
    assert(keyspace.onDirty === null, 'a shard sends one migration at a time');
    keyspace.onDirty = markDirty;
    keyspace.addListener(listener);
    return () => {
      keyspace.onDirty = null;
      keyspace.removeListener(listener);
    };
  }

  /** Tells the target to discard the keys of a cancelled migration. */
  async #discardAtTarget(): Promise<void> {
    const { self } = this.#host.slots;
    await this.#host.tell(this.#target, 'drop', String(this.#migrationId), self);
  }

  /** Cancels the migration, because retrying would keep the target full. */
  async #cancelForMemory(error: RefusedError): Promise<void> {
    const host = this.#host;
    if (host.slots.leaving?.planned === true) {
      const needed = error instanceof TargetFullError ? Math.ceil(error.needed) : 0;
      const now = Math.floor(host.server.group.now());
      await host.write('rebalance', 'full', this.#target, String(needed), String(now));
    }
    await this.#cancel(`not enough memory at the target (${sanitizeErrorMessage(error)})`);
  }

  async #cancel(reason: string): Promise<void> {
    const host = this.#host;
    const number = this.#migrationId;
    host.problem = '';
    host.cancelled = { number, reason };
    await host.write('cancel', String(number));
    host.logger.warn('Slot migration cancelled', { number, to: this.#target, reason });
    await this.#discardAtTarget();
  }

  async #renew(): Promise<void> {
    this.#migrationId = Number(await this.#host.write('renew', String(this.#migrationId)));
  }

  async #attempt(): Promise<void> {
    const host = this.#host;
    const number = String(this.#migrationId);
    await this.#deliverDecisions();
    await this.#compareClocks();
    await this.#tell('begin', formatSlots(this.#slots));
    const feeds = host.slots.feeds.definitions.filter(({ stream }) =>
      this.#slots.has(keySlot(stream)),
    );
    if (feeds.length > 0 && !(await this.#sendFeeds(feeds))) return;
    await this.#checkTargetMemory();
    await this.#sendAllKeys();
    // The pops of a failed member take seconds to return, and must not prolong the freeze.
    await this.#awaitKeptPops();
    for (let before = Number.POSITIVE_INFINITY; this.#changed.size > FREEZE_KEYS_MAX;) {
      if (this.#changed.size >= before) break;
      before = this.#changed.size;
      await this.#sendChanged();
    }
    await this.#sendMarkers();
    await this.#compareClocks();
    if (!(await this.#checkReplicas())) return;
    // A slow target gets more time with each failed handover.
    this.#timeoutMs = Math.min(FROZEN_TIMEOUT_MS * (1 + this.#failed.frozen), ANSWER_MS_MAX);
    await host.write('freeze', number);
    await this.#awaitKeptPops();
    // Keys can still expire or be evicted during the freeze.
    while (this.#changed.size > 0) await this.#sendChanged();
    await this.#sendMarkers();
    if (this.#slots.has(COMMON_SLOT)) await this.#sendSharedState();
    assert(this.#piece.length === 0, 'every key is sent before the copy is declared complete');
    await this.#tell('complete', String(this.#next));
    this.#throwIfAborted();
    await host.write('give', number);
    host.problem = '';
    host.sendDecisions();
    host.logger.info('Slot migration completed', {
      number,
      to: this.#target,
      slots: this.#slots.size,
    });
  }

  /** Waits until the present pops of these slots are settled, because kept pops do not migrate. */
  async #awaitKeptPops(): Promise<void> {
    const { clock, group } = this.#host.server;
    const { keptPops } = group.machine;
    const until = clock.monotonic() + this.#timeoutMs;
    const pops = keptPops.all().filter(({ source }) => this.#slots.has(keySlot(source.key)));
    while (pops.some((pop) => keptPops.has(pop))) {
      if (clock.monotonic() > until) throw new Error(POPS_UNSETTLED);
      await pause(clock, POPS_POLL_MS);
      this.#throwIfAborted();
    }
  }

  /** Resolves with false if the migration was cancelled because the target cannot take the feeds. */
  async #sendFeeds(feeds: readonly FeedDefinition[]): Promise<boolean> {
    try {
      await this.#tell('feeds', JSON.stringify(feeds));
      return true;
    } catch (error) {
      if (!(error instanceof RefusedError && error.code === 'ERR')) throw error;
      const reason = sanitizeErrorMessage(error).replace(/^ERR /, '');
      const problem = `the target shard cannot take the change feeds of these slots: ${reason}`;
      // The rebalancer would repeat a cancelled migration at once, but it reports a stalled one.
      if (this.#host.slots.leaving?.planned === true) throw new Error(problem);
      await this.#cancel(problem);
      return false;
    }
  }

  /** Sends the new markers of the mail lists in these slots. Other scripts do not migrate. */
  async #sendMarkers(): Promise<void> {
    for (const { body } of this.#host.server.group.machine.scripting?.cache.markers() ?? []) {
      if (this.#sentMarkers.has(body) || !this.#slots.has(keySlot(keyOfMarker(body)!))) continue;
      await this.#tell('marker', body);
      this.#sentMarkers.add(body);
    }
  }

  /** Resolves with false if the migration was cancelled because of the target's read replicas. */
  async #checkReplicas(): Promise<boolean> {
    const replicas = this.#laggingReplicas.join(', ');
    if (replicas === '') return true;
    const { slots, logger } = this.#host;
    if (slots.leaving?.planned !== true) {
      logger.warn('Migrating slots to a shard whose read replicas are unreachable or behind', {
        to: this.#target,
        replicas,
      });
      return true;
    }
    await this.#cancel(`read replicas of the target are unreachable or behind (${replicas})`);
    return false;
  }

  /** Sends the state that belongs to the owner of slot 0. It cannot change during the freeze. */
  async #sendSharedState(): Promise<void> {
    const host = this.#host;
    await this.#retry(() => host.sendSharedState(this.#target));
    const { policy } = host.slots.rebalance;
    if (policy.version === 0) return;
    await this.#retry(() => host.ask(this.#target, 'BALANCER', 'adopt', JSON.stringify(policy)));
  }

  /** The target refuses a migration while it lacks the decision on the previous one. */
  async #deliverDecisions(): Promise<void> {
    const { given, self } = this.#host.slots;
    for (const { number, group: shard, epoch, slots } of given) {
      if (shard !== this.#target) continue;
      const decision = [String(number), self, String(epoch), formatSlots(slots)];
      try {
        await this.#retry(() => this.#host.tell(shard, 'take', ...decision));
      } catch (error) {
        // GONE: the target has no keys of that migration to lose. `doctor` reports the slots.
        if (!(error instanceof RefusedError && error.code === 'GONE')) throw error;
      }
    }
  }

  #compareClocks(): Promise<void> {
    const { group } = this.#host.server;
    const sample = async (): Promise<ClockSample> => {
      const sentAt = group.now();
      const {
        now: remote,
        place,
        laggingReplicas = [],
      } = await this.#host.exchangeGossip(this.#target);
      this.#laggingReplicas = laggingReplicas;
      requireFloor(place);
      return { sentAt, receivedAt: group.now(), remote };
    };
    return this.#offset.measure(() => this.#retry(sample));
  }

  /** Throws if this attempt can no longer succeed. */
  #throwIfAborted(): void {
    const { slots, leads } = this.#host;
    if (!leads) throw new Error('this node is no longer the leader');
    if (slots.leaving?.number !== this.#migrationId) throw new Error('the migration was cancelled');
    if (this.#databaseReplaced) throw new Error('a database was flushed, swapped or reloaded');
  }

  /** Runs after `begin`, when the target has deleted the keys of earlier attempts. */
  async #checkTargetMemory(): Promise<void> {
    const { room, diskRoom = 0 } = await this.#retry(() => this.#host.exchangeGossip(this.#target));
    const { total } = this.#host.server.group.machine.keyspace;
    if (room === undefined || room >= total.memoryBytes(diskRoom)) return;
    const size = new DataSize();
    await this.#visitKeys((_key, table, at) => {
      size.bytes += table.bytesAt(at);
      const external = table.externalAt(at);
      if (external !== null) size.countExternal(external.length, 1);
      return null;
    });
    const needed = size.memoryBytes(diskRoom);
    if (needed > room) throw new TargetFullError(needed, room);
  }

  async #sendAllKeys(): Promise<void> {
    await this.#visitKeys((key) => this.#sendKey(key));
    await this.#sendPiece();
  }

  async #visitKeys(
    visit: (key: ChangedKey, table: KeyTable, at: number) => Promise<void> | null,
  ): Promise<void> {
    for (const db of this.#host.server.group.machine.keyspace.databases) {
      const { table } = db;
      // Keys added during the scan are marked dirty and sent later.
      for (const at of table.walk()) {
        if (this.#isSliceOver) await this.#yieldToClients();
        const key = table.keyAt(at);
        if (key === undefined || !this.#slots.has(keySlot(key))) continue;
        const visited = visit({ db, key }, table, at);
        if (visited !== null) await visited;
      }
    }
  }

  async #sendChanged(): Promise<void> {
    const changed = this.#changed;
    this.#changed = new Map();
    for (const each of changed.values()) {
      if (this.#isSliceOver) await this.#yieldToClients();
      const sent = this.#sendKey(each);
      if (sent !== null) await sent;
    }
    await this.#sendPiece();
  }

  get #isSliceOver(): boolean {
    return this.#host.server.clock.monotonic() > this.#sliceEnd;
  }

  async #yieldToClients(): Promise<void> {
    const { clock } = this.#host.server;
    await pause(clock, REST_MS);
    this.#sliceEnd = clock.monotonic() + SLICE_MS;
    this.#throwIfAborted();
  }

  /** Adds the key's current value to the piece. Returns a promise only if it must be awaited. */
  #sendKey({ db, key }: ChangedKey): Promise<void> | null {
    const head = [String(db.index), key];
    const { keyspace, time } = this.#host.server.group.machine;
    // An expired key migrates too if its feed has yet to report the expiry.
    const value = db.peek(key, keyspace.feeds?.covers(db.index, key) ? 0 : time);
    if (value === undefined) return this.#addToPiece(head, '0', '');
    const expireAt = db.expireAt(key);
    const deadline = expireAt === 0 ? 0 : Math.max(1, expireAt + this.#offset.ms);
    const parts = migrationParts(value, this.#offset.ms);
    const first = parts.next();
    if (first.done !== true) return this.#sendLong(head, String(deadline), parts, first);
    const text = first.value;
    if (text.length <= VALUE_PART_BYTES) return this.#addToPiece(head, String(deadline), text);
    const pieces = splitValue(text);
    return this.#sendLong(head, String(deadline), pieces, pieces.next());
  }

  #addToPiece(head: readonly string[], deadline: string, part: string): Promise<void> | null {
    this.#piece.push(...head, deadline, part);
    this.#pieceBytes += head[1]!.length + part.length;
    const hasRoom = this.#pieceBytes < PIECE_BYTES && this.#piece.length < 4 * PIECE_KEYS;
    return hasRoom && deadline !== VALUE_CONTINUES ? null : this.#sendPiece();
  }

  async #sendLong(
    head: readonly string[],
    deadline: string,
    parts: Iterator<string | null, string>,
    first: IteratorResult<string | null, string>,
  ): Promise<void> {
    let bytes = 0;
    for (let step = first; ; step = parts.next()) {
      bytes += step.value?.length ?? 0;
      if (bytes > STRING_BYTES_MAX) throw new Error('a value is longer than 512 MB');
      if (step.done === true) {
        await this.#addToPiece(head, deadline, step.value);
        return;
      }
      if (step.value !== null) await this.#addToPiece(head, VALUE_CONTINUES, step.value);
      if (this.#isSliceOver) await this.#yieldToClients();
    }
  }

  async #sendPiece(): Promise<void> {
    const keys = this.#piece;
    this.#piece = [];
    this.#pieceBytes = 0;
    this.#throwIfAborted();
    if (keys.length === 0) return;
    const { self } = this.#host.slots;
    const head = [String(this.#migrationId), self, String(this.#next++)];
    await this.#retry(() => this.#host.ask(this.#target, 'PIECE', ...head, ...keys));
    // Writes wait during the freeze, and the clocks were compared just before it.
    if (this.#offset.isDue && this.#host.slots.leaving?.frozen !== true)
      await this.#compareClocks();
  }

  #tell(change: string, ...args: readonly string[]): Promise<string> {
    const { self } = this.#host.slots;
    return this.#retry(() => {
      return this.#host.tell(this.#target, change, String(this.#migrationId), self, ...args);
    });
  }

  get #isStalled(): boolean {
    const { count, frozen, pieces } = this.#failed;
    return frozen >= STALL_ATTEMPTS || (count >= STALL_ATTEMPTS && this.#next <= pieces);
  }

  /** Retries a request after transient errors, such as a failover of the target. */
  async #retry<T>(ask: () => Promise<T>): Promise<T> {
    const { clock } = this.#host.server;
    const until = clock.monotonic() + this.#timeoutMs;
    /** The last error reply, which is more informative than a timeout. */
    let refusal: unknown;
    for (;;) {
      try {
        const answer = await within(clock, ask(), until - clock.monotonic());
        if (!this.#isStalled) this.#host.problem = '';
        return answer;
      } catch (error) {
        this.#host.problem = sanitizeErrorMessage(error);
        if (error instanceof RefusedError) refusal = error;
        const isFinal = error instanceof RefusedError && !hasErrorCode(error, ...RETRY_CODES);
        if (isFinal || clock.monotonic() > until) throw refusal ?? error;
      }
      await pause(clock, RETRY_MS);
      this.#throwIfAborted();
    }
  }
}

function* splitValue(text: string): Generator<string, string> {
  let from = 0;
  for (; from + VALUE_PART_BYTES < text.length; from += VALUE_PART_BYTES) {
    yield text.slice(from, from + VALUE_PART_BYTES);
  }
  return text.slice(from);
}
