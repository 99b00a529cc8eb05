// Backpressure near a memory limit. Eviction follows the write that needs it, so a node bounds the
// writes that are not yet applied and makes further ones wait. Writes also wait while they outrun a
// snapshot, which has to keep the old value of every key that they change.

import type { Gate, GatedCommand } from '../gates.js';
import type { Server } from '../server.js';

/** Writes wait once the data exceeds its limit by both this share and SLACK_BYTES_MIN. */
const SLACK_SHARE = 1 / 64;
const SLACK_BYTES_MIN = 2 ** 20;
/** Estimated worst-case bytes of data created per byte of command. */
const GROWTH_MAX = 8;
/** A snapshot's backlog may be this large, or a share of the limit if that is more. */
const BACKLOG_BYTES_MIN = 16 * 2 ** 20;
const COPIED_SHARE = 1 / 16;
/** A snapshot's backlog may still grow at this rate, so that writes slow down but never stop. */
const TRICKLE_BYTES_PER_MS = 2048;
const UNGATED_BYTES = 64 * 2 ** 20;

export class WriteBackpressure implements Gate {
  readonly name = 'memory';
  /** The gate opens after write_timeout, so that writes fail rather than hang without a leader. */
  until = 0;
  readonly #server: Server;
  /** Maximum size of this node's unapplied writes. */
  #waitingBytesMax = Number.POSITIVE_INFINITY;
  #hasHeldWrite = false;
  /** The lowest excess seen since the limit was set. */
  #lowestExcess = Number.POSITIVE_INFINITY;
  /** When the running snapshot first exceeded its backlog, in monotonic ms. */
  #backloggedAt: number | null = null;

  constructor(server: Server) {
    this.#server = server;
  }

  holds(_command: GatedCommand, mayWrite: boolean): boolean {
    if (!mayWrite || this.#server.group.waitingBytes <= this.#waitingBytesMax) return false;
    this.#hasHeldWrite = true;
    return true;
  }

  /** Call when the limit changes. Existing excess causes no backpressure unless it grows. */
  restart(): void {
    this.#lowestExcess = Number.POSITIVE_INFINITY;
  }

  /** `excess` is the data size above `limit`. `evicts` is true if any key can be evicted. */
  update(excess: number, limit: number, evicts: boolean): void {
    const { gates, group, clock, settings } = this.#server;
    const isBacklogged = this.#isBacklogged(limit);
    const isClosed = gates.find(this.name) !== undefined;
    const allowed = isBacklogged ? -1 : this.#allowedWaitingBytes(excess, limit, evicts);
    // Far from the hard limit, commands do not pay for the gate.
    if (settings.values.maxmemory === 0 && allowed - group.waitingBytes > UNGATED_BYTES) {
      if (isClosed) gates.open(this.name);
      return;
    }
    this.#waitingBytesMax = group.refusal() === null ? allowed : Number.POSITIVE_INFINITY;
    if (isClosed && this.#hasHeldWrite && group.waitingBytes > this.#waitingBytesMax) return;
    this.until = clock.monotonic() + settings.values.writeTimeout;
    if (isClosed && !this.#hasHeldWrite) return;
    this.#hasHeldWrite = false;
    if (isClosed) gates.recheck(this.name);
    else gates.close(this);
  }

  #isBacklogged(limit: number): boolean {
    const { group, clock } = this.#server;
    const backlog = group.services.snapshots.backlog;
    if (backlog === null) {
      this.#backloggedAt = null;
      return false;
    }
    const excess = Math.max(
      backlog.copiedBytes - Math.max(BACKLOG_BYTES_MIN, COPIED_SHARE * limit),
      backlog.logBytes - backlog.logGrowthMax,
    );
    if (excess <= 0) return false;
    this.#backloggedAt ??= clock.monotonic();
    return excess > TRICKLE_BYTES_PER_MS * (clock.monotonic() - this.#backloggedAt);
  }

  #allowedWaitingBytes(excess: number, limit: number, evicts: boolean): number {
    const slack = Math.max(SLACK_BYTES_MIN, limit * SLACK_SHARE);
    this.#lowestExcess = Math.max(0, Math.min(this.#lowestExcess, excess));
    // Evicting does not keep up: one write at a time.
    if (evicts && excess > this.#lowestExcess + slack) return 0;
    return slack + Math.max(0, -excess / GROWTH_MAX);
  }
}
