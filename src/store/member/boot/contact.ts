// A new node without configured peers waits for a handshake from a node that lists it as a member,
// and adopts that member list. After the grace period it forms a single-node cluster.

import type { Clock, Timer } from '../../../platform/time/clock.js';
import type { Hello } from '../../peer/handshake.js';
import type { MemberAddress } from '../../peer/links.js';
import { parseMembers } from '../../supervision/membership/member-addresses.js';

export interface Invitation {
  readonly members: readonly MemberAddress[];
  /** Empty if the members do not form a cluster yet. */
  readonly clusterId: string;
}

export class Contact {
  /** `none`: the grace period expired. `stopped`: stopWaiting() was called. */
  readonly result: Promise<Invitation | 'none' | 'stopped'>;
  readonly #nodeId: string;
  readonly #graceTimer: Timer | null;
  #resolveResult: (result: Invitation | 'none' | 'stopped') => void = () => {};

  /** The node waits indefinitely if `graceMs` is null. */
  constructor(nodeId: string, graceMs: number | null, clock: Clock) {
    this.#nodeId = nodeId;
    this.result = new Promise((resolve) => {
      this.#resolveResult = resolve;
    });
    this.#graceTimer = graceMs === null ? null : clock.after(graceMs, () => this.giveUp());
  }

  /** Ends the grace period early, so that the node forms a single-node cluster. */
  giveUp(): void {
    this.#graceTimer?.cancel();
    this.#resolveResult('none');
  }

  stopWaiting(): void {
    this.#graceTimer?.cancel();
    this.#resolveResult('stopped');
  }

  /** Accepts the first hello that lists this node as a member. */
  offer(hello: Hello): void {
    const members = parseMembers(hello.members);
    if (members === null || !members.some(({ id }) => id === this.#nodeId)) return;
    this.#graceTimer?.cancel();
    this.#resolveResult({ members, clusterId: hello.clusterId });
  }
}
