// Tracks the active workers of a queue. A worker registers with its first job and then every ten
// seconds while busy, so there is no per-job cost.

import type { Clock, Timer } from '../../platform/time/clock.js';
import { writeEvenIfFull } from './full-store.js';
import { entriesOfHash } from './hash-scan.js';
import type { QueueKeys } from './keys.js';
import { entropyOf, type JobStore, type StoreCommands, storeTime } from './store.js';

export interface WorkerInfo {
  readonly name: string;
  /** Ids of the worker's current jobs, at most 100. */
  readonly jobs: readonly string[];
}

const HEARTBEAT_MS = 10_000;
/** A worker is considered dead after this long without a heartbeat. */
const WORKER_TIMEOUT_MS = 3 * HEARTBEAT_MS;
const LISTED_JOBS_MAX = 100;
const KEY_TTL_MS = 86_400_000;

export class Presence {
  readonly #store: JobStore;
  readonly #workersKey: string;
  readonly #clock: Clock;
  readonly #name: string;
  /** Tells workers with the same name apart. */
  readonly #workerId: string;
  /** The latest possible lease expiry by job id, in monotonic ms. */
  readonly #leaseExpiries = new Map<string, number>();
  #tookJobSinceTick = false;
  /** Keeps heartbeats from piling up while the store does not answer. */
  #isAskingTime = false;
  #heartbeatTimer: Timer | null = null;

  constructor(store: JobStore, keys: QueueKeys, clock: Clock, name: string) {
    this.#store = store;
    this.#workersKey = keys.workers;
    this.#clock = clock;
    this.#name = name;
    this.#workerId = entropyOf(store).bytes(6).toString('base64url');
  }

  /** True if the worker is no longer sending heartbeats. */
  get isIdle(): boolean {
    return this.#heartbeatTimer === null;
  }

  took(id: string, leaseMs: number): void {
    this.#leaseExpiries.set(id, this.#clock.monotonic() + leaseMs);
    this.#tookJobSinceTick = true;
    if (this.#heartbeatTimer !== null) return;
    this.#heartbeatTimer = this.#clock.every(HEARTBEAT_MS, () => this.#tick());
    // Wait until the end of the turn, so that the heartbeat lists the whole batch.
    this.#clock.endOfTurn(() => void this.#heartbeat());
  }

  ended(id: string): void {
    this.#leaseExpiries.delete(id);
  }

  close(): void {
    if (this.#heartbeatTimer === null) return;
    this.#heartbeatTimer.cancel();
    this.#heartbeatTimer = null;
    void this.#tryWrite('hdel', this.#workerId);
  }

  #tick(): void {
    const now = this.#clock.monotonic();
    for (const [id, until] of this.#leaseExpiries) if (until <= now) this.#leaseExpiries.delete(id);
    if (!this.#tookJobSinceTick && this.#leaseExpiries.size === 0) {
      this.close();
      return;
    }
    this.#tookJobSinceTick = false;
    void this.#heartbeat();
  }

  async #heartbeat(): Promise<void> {
    if (this.#isAskingTime) return;
    this.#isAskingTime = true;
    const now = await storeNow(this.#store).catch(() => null);
    this.#isAskingTime = false;
    if (now === null || this.#heartbeatTimer === null) return;
    const jobs = [...this.#leaseExpiries.keys()].slice(0, LISTED_JOBS_MAX);
    await this.#tryWrite(
      'hset',
      this.#workerId,
      JSON.stringify({ name: this.#name, at: now, jobs }),
    );
    // Crashed workers leave their entries behind, so the key expires after the last heartbeat.
    await this.#store.command('pexpire', this.#workersKey, KEY_TTL_MS).catch(() => {});
  }

  /** Ignores errors: workers do not depend on their registration. */
  async #tryWrite(command: string, ...args: readonly string[]): Promise<void> {
    await writeEvenIfFull(this.#store, command, this.#workersKey, ...args).catch(() => {});
  }
}

export async function workersOf(store: StoreCommands, keys: QueueKeys): Promise<WorkerInfo[]> {
  const [now, reply] = await Promise.all([storeNow(store), store.command('hgetall', keys.workers)]);
  return entriesOfHash(reply)
    .flatMap(([, text]) => parseHeartbeat(text, now))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

function parseHeartbeat(text: string, now: number): WorkerInfo[] {
  try {
    const { name, at, jobs } = JSON.parse(text) as Record<string, unknown>;
    const isFresh = Number(at) > now - WORKER_TIMEOUT_MS;
    return isFresh && Array.isArray(jobs) ? [{ name: String(name), jobs: jobs.map(String) }] : [];
  } catch {
    return [];
  }
}

async function storeNow(store: StoreCommands): Promise<number> {
  return Math.floor((await storeTime(store)) / 1_000) * 1_000;
}
