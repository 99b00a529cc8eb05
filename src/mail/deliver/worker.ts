// Leases queued messages for delivery, and purges old failed messages.
//
// Messages are delivered at least once; docs/operate/failures.md lists when a duplicate can occur.
// A delivery occupies its worker until the outcome is recorded, so an outage stops further leasing.

import { AssertionError } from '../../base/assert.js';
import { reasonOf } from '../../base/errors.js';
import type { CallPolicy, StoreCalls } from '../../client/connection/call-policy.js';
import type { Job } from '../../client/jobs/job.js';
import { LEASE_EXPIRED } from '../../client/jobs/lua.js';
import { JobWorker, LEFT } from '../../client/jobs/worker.js';
import type { Timer } from '../../platform/time/clock.js';
import { settledWithin } from '../../platform/time/deadline.js';
import type { MailEventData } from '../history/history-types.js';
import type { Hashing } from '../platform/hashing.js';
import type { MailPlatform } from '../platform/mail-platform.js';
import { CensusTaker } from '../queue/census.js';
import { type DeliveringNode, deliveringNodes } from '../queue/destination-status.js';
import { SAVE_FIGURES_EVERY_MS } from '../queue/figure-recorder.js';
import type { LegacyMigration } from '../queue/legacy-migration.js';
import { timeOfQueueId } from '../queue/queue.js';
import { Delivery, type DeliveryOptions, type DeliveryResult } from './delivery.js';
import { Dispatcher } from './dispatcher.js';
import { NodeHealth } from './handover/node-health.js';
import { PeerHandover } from './handover/peer-handover.js';
import { PoolMembers } from './handover/pool-members.js';
import { TrackRecord } from './handover/track-record.js';
import { PoolSender } from './pool-sender.js';
import type { LimitSettings } from './routing/destination-limits.js';
import type { Destination } from './routing/routing.js';
import { HANDOVER_MS, Scheduler } from './scheduling/scheduler.js';
import { SLOT_LEASE_MS, SlotStore } from './scheduling/slot-store.js';
import { startUnblocker } from './scheduling/unblocker.js';

export interface DeliveryWorkerOptions extends DeliveryOptions, LimitSettings {
  readonly concurrency: number;
  readonly calls: CallPolicy;
  readonly hashing: Hashing;
  readonly interfaces: MailPlatform['interfaces'];
  readonly namespace: string;
  readonly onResult: (result: DeliveryResult, ms: number, attempt: number) => void;
  readonly onRecovered: () => void;
  /** Migrates the mail that 0.1.0 stored. */
  readonly takeover: LegacyMigration;
}

const PURGE_EVERY_MS = 60_000;
const INTERRUPTED_TEXT = 'Delivery interrupted; the message is retried when its lease expires';
const PEERS_CACHE_MS = 500;
const ABORT_GRACE_MS = 2_000;

export class DeliveryWorker {
  readonly #options: DeliveryWorkerOptions;
  readonly #scheduler: Scheduler;
  readonly #delivery: Delivery;
  readonly #health: NodeHealth;
  readonly #record: TrackRecord;
  readonly #handover: PeerHandover;
  readonly #members: PoolMembers;
  #peers = { nodes: Promise.resolve<readonly DeliveringNode[]>([]), until: 0 };
  #worker: JobWorker | null = null;
  #saveTimer: Timer | null = null;
  #timers: readonly Timer[] = [];

  constructor(options: DeliveryWorkerOptions) {
    this.#options = options;
    const { calls, queue, routing, nextHops, clock, log, leaseMs, random } = options;
    const record = new TrackRecord(clock);
    const members = new PoolMembers({
      pools: routing.pools,
      interfaces: options.interfaces,
      nodes: () => this.#readPeers(),
      record,
      avoided: queue.avoided,
    });
    const peers = (to: Destination): Promise<readonly DeliveringNode[]> => members.peersOf(to);
    const { servers } = nextHops;
    const scheduler = new Scheduler({
      ...options,
      store: this.#slotStore(calls.owed),
      table: routing.limits,
      groupHints: queue.groupHints,
      avoided: queue.avoided,
      peers,
      servers,
      leaseMs: Math.min(Math.ceil(leaseMs), SLOT_LEASE_MS),
      maxIdle: options.concurrency,
    });
    const canConnect = (to: Destination): Promise<boolean> => nextHops.canConnect(to);
    const health = new NodeHealth({ clock, log, peers, canConnect });
    const hurry = (ids: readonly string[]): Promise<boolean[]> => queue.jobs.admin.hurry(ids);
    const handover = new PeerHandover({ ...options, health, record, peers, hurry });
    const dispatcher = new Dispatcher({
      scheduler,
      pools: new PoolSender({ pools: routing.pools, members, scheduler, servers, random }),
      nextHops,
      health,
      handover,
      record,
      figures: queue.figures,
      clock,
    });
    this.#members = members;
    this.#scheduler = scheduler;
    this.#health = health;
    this.#record = record;
    this.#handover = handover;
    this.#delivery = new Delivery(options, scheduler, dispatcher);
  }

  /** A stopped worker makes no probes, so its findings could never end. */
  get problems(): readonly string[] {
    return this.#timers.length === 0 ? [] : this.#health.problems;
  }

  /** What the other nodes read in the heartbeat (DeliveringNode). */
  get facts(): object {
    const pools = this.#members.heartbeat;
    const { source, maxAgeMs } = this.#options;
    return { source, pools, max_age_ms: maxAgeMs, ...this.#record.heartbeat };
  }

  #slotStore(store: StoreCalls): SlotStore {
    const { namespace, clock, log } = this.#options;
    return new SlotStore(store, namespace, clock, {
      onDamage: (key, reason) =>
        log.error('Moved unexpected data out of a queue key', { key, reason }),
    });
  }

  /** The other nodes that deliver mail, or the last known ones if the store does not answer. */
  #readPeers(): Promise<readonly DeliveringNode[]> {
    const { calls, namespace, clock, nodeId } = this.#options;
    const last = this.#peers;
    if (clock.monotonic() < last.until) return last.nodes;
    const nodes = deliveringNodes(calls.waiting, namespace).then(
      (all) => all.filter(({ id }) => id !== nodeId),
      () => last.nodes,
    );
    this.#peers = { nodes, until: clock.monotonic() + PEERS_CACHE_MS };
    return nodes;
  }

  get active(): number {
    return this.#worker?.active ?? 0;
  }

  start(): void {
    const { queue, clock, log, concurrency, leaseMs, takeover, nodeId: name } = this.#options;
    const census = new CensusTaker(this.#options.calls.advisory, this.#options.namespace);
    // A node that delivers nothing still counts the mail that it accepts, and the queue.
    this.#saveTimer = clock.every(SAVE_FIGURES_EVERY_MS, () => {
      void this.#saveFigures();
      void census.refresh();
    });
    if (concurrency === 0) return;
    takeover.start();
    queue.lastDeliveries.noteStart(clock.now());
    const onError = (error: unknown, job: Job | null): void => {
      const reason = reasonOf(error);
      if (job === null) log.debug('Checking the queue failed', { reason });
      else log.warn(INTERRUPTED_TEXT, { id: job.id, reason });
    };
    const slots = this.#slotStore(this.#options.calls.advisory);
    this.#timers = [
      clock.every(PURGE_EVERY_MS, () => void this.#purge()),
      clock.every(
        HANDOVER_MS,
        () => void Promise.all([this.#members.check(), this.#handover.check()]),
      ),
      startUnblocker(slots, clock, (error) => onError(error, null)),
    ];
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
   * groups that 0.3.0 stored. Their rate must not hold back a destination that allows more.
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
    for (const timer of this.#timers) timer.cancel();
    this.#timers = [];
    this.#saveTimer?.cancel();
    void this.#delivery.holdLeases();
    void this.#scheduler.close();
    void this.#saveFigures();
    await Promise.all([this.#worker?.stop(drainMs), this.#options.takeover.stop()]);
    this.#options.nextHops.close();
  }

  /** Call after stop(). Waits up to `answerMs` for final replies, then closes all connections. */
  async end(answerMs: number): Promise<void> {
    await this.#worker?.stop(answerMs);
    this.#options.nextHops.end();
    await this.#worker?.stop(ABORT_GRACE_MS);
    const closing = Promise.all([this.#scheduler.close(), this.#saveFigures()]);
    await settledWithin(this.#options.clock, closing, ABORT_GRACE_MS);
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
      // A crash would stop every node in turn. The message fails after a few such attempts.
      const level = error instanceof AssertionError ? 'error' : 'warn';
      log[level](INTERRUPTED_TEXT, { id: job.id, reason: reasonOf(error) });
    } finally {
      signal.removeEventListener('abort', abort);
      if (result !== 'waiting') onResult(result, clock.monotonic() - started, job.tries + 1);
    }
    return LEFT;
  }

  async #saveFigures(): Promise<void> {
    const { lastDeliveries, figures } = this.#options.queue;
    await Promise.all([lastDeliveries.save(), figures.save()]);
  }

  /** Counts a late bounce or a complaint for its login and its destination. Never rejects. */
  async noteReport(event: MailEventData): Promise<void> {
    const { type, queueId, user, from, to, feedbackType, cause } = event;
    if (feedbackType === 'not-spam' || feedbackType === 'auth-failure') return;
    const { queue, routing, clock } = this.#options;
    const message = { user, receivedAt: timeOfQueueId(queueId), isOwn: true };
    if (type === 'complained') queue.figures.logins.noteEach(message, type, [to]);
    else queue.figures.logins.note(message, cause === 'client address' ? 'blocked' : 'bounced', 1);
    const destination = await this.#scheduler.nameOf(routing.destinationOf(to, from));
    queue.figures.note(type === 'complained' ? 'complaints' : 'failed', destination, clock.now());
    // A stopped worker has no timer for this.
    if (this.#timers.length === 0) await queue.figures.save();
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
