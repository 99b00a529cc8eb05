// Popped elements that the log has yet to confirm or return: those of list pops under
// `reliable_pops`, and those that a node hands in because it never sent their reply. They are
// replicated state, and count as memory. settlement.ts confirms or returns them.

import {
  BASE_LEVEL,
  RELIABLE_POPS_LEVEL,
  UNSENT_POPS_LEVEL,
} from '../../../base/feature-levels.js';
import type { MoveTarget, PopPlace } from '../../commands/spec.js';
import type { Database } from '../../keyspace/database.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import type { OriginIdentity } from '../origins.js';
import type { StatePart } from '../parts.js';
import { type PoppedKey, type PoppedKeyEvents, PoppedKeys } from './popped-keys.js';

/** Estimated memory of a pop and of an element, besides the text of key and elements. */
const POP_BYTES = 200;
const ELEMENT_BYTES = 24;
/** A dump splits longer texts, because JSON escaping could exceed the maximum string length. */
const PIECE_BYTES = 2 ** 20;

/** What a command has taken out of a key. */
export interface PoppedElements {
  readonly place: PopPlace;
  /** In the order in which they were popped. For a sorted set, each member follows its score. */
  readonly elements: readonly string[];
  readonly movedTo?: MoveTarget | undefined;
}

export interface KeptPop extends PoppedElements {
  readonly origin: PoppingOrigin;
  readonly seq: number;
  readonly source: PoppedKey;
}

export interface PoppingOrigin extends OriginIdentity {
  /** By sequence number, in ascending order. Never empty. */
  readonly pops: Map<number, KeptPop>;
}

type PopHeader = [
  node: string,
  incarnation: number,
  seq: number,
  db: number,
  place: PopPlace,
  expireAt: number,
  count: number,
  movedToEnd?: MoveTarget['end'],
];

export function countElements({ place, elements }: PoppedElements): number {
  return place === 'zset' ? elements.length / 2 : elements.length;
}

export class KeptPops implements StatePart {
  readonly name = 'kept-pops';
  readonly since = RELIABLE_POPS_LEVEL;
  /** The number of kept elements. */
  size = 0;
  /** Elements that this process has seen return to their key, or fail to. Not replicated. */
  readonly stats = { returned: 0, dropped: 0 };
  readonly #keyspace: Keyspace;
  readonly #keys: PoppedKeys;
  readonly #popsByKey = new Map<PoppedKey, Set<KeptPop>>();
  /** At most a few per member, so a search is linear. */
  #origins: readonly PoppingOrigin[] = [];

  constructor(events: PoppedKeyEvents) {
    this.#keyspace = events.keyspace;
    this.#keys = new PoppedKeys(events, (source) => {
      for (const pop of this.#popsByKey.get(source)!) this.remove(pop);
    });
    this.setLevel(BASE_LEVEL);
  }

  setLevel(level: number): void {
    this.#keys.followsSets = level >= UNSENT_POPS_LEVEL;
  }

  get origins(): readonly PoppingOrigin[] {
    return this.#origins;
  }

  of({ node, incarnation }: OriginIdentity): PoppingOrigin | undefined {
    return this.#origins.find((each) => each.node === node && each.incarnation === incarnation);
  }

  all(): KeptPop[] {
    return this.#origins.flatMap(({ pops }) => [...pops.values()]);
  }

  has(pop: KeptPop): boolean {
    return this.#popsByKey.get(pop.source)?.has(pop) === true;
  }

  /** Call before an emptied key is deleted, while it still has its expiry. */
  keep(
    identity: OriginIdentity,
    seq: number,
    db: Database,
    key: string,
    { place, elements, movedTo }: PoppedElements,
  ): KeptPop {
    const origin = this.of(identity) ?? this.#addOrigin(identity);
    const source = this.#keys.retain(db, key);
    source.expireAt = db.expireAt(key);
    const pop = { origin, seq, source, place, elements, movedTo };
    origin.pops.set(seq, pop);
    this.#popsByKey.getOrInsertComputed(source, () => new Set()).add(pop);
    this.#count(pop, 1);
    return pop;
  }

  remove(pop: KeptPop): void {
    const { origin, source } = pop;
    origin.pops.delete(pop.seq);
    if (origin.pops.size === 0) this.#origins = this.#origins.filter((each) => each !== origin);
    const siblings = this.#popsByKey.get(source)!;
    siblings.delete(pop);
    if (siblings.size === 0) this.#popsByKey.delete(source);
    this.#keys.release(source);
    this.#count(pop, -1);
  }

  hasExpired({ source }: KeptPop): boolean {
    return this.#keys.hasExpired(source);
  }

  /**
   * For each pop: its header, key, elements, and the destination of a move. A text ends with its
   * first short piece.
   */
  dump(): readonly string[] {
    const items: string[] = [];
    for (const { origin, seq, source, place, elements, movedTo } of this.all()) {
      const { node, incarnation } = origin;
      const { database, expireAt } = source;
      const count = elements.length;
      const header: PopHeader = [node, incarnation, seq, database.index, place, expireAt, count];
      if (movedTo !== undefined) header.push(movedTo.end);
      const destination = movedTo === undefined ? [] : [movedTo.key];
      for (const text of [JSON.stringify(header), source.key, ...elements, ...destination]) {
        for (let at = 0; at <= text.length; at += PIECE_BYTES) {
          items.push(text.slice(at, at + PIECE_BYTES));
        }
      }
    }
    return items;
  }

  load(items: readonly string[] = []): void {
    for (const pop of this.all()) this.remove(pop);
    let at = 0;
    const nextText = (): string => {
      let text = items[at++]!;
      while (items[at - 1]!.length === PIECE_BYTES) text += items[at++]!;
      return text;
    };
    while (at < items.length) {
      const [node, incarnation, seq, index, place, expireAt, count, end] = JSON.parse(
        nextText(),
      ) as PopHeader;
      const key = nextText();
      const elements = Array.from({ length: count }, nextText);
      const movedTo = end === undefined ? undefined : { key: nextText(), end };
      const db = this.#keyspace.database(index);
      const pop = this.keep({ node, incarnation }, seq, db, key, { place, elements, movedTo });
      pop.source.expireAt = expireAt;
    }
  }

  #addOrigin({ node, incarnation }: OriginIdentity): PoppingOrigin {
    const origin = { node, incarnation, pops: new Map() };
    this.#origins = [...this.#origins, origin];
    return origin;
  }

  #count(pop: KeptPop, sign: 1 | -1): void {
    let bytes = POP_BYTES + pop.source.key.length;
    for (const { length } of pop.elements) bytes += ELEMENT_BYTES + length;
    this.#keyspace.total.bytes += sign * bytes;
    this.size += sign * countElements(pop);
  }
}
