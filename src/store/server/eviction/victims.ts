// Chooses keys to evict by sampling, as Redis does. Each round samples 16 times maxmemory-samples
// keys, and takes the 16 with the highest scores. Rounds repeat until enough memory is freed.
//
// Every evictable key of every database is equally likely to be sampled. Other keys drop out of
// the sampling when they are first drawn (keyspace/candidate-slots.ts).

import type { KeyPredicate } from '../../../base/protocol/queue-rules.js';
import type { Rng } from '../../base/rng.js';
import { CandidateSlots } from '../../keyspace/candidate-slots.js';
import type { Database } from '../../keyspace/database.js';
import type { KeyTable } from '../../keyspace/key-table.js';
import { DATABASE_COUNT } from '../../keyspace/keyspace.js';

const KEYS_PER_ROUND = 16;
/** Slots drawn in one call of `choose`, and of `evictable`. Each takes a few milliseconds. */
const CHOICE_DRAWS_MAX = 60_000;
const SEARCH_DRAWS_MAX = 10_000;
/** Slots that a call reviews in a database without candidates. */
const REVIEWED_SLOTS = 100;
/** Maximum number of pending evictions. Applying them in one entry takes a few milliseconds. */
const PENDING_MAX = 10_000;
/** Maximum total length of the keys in one eviction command. */
const KEY_BYTES_MAX = 4 * 2 ** 20;

export interface VictimRules {
  /** maxmemory-samples. */
  readonly samples: number;
  /** Only keys with an expiry may be evicted. */
  readonly volatile: boolean;
  /** The key with the highest score is evicted first. */
  readonly score: (table: KeyTable, slot: number) => number;
}

export interface Victim {
  readonly database: Database;
  readonly key: string;
  /** Accounted bytes of the key and its value. */
  readonly bytes: number;
  readonly id: number;
}

interface Candidate {
  readonly source: Source;
  readonly slot: number;
  /** Identifies the slot across all databases. */
  readonly id: number;
  readonly score: number;
}

/** What the selector knows about one key table. */
interface TableState {
  readonly candidates: CandidateSlots;
  /** The selector's `#epoch` when the candidates were last restarted. */
  epoch: number;
  nextReviewed: number;
}

/** A database during one call. Valid until the next write. */
interface Source {
  readonly database: Database;
  readonly state: TableState;
  readonly isEvictable: SlotTest;
}

type SlotTest = (slot: number) => boolean;

export class VictimSelector {
  rules: VictimRules = { samples: 5, volatile: false, score: () => 0 };
  /** The keys that this selector may evict. A predicate is valid until the next write. */
  readonly #offeredIn: (database: Database) => KeyPredicate;
  readonly #rng: Rng;
  /** Slots whose keys were chosen and not released yet. */
  readonly #pendingIds = new Set<number>();
  #drawsLeft = 0;
  #epoch = 0;
  readonly #states = new WeakMap<KeyTable, TableState>();

  constructor(rng: Rng, offeredIn: (database: Database) => KeyPredicate) {
    this.#offeredIn = offeredIn;
    this.#rng = rng;
  }

  /** Call when keys may have become evictable, as after a change of the policy or the key rules. */
  reconsider(): void {
    this.#epoch++;
  }

  /**
   * The databases that may have an evictable key. Each call does a bounded amount of work, so it
   * takes several calls to rule out a large database.
   */
  evictable(databases: readonly Database[]): readonly Database[] {
    this.#drawsLeft = SEARCH_DRAWS_MAX;
    return databases.filter((database) => this.#mayHaveEvictable(this.#sourceOf(database)));
  }

  /**
   * Chooses keys that free `bytes`, or as much as the limits allow. A key is not chosen again until
   * it is released.
   */
  choose(databases: readonly Database[], bytes: number): readonly Victim[] {
    const victims: Victim[] = [];
    let missing = bytes;
    let characters = 0;
    const sources = databases.map((database) => this.#sourceOf(database));
    this.#drawsLeft = CHOICE_DRAWS_MAX;
    while (missing > 0 && this.#pendingIds.size < PENDING_MAX && characters < KEY_BYTES_MAX) {
      const best = this.#bestCandidates(sources);
      if (best.length === 0) break;
      for (const { source, slot, id } of best) {
        if (missing <= 0) break;
        const { database, state, isEvictable } = source;
        // A confirmed key may have become exempt. Its next draw then drops it.
        if (!isEvictable(slot)) {
          state.candidates.add(slot);
          continue;
        }
        const key = database.table.keyAt(slot)!;
        const victim = { database, key, bytes: database.table.bytesAt(slot), id };
        victims.push(victim);
        this.#pendingIds.add(id);
        missing -= victim.bytes;
        characters += key.length;
      }
    }
    for (const source of sources) this.#review(source, 1);
    return victims;
  }

  release(victims: readonly Victim[]): void {
    for (const { id } of victims) this.#pendingIds.delete(id);
  }

  #sourceOf(database: Database): Source {
    const state = this.#states.getOrInsertComputed(database.table, newTableState);
    if (state.epoch !== this.#epoch) state.candidates.restart(database.table.slotCount);
    state.epoch = this.#epoch;
    return { database, state, isEvictable: this.#evictabilityTest(database) };
  }

  /** Samples one round of candidates, highest score first. */
  #bestCandidates(sources: readonly Source[]): readonly Candidate[] {
    const best: Candidate[] = [];
    const { samples, score } = this.rules;
    let total = sources.reduce((sum, { state }) => sum + state.candidates.size, 0);
    for (let wanted = KEYS_PER_ROUND * samples; wanted > 0 && total > 0 && this.#drawsLeft > 0;) {
      let position = this.#rng.below(total);
      let at = 0;
      for (; position >= sources[at]!.state.candidates.size; at++) {
        position -= sources[at]!.state.candidates.size;
      }
      const source = sources[at]!;
      const slot = this.#draw(source, position);
      if (slot < 0) {
        total--;
      } else {
        wanted--;
        this.#insertCandidate(best, source, slot, score(source.database.table, slot));
      }
    }
    return best;
  }

  /** The slot of a candidate. Drops it and returns -1 if it holds no evictable key. */
  #draw({ database, state: { candidates }, isEvictable }: Source, position: number): number {
    this.#drawsLeft--;
    const slot = candidates.at(position);
    // A key is sampled several times, and looking up its rule costs more than the rest of a draw.
    if (
      candidates.isConfirmed(slot) ? this.#suitsPolicy(database.table, slot) : isEvictable(slot)
    ) {
      candidates.confirm(slot);
      return slot;
    }
    candidates.dropAt(position);
    return -1;
  }

  #mayHaveEvictable(source: Source): boolean {
    const { candidates } = source.state;
    while (candidates.size > 0 && this.#drawsLeft > 0) {
      const position = this.#rng.below(candidates.size);
      this.#drawsLeft--;
      if (source.isEvictable(candidates.at(position))) return true;
      candidates.dropAt(position);
    }
    if (candidates.size === 0) this.#review(source, REVIEWED_SLOTS);
    return candidates.size > 0;
  }

  /** Finds dropped keys that were exempt only for a while, such as those that a feed has pinned. */
  #review({ database: { table }, state, isEvictable }: Source, count: number): void {
    for (let left = Math.min(count, table.slotCount); left > 0; left--) {
      const slot = state.nextReviewed++ % table.slotCount;
      if (isEvictable(slot)) state.candidates.add(slot);
    }
  }

  #suitsPolicy(table: KeyTable, slot: number): boolean {
    return this.rules.volatile ? table.expireAt(slot) !== 0 : table.isUsed(slot);
  }

  /** Tells whether the key in a slot may be evicted. Valid until the next write. */
  #evictabilityTest(database: Database): SlotTest {
    const { table } = database;
    const isOffered = this.#offeredIn(database);
    return (slot) => this.#suitsPolicy(table, slot) && isOffered(table.keyAt(slot)!);
  }

  /** Inserts a key into the sorted candidates, unless it scores too low or is already chosen. */
  #insertCandidate(best: Candidate[], source: Source, slot: number, score: number): void {
    if (best.length === KEYS_PER_ROUND && score <= best[KEYS_PER_ROUND - 1]!.score) return;
    const id = slot * DATABASE_COUNT + source.database.index;
    if (this.#pendingIds.has(id) || best.some((other) => other.id === id)) return;
    let at = best.length;
    while (at > 0 && best[at - 1]!.score < score) at--;
    best.splice(at, 0, { source, slot, id, score });
    if (best.length > KEYS_PER_ROUND) best.pop();
  }
}

function newTableState(table: KeyTable): TableState {
  const candidates = new CandidateSlots();
  table.candidateSets.push(candidates);
  return { candidates, epoch: -1, nextReviewed: 0 };
}
