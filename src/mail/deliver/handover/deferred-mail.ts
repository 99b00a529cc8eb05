// Watches the mail for which this node got a temporary refusal, because evidence may arrive later.
// A message that should go to a peer is made due early, which does not advance its retry schedule.

import { BoundedMap } from '../../../base/collections/bounded-map.js';
import type { Clock } from '../../../platform/time/clock.js';
import type { DeliveringNode } from '../../queue/destination-status.js';
import type { Destination } from '../routing/routing.js';
import { GREYLISTING_MS, type NextStep } from './next-step.js';
import type { NodeFailure } from './node-health.js';
import { COMPARABLE_MS } from './track-record.js';

interface DeferredMessage {
  readonly failure: NodeFailure;
  readonly decide: (peers: readonly DeliveringNode[]) => NextStep;
  /** The rule that sends it to a peer. */
  rule?: NextStep['rule'];
  /** A job cannot be made due before its deferral is recorded, so that is tried until this time. */
  hurryUntil?: number;
}

export interface DeferredMailOptions {
  readonly clock: Clock;
  /** The other nodes that deliver mail, or the other addresses of a pool. Never rejects. */
  readonly peers: (to: Destination) => Promise<readonly DeliveringNode[]>;
  /** Makes jobs due, and tells which of them were waiting for a retry. */
  readonly hurry: (ids: readonly string[]) => Promise<readonly boolean[]>;
}

/** By job. */
export class DeferredMail extends BoundedMap<DeferredMessage> {
  #isChecking = false;

  /** Call once per second. */
  async check({ clock, peers, hurry }: DeferredMailOptions): Promise<void> {
    if (this.#isChecking) return;
    this.#isChecking = true;
    const now = clock.monotonic();
    for (const [id, message] of [...this].reverse()) {
      const { to, at, route, destination } = message.failure;
      const mayLeave =
        now - at < COMPARABLE_MS || [route.state, destination.state].includes('sick');
      if (now - at > GREYLISTING_MS) this.delete(id);
      else if (mayLeave && message.rule === undefined) {
        const others = await peers(to);
        const next = this.get(id) === message ? message.decide(others) : null;
        if (next?.step !== 'try a peer') continue;
        message.rule = next.rule;
        message.hurryUntil = now + COMPARABLE_MS;
      }
    }
    const leaving = [...this].filter(([, { hurryUntil = 0 }]) => hurryUntil > now);
    const areDue =
      leaving.length === 0 ? [] : await hurry(leaving.map(([id]) => id)).catch(() => []);
    for (const [at, [, message]] of leaving.entries()) if (areDue[at]) message.hurryUntil = 0;
    this.#isChecking = false;
  }
}
