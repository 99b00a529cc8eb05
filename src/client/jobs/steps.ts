// Sends a queue's script calls ("steps"). Sequence numbers let the store deduplicate a call that is
// retried after a lost reply. Operations of one event loop turn are batched into one call.

import { isStoreFull, isWrongTypeError } from '../../base/protocol/error-replies.js';
import type { Clock } from '../../platform/time/clock.js';
import { StoreUnavailableError } from '../calls/store-errors.js';
import type { BatchTiming } from './group-commit.js';
import { type Journaled, journalArgs, withJournal } from './journal.js';
import type { QueueKeys } from './keys.js';
import type { Script } from './lua.js';
import { forEachJobBatch, renameWrongTypeKeys } from './repair.js';
import { ack, enqueue, handOver, lease, next, repair } from './scripts.js';
import { entropyOf, type JobStore, type StoreValue } from './store.js';

export interface StepOptions {
  /** How long a call is retried while the store is unavailable. Default: 10,000 */
  readonly timeoutMs: number;
  /** Called when a corrupt job is dead-lettered, or an overwritten queue key is renamed. */
  readonly onDamage: (idOrKey: string, reason: string) => void;
}

/** If `error` is a timeout, calls `listener` once the client has run the call after all. */
function onLateReply(error: unknown, listener: (reply: unknown) => void): void {
  if (error instanceof StoreUnavailableError) error.lateReply?.then(listener, () => {});
}

function parseBooleans(reply: unknown): boolean[] {
  return [...String(reply)].map((digit) => digit === '1');
}

function splitCombined(reply: unknown): { ownReply: string; leaseReply: unknown[] } {
  const [lines, ...states] = (Array.isArray(reply) ? reply : [reply]) as [string];
  const end = lines.indexOf('\n');
  return { ownReply: lines.slice(0, end), leaseReply: [lines.slice(end + 1), ...states] };
}

/** A script, and its variant that also leases jobs. */
interface CombinableScript {
  readonly alone: Script;
  readonly withLease: Script;
}

const ACK: CombinableScript = { alone: ack, withLease: next };
const ENQUEUE: CombinableScript = { alone: enqueue, withLease: handOver };

interface PendingCall {
  readonly step: CombinableScript;
  readonly args: readonly StoreValue[];
  readonly moreKeys: readonly string[];
  readonly jobs: readonly Journaled[];
  readonly resolve: (reply: unknown) => void;
  readonly reject: (error: unknown) => void;
}

export class QueueSteps {
  readonly #store: JobStore;
  readonly #keys: QueueKeys;
  readonly #onDamage: StepOptions['onDamage'];
  readonly #instanceId: string;
  /** Free caller ids. Each id has at most one step in flight. */
  readonly #freeCallerIds: number[] = [];
  #callerCount = 0;
  #sequenceNumber = 0;
  readonly #clock: Clock;
  /** The call to send with the next lease request, or else at the end of this event loop turn. */
  #pendingCall: PendingCall | null = null;

  constructor(store: JobStore, keys: QueueKeys, clock: Clock, options: Partial<StepOptions>) {
    this.#store = store;
    this.#keys = keys;
    this.#clock = clock;
    this.#onDamage = options.onDamage ?? (() => {});
    this.#instanceId = entropyOf(store).bytes(9).toString('base64url');
  }

  /** The step also writes the journal entries of those `jobs` that it changes. */
  async run(
    script: Script,
    args: readonly StoreValue[],
    moreKeys?: readonly string[],
    jobs?: readonly Journaled[],
  ): Promise<string> {
    return String(await this.ask(script, args, moreKeys, jobs));
  }

  /** Like run(), but returns the raw reply, which may be an array. */
  async ask(
    plain: Script,
    args: readonly StoreValue[],
    moreKeys: readonly string[] = [],
    jobs: readonly Journaled[] = [],
  ): Promise<unknown> {
    this.#store.declareKeys?.(this.#keys.declarations);
    const journal = journalArgs(jobs);
    const script = journal.length === 0 ? plain : withJournal(plain);
    const caller = this.#acquireCallerId();
    const keys = [...this.#keys.all, this.#replyKeyOf(caller), ...moreKeys];
    const numbered = [(this.#sequenceNumber += 1), ...args, ...journal];
    try {
      return await this.#store.script(script, keys, numbered);
    } catch (error) {
      await this.#repairKeys(error, keys);
      return await this.#store.script(script, keys, numbered);
    } finally {
      this.#freeCallerIds.push(caller);
    }
  }

  /** Acknowledges jobs. A lease request in the same event loop turn shares the script call. */
  async ack(
    args: readonly StoreValue[],
    moreKeys: readonly string[],
    jobs: readonly Journaled[],
  ): Promise<boolean[]> {
    const atEnd = (send: () => void): void => this.#clock.endOfTurn(send);
    return parseBooleans(await this.#combineWithLease(ACK, args, moreKeys, jobs, atEnd));
  }

  /** Enqueues jobs, sharing one script call with the lease request of a newly woken worker. */
  async handOver(
    args: readonly StoreValue[],
    moreKeys: readonly string[],
    jobs: readonly Journaled[],
  ): Promise<string> {
    // The worker requests its lease at the end of this turn, so wait one turn longer.
    const later = (send: () => void): void =>
      this.#clock.endOfTurn(() => this.#clock.endOfTurn(send));
    return String(await this.#combineWithLease(ENQUEUE, args, moreKeys, jobs, later));
  }

  #combineWithLease(
    step: CombinableScript,
    args: readonly StoreValue[],
    moreKeys: readonly string[],
    jobs: readonly Journaled[],
    then: (send: () => void) => void,
  ): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.#sendPending();
      const pending = { step, args, moreKeys, jobs, resolve, reject };
      this.#pendingCall = pending;
      then(() => {
        if (this.#pendingCall === pending) this.#sendPending();
      });
    });
  }

  /** Resolves with the reply of lua/lease.lua. `onLate` gets one that arrives after the timeout. */
  async lease(args: readonly StoreValue[], onLate: (reply: unknown) => void): Promise<unknown> {
    const pending = this.#pendingCall;
    this.#pendingCall = null;
    if (pending === null) return this.#leaseAlone(args, onLate);
    const { step, args: own, moreKeys, jobs, resolve, reject } = pending;
    try {
      const reply = await this.ask(step.withLease, [own.length, ...own, ...args], moreKeys, jobs);
      const { ownReply, leaseReply } = splitCombined(reply);
      resolve(ownReply);
      return leaseReply;
    } catch (error) {
      reject(error);
      // A full store rejects only the new jobs, so retry the lease alone.
      if (isStoreFull(error)) return this.#leaseAlone(args, onLate);
      onLateReply(error, (reply) => onLate(splitCombined(reply).leaseReply));
      throw error;
    }
  }

  async #leaseAlone(
    args: readonly StoreValue[],
    onLate: (reply: unknown) => void,
  ): Promise<unknown> {
    try {
      return await this.ask(lease, args);
    } catch (error) {
      onLateReply(error, onLate);
      throw error;
    }
  }

  #sendPending(): void {
    const pending = this.#pendingCall;
    this.#pendingCall = null;
    if (pending === null) return;
    const { step, args, moreKeys, jobs, resolve, reject } = pending;
    this.ask(step.alone, args, moreKeys, jobs).then(resolve, reject);
  }

  #acquireCallerId(): number {
    return this.#freeCallerIds.pop() ?? (this.#callerCount += 1);
  }

  #replyKeyOf(caller: number): string {
    return this.#keys.step(`${this.#instanceId}.${caller}`);
  }

  /** After a WRONGTYPE error, renames the overwritten keys and rebuilds the job indexes. */
  async #repairKeys(error: unknown, keys: readonly string[]): Promise<void> {
    if (!isWrongTypeError(error)) throw error;
    const foreign = await renameWrongTypeKeys(this.#store, this.#keys.typesOf(keys));
    if (foreign.length === 0) throw error;
    for (const key of foreign) this.#onDamage(key, 'another program has replaced this key');
    await forEachJobBatch(this.#store, this.#keys, (ids) => this.run(repair, ids));
  }

  /** Runs a script that replies with a 0 or 1 for each job, and returns them as booleans. */
  async each(
    script: Script,
    args: readonly StoreValue[],
    moreKeys?: readonly string[],
    jobs?: readonly Journaled[],
  ): Promise<boolean[]> {
    return parseBooleans(await this.run(script, args, moreKeys, jobs));
  }
}

const BATCH_ITEMS_MAX = 1_000;
const BATCH_BYTES_MAX = 1024 * 1024;

interface QueuedCall<Item, Result> {
  readonly item: Item;
  readonly resolve: (result: Result) => void;
  readonly reject: (error: unknown) => void;
}

/** Collects items and sends them together, when the batch is full or its BatchTiming says so. */
export class Batch<Item, Result> {
  readonly #timing: BatchTiming;
  readonly #send: (items: readonly Item[]) => Promise<readonly Result[]>;
  readonly #sizeOf: (item: Item) => number;
  #queued: QueuedCall<Item, Result>[] = [];
  #queuedBytes = 0;

  constructor(
    timing: BatchTiming,
    send: (items: readonly Item[]) => Promise<readonly Result[]>,
    sizeOf: (item: Item) => number = () => 0,
  ) {
    this.#timing = timing;
    this.#send = send;
    this.#sizeOf = sizeOf;
  }

  get isEmpty(): boolean {
    return this.#queued.length === 0;
  }

  add(item: Item): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.#queuedBytes += this.#sizeOf(item);
      if (this.#queued.push({ item, resolve, reject }) === 1) {
        this.#timing.schedule(() => this.#flush());
      }
      if (this.#queued.length >= BATCH_ITEMS_MAX || this.#queuedBytes >= BATCH_BYTES_MAX)
        this.#flush();
    });
  }

  #flush(): void {
    const calls = this.#queued;
    if (calls.length === 0) return;
    this.#queued = [];
    this.#queuedBytes = 0;
    const reply = this.#send(calls.map(({ item }) => item));
    this.#timing.track(reply);
    reply.then(
      (results) => {
        for (const [at, { resolve }] of calls.entries()) resolve(results[at]!);
      },
      (error: unknown) => {
        for (const { reject } of calls) reject(error);
      },
    );
  }
}
