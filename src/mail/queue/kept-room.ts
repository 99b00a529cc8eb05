// The room of kept mail within queue.max_size. A spare copy gives way to new mail. A needed copy,
// which a resend may deliver and whose sender has not been told, does not: it counts as queued
// mail, so a full queue refuses new mail sooner. Needed copies are dropped only if they alone take
// about half of the limit, and then those of the login that holds the most.

import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/time/clock.js';
import type { KeptMail, KeptSize } from './kept-mail.js';

/** Spare copies may always use this share of the limit. */
const SPARE_SHARE = 0.05;
const KEPT_SHARE_MAX = 0.5;
const KEPT_BYTES_WITHOUT_LIMIT = 256 * 2 ** 20;
/** A trim reads every record, so it frees a tenth more than it must. */
const TRIMMED_SHARE = 0.9;
/** Copies stop being needed unnoticed, as when their bounces are relayed. */
const COUNT_VALID_MS = 60_000;
const NEGLIGIBLE_BYTES = 2 ** 20;

export interface QueuePressure {
  /** queue.max_size; infinite without a limit. */
  readonly limit: number;
  /** Without kept mail. */
  readonly queuedBytes: number;
  readonly isStoreFull: boolean;
}

export class KeptRoom {
  readonly #kept: KeptMail;
  readonly #clock: Clock;
  readonly #log: Logger;
  #bytes = 0;
  #neededBytes = 0;
  #countedAt = 0;

  constructor(kept: KeptMail, clock: Clock, log: Logger) {
    this.#kept = kept;
    this.#clock = clock;
    this.#log = log;
  }

  /** The needed copies that the last trim has left. It is 0 while all kept mail has room. */
  get neededBytes(): number {
    return Math.min(this.#neededBytes, this.#bytes);
  }

  async measure(): Promise<void> {
    this.#bytes = await this.#kept.bytes();
  }

  async trim(pressure: QueuePressure): Promise<void> {
    const isCounted = this.#clock.monotonic() - this.#countedAt < COUNT_VALID_MS;
    const knownBytes = isCounted ? this.neededBytes : 0;
    if (this.#bytes <= roomBeside(knownBytes, pressure)) {
      this.#neededBytes = knownBytes;
      return;
    }
    const copies = await this.#kept.sizes();
    const spare = copies.filter(({ use }) => use !== 'needed').sort(byLeastUse);
    const needed = copies.filter(({ use }) => use === 'needed');
    const neededBytes = needed.reduce((sum, { bytes }) => sum + bytes, 0);
    await this.#drop(spare, TRIMMED_SHARE * roomBeside(neededBytes, pressure), false);
    // Copies that have arrived since the count may be spare, so they must not displace needed ones.
    const maxBytes = TRIMMED_SHARE * maxBytesOf(pressure);
    await this.#drop(excessOf(needed, neededBytes - maxBytes), maxBytes, true);
    await this.measure();
    this.#neededBytes = Math.min(neededBytes, maxBytes);
    this.#countedAt = this.#clock.monotonic();
  }

  async #drop(copies: readonly KeptSize[], maxBytes: number, mayLose: boolean): Promise<void> {
    const candidates = copies.map(({ id }) => id);
    for await (const ids of this.#kept.drop(candidates, { maxBytes, mayLose }))
      this.#log.warn('Dropped kept messages to make room', { ids });
  }
}

function maxBytesOf({ limit }: QueuePressure): number {
  return Number.isFinite(limit) ? KEPT_SHARE_MAX * limit : KEPT_BYTES_WITHOUT_LIMIT;
}

/** The room of all kept mail, of which `neededBytes` cannot give way. */
function roomBeside(neededBytes: number, pressure: QueuePressure): number {
  const { limit, queuedBytes, isStoreFull } = pressure;
  const room = isStoreFull
    ? neededBytes + NEGLIGIBLE_BYTES
    : Math.max(limit - queuedBytes, neededBytes + SPARE_SHARE * limit);
  return Math.min(room, maxBytesOf(pressure));
}

function byLeastUse(a: KeptSize, b: KeptSize): number {
  return Number(a.use === 'relayed') - Number(b.use === 'relayed') || a.expiresAt - b.expiresAt;
}

/** The needed copies to drop in order to free `bytes`. */
function excessOf(copies: readonly KeptSize[], bytes: number): KeptSize[] {
  const excess: KeptSize[] = [];
  let freed = 0;
  for (const copy of largestLoginFirst(copies)) {
    if (freed >= bytes) break;
    excess.push(copy);
    freed += copy.bytes;
  }
  return excess;
}

/** At each point of this order, the next copy is the oldest of the login that holds the most. */
function largestLoginFirst(copies: readonly KeptSize[]): KeptSize[] {
  const heldByScope = new Map<string, number>();
  return [...copies]
    .sort((a, b) => b.expiresAt - a.expiresAt)
    .map((copy) => {
      const held = (heldByScope.get(copy.scope) ?? 0) + copy.bytes;
      heldByScope.set(copy.scope, held);
      return { copy, held };
    })
    .sort((a, b) => b.held - a.held)
    .map(({ copy }) => copy);
}
