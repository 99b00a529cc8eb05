// Tracks the active workers of a queue. A worker registers with its first job and then every ten
// seconds while busy, so there is no per-job cost.

import type { Clock, Timer } from '../../platform/clock.js';
import { systemEntropy } from '../../platform/entropy.js';
import { writeEvenIfFull } from './full-store.js';
import type { QueueKeys } from './keys.js';
import { type JobStore, storeTime } from './store.js';

export interface WorkerInfo {
  readonly name: string;
  /** Ids of the worker's current jobs, at most 100. */
  readonly jobs: readonly string[];
}

type Commands = Pick<JobStore, 'command'>;

const HEARTBEAT_MS = 10_000;
/** A worker is considered dead after this long without a heartbeat. */
const WORKER_TIMEOUT_MS = 3 * HEARTBEAT_MS;
const JOBS_MAX = 100;
const KEY_TTL_MS = 86_400_000;

export class Presence {
  readonly #store: JobStore;
  readonly #key: string;
  readonly #clock: Clock;
  readonly #name: string;
  /** Tells workers with the same name apart. */
  readonly #field = systemEntropy.bytes(6).toString('base64url');
  /** When the lease of each job ends at the latest, monotonic ms. */
  readonly #jobs = new Map<string, number>();
  #isBusy = false;
  #timer: Timer | null = null;

  constructor(store: JobStore, keys: QueueKeys, clock: Clock, name: string) {
    this.#store = store;
    this.#key = keys.workers;
    this.#clock = clock;
    this.#name = name;
  }

  /** True if the worker is no longer sending heartbeats. */
  get isIdle(): boolean {
    return this.#timer === null;
  }

  took(id: string, leaseMs: number): void {
    this.#jobs.set(id, this.#clock.monotonic() + leaseMs);
    this.#isBusy = true;
    if (this.#timer !== null) return;
    this.#timer = this.#clock.every(HEARTBEAT_MS, () => this.#tick());
    // Wait until the end of the turn, so that the heartbeat lists the whole batch.
    this.#clock.endOfTurn(() => void this.#heartbeat());
  }

  ended(id: string): void {
    this.#jobs.delete(id);
  }

  close(): void {
    if (this.#timer === null) return;
    this.#timer.cancel();
    this.#timer = null;
    void this.#send('hdel', this.#field);
  }

  #tick(): void {
    const now = this.#clock.monotonic();
    for (const [id, until] of this.#jobs) if (until <= now) this.#jobs.delete(id);
    if (!this.#isBusy && this.#jobs.size === 0) {
      this.close();
      return;
    }
    this.#isBusy = false;
    void this.#heartbeat();
  }

  async #heartbeat(): Promise<void> {
    const now = await timeOf(this.#store).catch(() => null);
    if (now === null || this.#timer === null) return;
    const jobs = [...this.#jobs.keys()].slice(0, JOBS_MAX);
    await this.#send('hset', this.#field, JSON.stringify({ name: this.#name, at: now, jobs }));
    // Crashed workers leave their entries behind, so the key expires after the last heartbeat.
    await this.#store.command('pexpire', this.#key, KEY_TTL_MS).catch(() => {});
  }

  /** Ignores errors: workers do not depend on their registration. */
  async #send(command: string, ...args: readonly string[]): Promise<void> {
    await writeEvenIfFull(this.#store, command, this.#key, ...args).catch(() => {});
  }
}

export async function workersOf(store: Commands, keys: QueueKeys): Promise<WorkerInfo[]> {
  const [now, reply] = await Promise.all([timeOf(store), store.command('hgetall', keys.workers)]);
  // ioredis converts HGETALL replies to objects.
  const texts = Array.isArray(reply)
    ? (reply as string[]).filter((_, at) => at % 2 === 1)
    : Object.values(reply as Record<string, string>);
  return texts.flatMap((text) => read(text, now)).sort((a, b) => (a.name < b.name ? -1 : 1));
}

function read(text: string, now: number): WorkerInfo[] {
  try {
    const { name, at, jobs } = JSON.parse(text) as Record<string, unknown>;
    const isFresh = Number(at) > now - WORKER_TIMEOUT_MS;
    return isFresh && Array.isArray(jobs) ? [{ name: String(name), jobs: jobs.map(String) }] : [];
  } catch {
    return [];
  }
}

async function timeOf(store: Commands): Promise<number> {
  return Math.floor((await storeTime(store)) / 1_000) * 1_000;
}
