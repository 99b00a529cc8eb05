// Numbers the steps of this process, so that the store recognizes a step that is repeated after a
// lost reply, and joins calls of the same turn of the event loop into one step.

import type { Clock } from '../../platform/clock.js';
import { systemEntropy } from '../../platform/entropy.js';
import { isOutOfMemory } from './full-store.js';
import type { BatchTiming } from './group-commit.js';
import type { QueueKeys } from './keys.js';
import type { Script } from './lua.js';
import { eachJob, isWrongTypeError, renameWrongTypeKeys } from './repair.js';
import { ack, enqueue, handOver, lease, next, repair } from './scripts.js';
import type { JobStore, StoreValue } from './store.js';

export interface StepOptions {
  /** How long a call is retried while the store is unavailable. Default: 10,000 */
  readonly timeoutMs: number;
  /** Called when a corrupt job is dead-lettered, or an overwritten queue key is renamed. */
  readonly onDamage: (idOrKey: string, reason: string) => void;
}

function digitsOf(reply: unknown): boolean[] {
  return [...String(reply)].map((digit) => digit === '1');
}

/** A step that can be combined with a lease request. */
interface Joinable {
  readonly alone: Script;
  readonly withLease: Script;
}

const ACK: Joinable = { alone: ack, withLease: next };
const ENQUEUE: Joinable = { alone: enqueue, withLease: handOver };

interface Pending {
  readonly step: Joinable;
  readonly args: readonly StoreValue[];
  readonly moreKeys: readonly string[];
  readonly resolve: (reply: unknown) => void;
  readonly reject: (error: unknown) => void;
}

export class QueueSteps {
  readonly #store: JobStore;
  readonly #keys: QueueKeys;
  readonly #timeoutMs: number;
  readonly #onDamage: StepOptions['onDamage'];
  readonly #process = systemEntropy.bytes(9).toString('base64url');
  /** Free caller ids. Each id has at most one step in flight. */
  readonly #freeCallerIds: number[] = [];
  #callers = 0;
  #number = 0;
  readonly #clock: Clock;
  /** The step to send with the next lease request, or else at the end of this turn. */
  #pending: Pending | null = null;

  constructor(store: JobStore, keys: QueueKeys, clock: Clock, options: StepOptions) {
    this.#store = store;
    this.#keys = keys;
    this.#clock = clock;
    this.#timeoutMs = options.timeoutMs;
    this.#onDamage = options.onDamage;
  }

  async run(
    script: Script,
    args: readonly StoreValue[],
    moreKeys?: readonly string[],
  ): Promise<string> {
    return String(await this.ask(script, args, moreKeys));
  }

  /** Like run(), but returns the raw reply, which may be an array. */
  async ask(
    script: Script,
    args: readonly StoreValue[],
    moreKeys: readonly string[] = [],
  ): Promise<unknown> {
    const caller = this.#next();
    const keys = [...this.#keys.all, this.#stepOf(caller), ...moreKeys];
    const numbered = [(this.#number += 1), ...args];
    try {
      return await this.#store.script(script, keys, numbered, this.#timeoutMs);
    } catch (error) {
      await this.#repairKeys(error, keys);
      return await this.#store.script(script, keys, numbered, this.#timeoutMs);
    } finally {
      this.#freeCallerIds.push(caller);
    }
  }

  /** Acknowledges jobs. A lease request in the same turn joins this step. */
  async ack(args: readonly StoreValue[], moreKeys: readonly string[]): Promise<boolean[]> {
    const atEnd = (send: () => void): void => this.#clock.endOfTurn(send);
    return digitsOf(await this.#join(ACK, args, moreKeys, atEnd));
  }

  /** Adds jobs, in one step with the lease request of a worker that was just woken. */
  async handOver(args: readonly StoreValue[], moreKeys: readonly string[]): Promise<string> {
    // The worker requests its lease at the end of this turn, so wait one turn longer.
    const later = (send: () => void): void =>
      this.#clock.endOfTurn(() => this.#clock.endOfTurn(send));
    return String(await this.#join(ENQUEUE, args, moreKeys, later));
  }

  #join(
    step: Joinable,
    args: readonly StoreValue[],
    moreKeys: readonly string[],
    then: (send: () => void) => void,
  ): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.#sendPending();
      const pending = { step, args, moreKeys, resolve, reject };
      this.#pending = pending;
      then(() => {
        if (this.#pending === pending) this.#sendPending();
      });
    });
  }

  /** Resolves with the reply of lua/lease.lua. */
  async lease(args: readonly StoreValue[]): Promise<unknown> {
    const pending = this.#pending;
    this.#pending = null;
    if (pending === null) return this.ask(lease, args);
    const { step, args: own, moreKeys, resolve, reject } = pending;
    try {
      const reply = await this.ask(step.withLease, [own.length, ...own, ...args], moreKeys);
      const [lines, ...states] = (Array.isArray(reply) ? reply : [reply]) as [string];
      const end = lines.indexOf('\n');
      resolve(lines.slice(0, end));
      return [lines.slice(end + 1), ...states];
    } catch (error) {
      reject(error);
      // A full store rejects only the new jobs, so retry the lease alone.
      if (isOutOfMemory(error)) return this.ask(lease, args);
      throw error;
    }
  }

  #sendPending(): void {
    const pending = this.#pending;
    this.#pending = null;
    if (pending === null) return;
    const { step, args, moreKeys, resolve, reject } = pending;
    this.ask(step.alone, args, moreKeys).then(resolve, reject);
  }

  #next(): number {
    return this.#freeCallerIds.pop() ?? (this.#callers += 1);
  }

  #stepOf(caller: number): string {
    return this.#keys.step(`${this.#process}.${caller}`);
  }

  /** After a WRONGTYPE error, renames the overwritten keys and rebuilds the job indexes. */
  async #repairKeys(error: unknown, keys: readonly string[]): Promise<void> {
    if (!isWrongTypeError(error)) throw error;
    const foreign = await renameWrongTypeKeys(this.#store, this.#keys.typesOf(keys));
    if (foreign.length === 0) throw error;
    for (const key of foreign) this.#onDamage(key, 'another program has replaced this key');
    await eachJob(this.#store, this.#keys, (ids) => this.run(repair, ids));
  }

  /** For a script that returns a digit for each job. */
  async each(
    script: Script,
    args: readonly StoreValue[],
    moreKeys?: readonly string[],
  ): Promise<boolean[]> {
    return digitsOf(await this.run(script, args, moreKeys));
  }
}

const ITEMS_MAX = 1_000;
const BYTES_MAX = 1024 * 1024;

interface Waiting<Item, Result> {
  readonly item: Item;
  readonly resolve: (result: Result) => void;
  readonly reject: (error: unknown) => void;
}

/** Collects calls into one step: those of one turn, or more if its timing waits longer. */
export class Batch<Item, Result> {
  readonly #timing: BatchTiming;
  readonly #send: (items: readonly Item[]) => Promise<readonly Result[]>;
  readonly #sizeOf: (item: Item) => number;
  #waiting: Waiting<Item, Result>[] = [];
  #bytes = 0;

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
    return this.#waiting.length === 0;
  }

  add(item: Item): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.#bytes += this.#sizeOf(item);
      if (this.#waiting.push({ item, resolve, reject }) === 1) {
        this.#timing.schedule(() => this.#flush());
      }
      if (this.#waiting.length >= ITEMS_MAX || this.#bytes >= BYTES_MAX) this.#flush();
    });
  }

  #flush(): void {
    const calls = this.#waiting;
    if (calls.length === 0) return;
    this.#waiting = [];
    this.#bytes = 0;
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
