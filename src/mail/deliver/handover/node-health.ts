// Finds out where this node fails although other nodes succeed: it is blocklisted, its port 25 is
// blocked, or its resolver is broken.
//
// A failure is only a suspicion until another node reports that it has delivered the same message.
// Where that makes this node sick (standing.ts), it makes no attempts until a probe succeeds.
// All of this holds for each address of a pool separately (pool-members.ts).

import { BoundedMap } from '../../../base/collections/bounded-map.js';
import type { Logger } from '../../../observe/logger.js';
import type { Clock } from '../../../platform/time/clock.js';
import type { DeliveringNode } from '../../queue/destination-status.js';
import type { Destination } from '../routing/routing.js';
import { MEMORY_MS, type NodeStanding, RUN_LENGTH } from './standing.js';
import { allOf, type Standings } from './track-record.js';

/** The beginnings of the problems that `doctor` shows. A route fault concerns one domain. */
export const NODE_FAULT = 'cannot deliver';
export const ROUTE_FAULT = 'delivery fails for';

export interface DeliveryTarget extends Standings {
  readonly to: Destination;
}

export interface NodeFailure extends DeliveryTarget {
  /** A connection fault is probed without mail. A refusal is quick, so a message probes it. */
  readonly kind: 'connection' | 'blamed address' | 'refusal';
  readonly reason: string;
  readonly at: number;
}

interface Fault {
  readonly failure: NodeFailure;
  /** The latest mail that met the fault, and when. */
  target: DeliveryTarget;
  metAt: number;
  probeAt: number;
  backoffMs: number;
}

interface NodeHealthOptions {
  readonly clock: Clock;
  readonly log: Logger;
  /** The other nodes that deliver mail, or the other addresses of a pool. Never rejects. */
  readonly peers: (to: Destination) => Promise<readonly DeliveringNode[]>;
  /** Never rejects. */
  readonly canConnect: (to: Destination) => Promise<boolean>;
}

const PROBE_MS_MIN = 2_000;
const PROBE_MS_MAX = 30_000;
/** A connection without a session after this time is stalled. Its timeout may take minutes. */
const STALL_MS = 5_000;
/** A stall that ends in a failure counts this much longer, until another node can confirm it. */
const STALL_LINGER_MS = 10_000;
const SUSPICION_TTL_MS = 300_000;
const PROBLEMS_SHOWN = 3;

export class NodeHealth {
  /** This node's failures, by job. */
  readonly suspicions = new BoundedMap<NodeFailure>();
  readonly #options: NodeHealthOptions;
  /** One for each sick destination or route. */
  readonly #faults = new Map<NodeStanding, Fault>();
  readonly #connecting = new Set<DeliveryTarget & { readonly since: number; until: number }>();

  constructor(options: NodeHealthOptions) {
    this.#options = options;
  }

  get problems(): string[] {
    const texts = [...this.#faults].map(([standing, { failure }]) => {
      const { to, route, reason } = failure;
      const why = `${to.source ? ` from ${to.source.address}` : ''}: ${reason}`;
      if (standing === route) return `${NODE_FAULT} to MX hosts${why}`;
      return `${to.host === null ? ROUTE_FAULT : `${NODE_FAULT} to`} ${to.name}${why}`;
    });
    return texts.sort().slice(0, PROBLEMS_SHOWN);
  }

  /** Why another node should take the next message for this destination; null if it need not. */
  obstacle(target: DeliveryTarget): { readonly reason: string; readonly isWide: boolean } | null {
    const fault = this.#faultAt(target);
    if (fault === undefined) return this.#stallAt(target);
    fault.target = target;
    fault.metAt = this.#now;
    if (fault.failure.kind === 'connection' || this.#now < fault.probeAt)
      return { reason: fault.failure.reason, isWide: target.route.state === 'sick' };
    this.#scheduleProbe(fault);
    return null;
  }

  /** Returns the function to call once there is a session, or the attempt is over. */
  watchConnection(target: DeliveryTarget): (hasFailed: boolean) => void {
    const entry = { ...target, since: this.#now, until: Number.POSITIVE_INFINITY };
    this.#connecting.add(entry);
    return (hasFailed) => {
      if (hasFailed && this.#now - entry.since >= STALL_MS)
        entry.until = this.#now + STALL_LINGER_MS;
      else this.#connecting.delete(entry);
      // A session is as good as a probe.
      if (!hasFailed && this.#faultAt(target)?.failure.kind === 'connection')
        this.noteSuccess(target);
    };
  }

  noteSuccess(target: DeliveryTarget): void {
    const { to, route } = target;
    if (this.#faultAt(target))
      this.#options.log.info('This node delivers again', { destination: to.name });
    if (route.state === 'sick') this.suspicions.clear();
    for (const standing of allOf(target)) this.#cure(standing);
  }

  /** Call once per second. Reads the peers' verdicts, and starts the probes that are due. */
  async check(): Promise<void> {
    for (const [standing, fault] of this.#faults) {
      if (this.#now - fault.metAt > MEMORY_MS) this.#cure(standing);
      else if (fault.failure.kind === 'connection' && this.#now >= fault.probeAt)
        void this.#probe(fault);
    }
    for (const [id, failure] of [...this.suspicions]) {
      const peers = await this.#options.peers(failure.to);
      if (this.suspicions.get(id) !== failure) continue;
      if (this.#now - failure.at <= SUSPICION_TTL_MS) {
        if (peers.some(({ rescued }) => rescued.includes(id))) this.#noteRescue(id, failure);
        else if (peers.some(({ confirmed }) => confirmed.includes(id)))
          failure.sender.noteConfirmation(this.#now);
        else continue;
      }
      this.suspicions.delete(id);
    }
  }

  get #now(): number {
    return this.#options.clock.monotonic();
  }

  #faultAt({ route, destination }: Standings): Fault | undefined {
    return this.#faults.get(route) ?? this.#faults.get(destination);
  }

  #cure(standing: NodeStanding): void {
    standing.becomeHealthy(this.#now);
    this.#faults.delete(standing);
  }

  #stallAt({ to, route }: DeliveryTarget): ReturnType<NodeHealth['obstacle']> {
    const now = this.#now;
    const stalled = new Set<string>();
    for (const entry of this.#connecting) {
      if (now - entry.since < STALL_MS) break;
      if (now > entry.until) this.#connecting.delete(entry);
      else if (entry.route === route && !route.wasHealthySince(entry.since))
        stalled.add(entry.to.name);
    }
    const isWide = stalled.size >= RUN_LENGTH;
    return isWide || stalled.has(to.name) ? { reason: 'connections stall', isWide } : null;
  }

  #noteRescue(jobId: string, failure: NodeFailure): void {
    const { to, sender, destination, route, kind, reason, at } = failure;
    if (this.#faultAt(failure) !== undefined) return;
    sender.noteRescue(jobId, at);
    route.noteRescue(to.name, at);
    const isWide = route.state === 'sick';
    if (isWide) {
      // The route's fault explains those of its destinations since its last delivery.
      for (const [standing, { failure: other }] of this.#faults) {
        if (other.route === route && !route.wasHealthySince(other.at)) this.#cure(standing);
      }
    } else destination.noteRescue(jobId, at, kind !== 'refusal');
    if (!isWide && destination.state !== 'sick') return;
    const fault = { failure, target: failure, metAt: this.#now, probeAt: 0, backoffMs: 0 };
    if (kind !== 'connection') this.#scheduleProbe(fault);
    this.#faults.set(isWide ? route : destination, fault);
    this.#options.log.warn('Only this node fails; leaving its mail to other nodes', {
      destination: isWide ? 'all MX hosts' : to.name,
      source: to.source?.address,
      reason,
    });
  }

  async #probe(fault: Fault): Promise<void> {
    const { target } = fault;
    fault.probeAt = Number.POSITIVE_INFINITY;
    // The latest destination may be down for everybody, and the first one only for this node.
    fault.target = fault.failure;
    if (await this.#options.canConnect(target.to)) this.noteSuccess(target);
    this.#scheduleProbe(fault);
  }

  #scheduleProbe(fault: Fault): void {
    fault.backoffMs = Math.min(Math.max(2 * fault.backoffMs, PROBE_MS_MIN), PROBE_MS_MAX);
    fault.probeAt = this.#now + fault.backoffMs;
  }
}
