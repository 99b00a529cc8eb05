// Background work for other shards that is retried until it succeeds. A task that keeps failing is
// logged once, and GROUPS STATUS reports it until it succeeds or is no longer attempted.

import type { Logger } from '../../../observe/logger.js';
import type { Clock } from '../../../platform/time/clock.js';
import { sanitizeErrorMessage } from './link.js';

const RETRY_MS_MIN = 50;
const RETRY_MS_MAX = 1000;
/** Shorter failures, such as a failover at the other shard, are not reported. */
const REPORT_AFTER_MS = 3000;
/** A failed task that is not retried within this time is no longer needed. */
const OBSOLETE_AFTER_MS = 500;

const WARNINGS = {
  users: 'Cannot send users and settings to another shard',
  functions: 'Cannot send functions to another shard',
  receive: 'Users, settings or functions of this shard may be out of date',
  rotation: 'Another shard has not confirmed the new shard secret',
  keyring: 'Cannot store the shard secret',
  policy: 'Cannot send the rebalancing policy to another shard',
  rebalance: 'Rebalance is blocked',
} as const;

export type TaskKind = keyof typeof WARNINGS;

export interface FailingTask {
  readonly kind: TaskKind;
  readonly shard: string;
  readonly error: string;
}

interface Failure extends FailingTask {
  readonly since: number;
  readonly retryAt: number;
  readonly isReported: boolean;
}

export class ShardTasks {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #running = new Set<string>();
  readonly #failures = new Map<string, Failure>();

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  get failing(): readonly FailingTask[] {
    return [...this.#failures.values()].filter(({ isReported }) => isReported);
  }

  /** Starts `work`, unless the same task is running or is waiting for its next retry. */
  attempt(kind: TaskKind, shard: string, work: () => Promise<unknown>): void {
    const name = `${kind} ${shard}`;
    const startedAt = this.#clock.monotonic();
    const previous = this.#failures.get(name);
    if (this.#running.has(name) || (previous !== undefined && startedAt < previous.retryAt)) return;
    this.#running.add(name);
    const onFailure = (cause: unknown): void => {
      const now = this.#clock.monotonic();
      const since = previous?.since ?? startedAt;
      const error = sanitizeErrorMessage(cause);
      const isReported = now - since >= REPORT_AFTER_MS;
      if (isReported && !previous?.isReported) this.#logger.warn(WARNINGS[kind], { shard, error });
      const retryAt = now + Math.min(Math.max(now - since, RETRY_MS_MIN), RETRY_MS_MAX);
      this.#failures.set(name, { kind, shard, error, since, retryAt, isReported });
    };
    work()
      .then(() => this.#failures.delete(name), onFailure)
      .finally(() => this.#running.delete(name));
  }

  /** To be called after each round of attempts. */
  dropObsolete(): void {
    for (const [name, { retryAt }] of this.#failures) {
      const isOverdue = this.#clock.monotonic() > retryAt + OBSOLETE_AFTER_MS;
      if (isOverdue && !this.#running.has(name)) this.#failures.delete(name);
    }
  }
}
