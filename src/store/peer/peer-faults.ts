// Faults of other members that those members cannot report to `doctor` themselves, because they
// hang, have exited, or run twice.

import type { Clock } from '../../platform/time/clock.js';
import type { Dialer } from './dialer.js';
import { type HandshakeRefusal, type Hello, refusalOf } from './handshake.js';
import type { DiskFailure } from './health-codec.js';

export type PeerFault = DiskFailure | 'disk-blocked' | 'cloned';

/** A blocked member repeats its report, and a clone redials, well within this time. */
const REPEATED_FAULT_TTL_MS = 3000;
/** Replies of a process that has died can arrive this long after its successor's first hello. */
const LATE_REPLY_MS = 1000;

export class PeerFaults {
  readonly #clock: Pick<Clock, 'monotonic'>;
  readonly #faults = new Map<string, { fault: PeerFault; expiresAt: number }>();
  /** When a second process first claimed the identity of each connected process. */
  readonly #contestedAt = new WeakMap<object, number>();

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock;
  }

  of(id: string): PeerFault | null {
    const known = this.#faults.get(id);
    return known !== undefined && this.#clock.monotonic() < known.expiresAt ? known.fault : null;
  }

  noteBlocked(id: string): void {
    this.#note(id, 'disk-blocked', REPEATED_FAULT_TTL_MS);
  }

  /** The failure is reported until the member connects again. */
  noteFailure(id: string, failure: DiskFailure): void {
    this.#note(id, failure, Number.POSITIVE_INFINITY);
  }

  forget(id: string): void {
    this.#faults.delete(id);
  }

  /**
   * Refuses a second process with a member's identity while `dialer` is connected to the first.
   * Otherwise the two would keep replacing each other's connections.
   */
  checkClone(hello: Hello, dialer: Dialer | undefined): HandshakeRefusal | null {
    if (!dialer?.up || dialer.peer === null || hello.runId === undefined) return null;
    const { nodeId, uuid, key, runId } = dialer.peer;
    if (hello.uuid !== uuid || hello.key !== key || hello.runId === runId) return null;
    const contestedAt = this.#contestedAt.get(dialer.peer) ?? this.#clock.monotonic();
    this.#contestedAt.set(dialer.peer, contestedAt);
    if (dialer.heardAt > contestedAt + LATE_REPLY_MS)
      this.#note(nodeId, 'cloned', REPEATED_FAULT_TTL_MS);
    const reason = `another process with the identity of ${nodeId} is still connected`;
    return refusalOf(reason, 'again', 'identity');
  }

  #note(id: string, fault: PeerFault, ttlMs: number): void {
    this.#faults.set(id, { fault, expiresAt: this.#clock.monotonic() + ttlMs });
  }
}
