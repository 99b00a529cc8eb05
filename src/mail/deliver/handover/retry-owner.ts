// Leaves a retry to the node that made the previous attempt. A greylisting server accepts a message
// only if it returns from the same address.

import type { Job } from '../../../client/jobs/job.js';
import type { Clock } from '../../../platform/clock.js';
import type { DeliveringNode } from '../../queue/destination-status.js';
import { isHandedOver } from '../../queue/handover-format.js';
import type { MailPayload } from '../../queue/queue.js';
import { isReservedGroup, reservedGroup } from '../scheduling/reservation.js';
import { type Deferral, HANDOVER_MS } from '../scheduling/scheduler.js';
import { BoundedMap } from './bounded-map.js';
import { OWNERSHIP_MS } from './next-step.js';

/** The time that a busy or hung owner has to lease its retry. */
const PATIENCE_MS = 30_000;

export class RetryOwner {
  readonly #source: string;
  readonly #clock: Clock;
  readonly #peers: () => Promise<readonly DeliveringNode[]>;
  /** When this node first left each attempt to its owner. */
  readonly #leftAt = new BoundedMap<number>();

  constructor(source: string, clock: Clock, peers: () => Promise<readonly DeliveringNode[]>) {
    this.#source = source;
    this.#clock = clock;
    this.#peers = peers;
  }

  /** Null if the job does not wait for another node. */
  async waitFor(job: Job): Promise<Deferral | null> {
    const { owner } = (job.payload as MailPayload).facts;
    if (owner === undefined || owner.source === this.#source || isHandedOver(job)) return null;
    if (this.#clock.now() - owner.since >= OWNERSHIP_MS) return null;
    if (!(await this.#peers()).some(({ source }) => source === owner.source)) return null;
    const attempt = `${job.id} ${job.tries}`;
    const now = this.#clock.monotonic();
    const leftAt = this.#leftAt.get(attempt) ?? now;
    this.#leftAt.set(attempt, leftAt);
    if (now - leftAt > PATIENCE_MS && isReservedGroup(job.group)) return null;
    const group = reservedGroup(job.group, owner.source);
    return { is: 'wait', group, pauseMs: 0, reason: job.reason, avoidMs: HANDOVER_MS };
  }
}
