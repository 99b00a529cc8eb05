// Leases queued messages for delivery, and purges old failed messages.
//
// Messages are delivered at least once; docs/operate/failures.md lists when a duplicate can occur.
// A delivery occupies its worker until the outcome is recorded, so an outage stops further leasing.

import { reasonOf } from '../../base/errors.js';
import type { CallPolicy } from '../../client/connection/call-policy.js';
import type { Job } from '../../client/jobs/job.js';
import { LEASE_EXPIRED } from '../../client/jobs/lua.js';
import { JobWorker, LEFT } from '../../client/jobs/worker.js';
import type { Timer } from '../../platform/clock.js';
import { settledWithin } from '../../platform/deadline.js';
import { deliveringNodes } from '../queue/destination-status.js';
import type { LegacyMigration } from '../queue/legacy/migration.js';
import { Delivery, type DeliveryOptions, type DeliveryResult } from './delivery.js';
import type { LimitSettings } from './routing/destination-limits.js';
import { Scheduler } from './scheduling/scheduler.js';
import { SlotStore } from './scheduling/slot-store.js';

export interface DeliveryWorkerOptions extends DeliveryOptions, LimitSettings {
  readonly concurrency: number;
  readonly calls: CallPolicy;
  readonly namespace: string;
  readonly onResult: (result: DeliveryResult, ms: number, attempt: number) => void;
  readonly onRecovered: () => void;
  /** Migrates the queue of 0.1.0 nodes. */
  readonly takeover: LegacyMigration;
}

const PURGE_EVERY_MS = 60_000;
const INTERRUPTED_TEXT = 'Delivery interrupted; the message is retried when its lease expires';
const ABORT_GRACE_MS = 2_000;

export class DeliveryWorker {
  readonly #options: DeliveryWorkerOptions;
  readonly #scheduler: Scheduler;
  readonly #delivery: Delivery;
  #worker: JobWorker | null = null;
  #purgeTimer: Timer | null = null;

  constructor(options: DeliveryWorkerOptions) {
    this.#options = options;
    const { calls, namespace, clock, log, leaseMs, retryScheduleMs } = options;
    const slots = new SlotStore(calls.owed, namespace, clock, {
      timeoutMs: Number.POSITIVE_INFINITY,
      onDamage: (key, reason) =>
        log.error('Moved unexpected data out of a queue key', { key, reason }),
    });
    this.#scheduler = new Scheduler({
      store: slots,
      table: options.routing.limits,
      groupHints: options.queue.groupHints,
      avoided: options.queue.avoided,
      nodeId: options.nodeId,
      deliveringNodes: () => deliveringNodes(calls.waiting, namespace),
      servers: options.nextHops.servers,
      clock,
      log,
      leaseMs,
      maxIdle: options.concurrency,
      retryScheduleMs,
    });
    this.#delivery = new Delivery(options, this.#scheduler);
  }

  get active(): number {
    return this.#worker?.active ?? 0;
  }

  start(): void {
    const { queue, clock, log, concurrency, leaseMs, takeover, nodeId: name } = this.#options;
    if (concurrency === 0) return;
    takeover.start();
    this.#purgeTimer = clock.every(PURGE_EVERY_MS, () => void this.#purge());
    const onError = (error: unknown, job: Job | null): void => {
      const reason = reasonOf(error);
      if (job === null) log.debug('Checking the queue failed', { reason });
      else log.warn(INTERRUPTED_TEXT, { id: job.id, reason });
    };
    // A restart or reload may have fixed the cause of a pause, such as a password.
    this.#scheduler.resume().catch((error: unknown) => onError(error, null));
    this.#limitDestinations().catch((error: unknown) => onError(error, null));
    const deliver = (job: Job, signal: AbortSignal): Promise<unknown> => this.#run(job, signal);
    const leaseMsOf = (job: Job): number => this.#delivery.leaseMsOf(job);
    const options = { concurrency, leaseMs, leaseMsOf, clock, onError, name, managesLeases: true };
    this.#worker = new JobWorker(queue.jobs, deliver, options);
  }

  /**
   * Limits the job groups that the scheduler does not manage: domains before their MX lookup, and
   * the groups of 0.3.0 nodes. Their rate must not hold back a destination that allows more.
   */
  async #limitDestinations(): Promise<void> {
    const { queue, destinationConcurrency: concurrency, destinations } = this.#options;
    const rates = [
      this.#options.destinationRate,
      ...destinations.flatMap(({ rate }) => rate ?? []),
    ];
    const destinationRate = rates.includes(0) ? 0 : Math.max(...rates);
    const perSecond = destinationRate / 60;
    const rate = { capacity: Math.ceil(perSecond), perSecond };
    const limits = destinationRate === 0 ? { concurrency } : { concurrency, rate };
    await queue.jobs.admin.limit('groups', limits);
  }

  /**
   * Stops leasing, waits up to `drainMs` for running deliveries, then aborts and releases them.
   * Deliveries that await their final reply continue.
   */
  async stop(drainMs: number): Promise<void> {
    this.#purgeTimer?.cancel();
    void this.#delivery.holdLeases();
    void this.#scheduler.close();
    await Promise.all([this.#worker?.stop(drainMs), this.#options.takeover.stop()]);
    this.#options.nextHops.close();
  }

  /** Call after stop(). Waits up to `answerMs` for final replies, then closes all connections. */
  async end(answerMs: number): Promise<void> {
    await this.#worker?.stop(answerMs);
    this.#options.nextHops.end();
    await this.#worker?.stop(ABORT_GRACE_MS);
    await settledWithin(this.#options.clock, this.#scheduler.close(), ABORT_GRACE_MS);
  }

  async #run(job: Job, signal: AbortSignal): Promise<typeof LEFT> {
    const { clock, log, onResult, onRecovered } = this.#options;
    if (job.reason === LEASE_EXPIRED) {
      onRecovered();
      log.warn('Redelivering a message whose node crashed or hung', { id: job.id });
    }
    const started = clock.monotonic();
    const abort = (): void => this.#delivery.abort();
    signal.addEventListener('abort', abort);
    let result: DeliveryResult = 'broken';
    try {
      result = await this.#delivery.run(job);
    } catch (error) {
      log.warn(INTERRUPTED_TEXT, { id: job.id, reason: reasonOf(error) });
    } finally {
      signal.removeEventListener('abort', abort);
      if (result !== 'waiting') onResult(result, clock.monotonic() - started, job.tries + 1);
    }
    return LEFT;
  }

  async #purge(): Promise<void> {
    const { calls, queue, log } = this.#options;
    // These calls are owed, and would pile up during an outage.
    if (!calls.owed.up) return;
    try {
      const count = await queue.purge();
      if (count > 0) log.info('Deleted old failed messages', { count });
      await this.#scheduler.sweep();
    } catch (error) {
      log.debug('Purge failed', { reason: reasonOf(error) });
    }
  }
}
