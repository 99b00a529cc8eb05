// The delivery slots that this node holds. A slot is a lease in the store for one connection to a
// destination. An idle connection keeps its slot, because the receiver still counts it. It is
// closed after a few seconds, or earlier if another node is waiting for a slot.

import { assert } from '../../../base/assert.js';
import type { Entropy } from '../../../platform/crypto/entropy.js';
import type { Clock, Timer } from '../../../platform/time/clock.js';
import { Channel } from '../smtp/channel.js';
import { SLOT_LEASE_MS, type SlotName, type SlotStore } from './slot-store.js';

const IDLE_TIMEOUT_MS = 5_000;
const IDLE_CHECK_MS = 100;
/** The time between two polls while no node is waiting for a slot. */
const QUIET_POLL_MS = 500;
/** A slot is given up to another node only after this idle time, since more mail may follow. */
const MIN_IDLE_MS = 500;

export interface DeliverySlot extends SlotName {
  readonly channel: Channel;
  /** Until this monotonic time, deliveries on the open connection need not ask the store. */
  steadyUntil: number;
}

export interface SlotPoolOptions {
  readonly store: SlotStore;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly leaseMs: number;
  readonly maxIdle: number;
  readonly onError: (error: unknown) => void;
}

export class SlotPool {
  readonly #options: SlotPoolOptions;
  readonly #slotIdPrefix: string;
  readonly #heldSlots = new Set<DeliverySlot>();
  /** Idle slots and the time when each became idle, oldest first. */
  readonly #idleSince = new Map<DeliverySlot, number>();
  readonly #pendingReleases = new Set<Promise<unknown>>();
  /** Deliveries that are waiting for a slot, with their destination, oldest first. */
  readonly #waiters = new Map<() => void, string>();
  #timers: readonly Timer[] = [];
  #pendingRenewal: Promise<void> | null = null;
  #isPolling = false;
  #nextPollAt = 0;
  #isClosed = false;
  #slotCounter = 0;

  constructor(options: SlotPoolOptions) {
    this.#options = options;
    this.#slotIdPrefix = options.entropy.bytes(9).toString('base64url');
  }

  /** A slot that the store has yet to grant. */
  create(destination: string): DeliverySlot {
    this.#slotCounter += 1;
    const id = `${this.#slotIdPrefix}.${this.#slotCounter}`;
    return { destination, id, channel: new Channel(), steadyUntil: 0 };
  }

  /** Renews the slot's lease from now on. */
  hold(slot: DeliverySlot): void {
    const { clock, leaseMs } = this.#options;
    this.#heldSlots.add(slot);
    if (this.#timers.length > 0) return;
    this.#timers = [
      clock.every(leaseMs / 3, () => this.#renewLeases()),
      clock.every(IDLE_CHECK_MS, () => void this.#closeIdle()),
    ];
  }

  /** The most recently used idle slot that `fits`, so that surplus connections time out. */
  takeIdle(destination: string, fits: (channel: Channel) => boolean): DeliverySlot | undefined {
    let found: DeliverySlot | undefined;
    for (const slot of this.#idleSince.keys()) {
      if (slot.destination === destination && fits(slot.channel)) found = slot;
    }
    if (found !== undefined) this.#idleSince.delete(found);
    return found;
  }

  holds(destination: string): boolean {
    return [...this.#heldSlots].some((slot) => slot.destination === destination);
  }

  hasIdle(destination: string): boolean {
    return [...this.#idleSince.keys()].some((slot) => slot.destination === destination);
  }

  keepIdle(slot: DeliverySlot): void {
    if (slot.channel.isAborted) {
      this.release(slot);
      return;
    }
    assert(!this.#idleSince.has(slot), 'a slot serves one delivery at a time');
    const { clock, maxIdle } = this.#options;
    this.#idleSince.set(slot, clock.monotonic());
    const [oldest = slot] = this.#idleSince.keys();
    if (this.#isClosed || this.#idleSince.size > maxIdle) this.release(oldest);
    const [wake] = [...this.#waiters].find(([, name]) => name === slot.destination) ?? [];
    wake?.();
  }

  /** Resolves when a slot of the destination becomes idle, or after `ms`. */
  untilIdle(destination: string, ms: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        timer.cancel();
        this.#waiters.delete(wake);
        resolve();
      };
      const timer = this.#options.clock.after(ms, wake);
      this.#waiters.set(wake, destination);
    });
  }

  /** Closes the connection, then frees the slot in the store. */
  release(slot: DeliverySlot): void {
    const { store, onError } = this.#options;
    const releasing = this.retire(slot)
      .then(() => store.renew([slot], 0))
      .catch(onError)
      .finally(() => this.#pendingReleases.delete(releasing));
    this.#pendingReleases.add(releasing);
  }

  /** Closes the connection and stops renewing the slot, which the caller then frees. */
  async retire(slot: DeliverySlot): Promise<void> {
    this.#idleSince.delete(slot);
    await slot.channel.disconnect();
    this.#heldSlots.delete(slot);
    if (this.#heldSlots.size === 0) {
      for (const timer of this.#timers) timer.cancel();
      this.#timers = [];
    }
    // A renewal that arrived after the release would bring the slot back.
    await this.#pendingRenewal;
  }

  /** Keeps no idle connections from now on. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const slot of this.#idleSince.keys()) this.release(slot);
    await Promise.all(this.#pendingReleases);
  }

  #renewLeases(): void {
    if (this.#pendingRenewal !== null) return;
    const { store, clock, leaseMs, onError } = this.#options;
    const slots = [...this.#heldSlots];
    // By then, other nodes may be about to take the slots.
    const timer = clock.after(SLOT_LEASE_MS, () => this.#abort(slots));
    this.#pendingRenewal = store
      .renew(slots, leaseMs)
      .then((lost) => this.#abort(slots.filter(({ id }) => lost.includes(id))), onError)
      .finally(() => {
        timer.cancel();
        this.#pendingRenewal = null;
      });
  }

  #abort(lost: readonly DeliverySlot[]): void {
    for (const slot of lost) {
      slot.channel.abort();
      if (this.#idleSince.has(slot)) this.release(slot);
    }
  }

  #slotsIdleFor(ms: number): DeliverySlot[] {
    const latest = this.#options.clock.monotonic() - ms;
    return [...this.#idleSince].filter(([, since]) => since <= latest).map(([slot]) => slot);
  }

  async #closeIdle(): Promise<void> {
    for (const slot of this.#slotsIdleFor(IDLE_TIMEOUT_MS)) this.release(slot);
    const now = this.#options.clock.monotonic();
    if (this.#isPolling || now < this.#nextPollAt || this.#slotsIdleFor(MIN_IDLE_MS).length === 0)
      return;
    this.#isPolling = true;
    try {
      const wanted = new Set(await this.#options.store.wanted());
      if (wanted.size === 0) this.#nextPollAt = now + QUIET_POLL_MS;
      for (const slot of this.#slotsIdleFor(MIN_IDLE_MS)) {
        // One slot per poll: giving up all of them would make this node the next to wait.
        if (wanted.delete(slot.destination)) this.release(slot);
      }
    } catch (error) {
      this.#options.onError(error);
    } finally {
      this.#isPolling = false;
    }
  }
}
