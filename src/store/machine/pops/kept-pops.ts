// The list elements that were popped under `reliable_pops`, and whose reply is not confirmed yet.
// They are replicated state, and count as memory. settlement.ts confirms or returns them.
//
// Kept elements still belong to their key, even if the pop has emptied the list: whatever deletes
// or overwrites the key drops them too.

import { RELIABLE_POPS_LEVEL } from '../../../base/feature-levels.js';
import type { ListEnd } from '../../commands/lists/moves.js';
import type { Database } from '../../keyspace/database.js';
import type { EventName, KeptPopsObserver } from '../../keyspace/events.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import type { OriginIdentity } from '../origins.js';
import type { StatePart } from '../parts.js';

/** Estimated memory of a pop and of an element, besides the text of key and elements. */
const POP_BYTES = 200;
const ELEMENT_BYTES = 24;
/** A dump splits longer texts, because JSON escaping could exceed the maximum string length. */
const PIECE_BYTES = 2 ** 20;

const DROPPING_EVENTS: ReadonlySet<EventName> = new Set([
  'del',
  'expired',
  'evicted',
  'left',
  'arrived',
  'set',
  'restore',
  'rename_to',
  'copy_to',
  'sortstore',
]);
/** A push may create the list again, without an expiry. */
const EXPIRY_EVENTS: ReadonlySet<EventName> = new Set(['expire', 'persist', 'lpush', 'rpush']);

interface KeptDatabase {
  /** SWAPDB changes it. */
  index: number;
  readonly lists: Map<string, KeptList>;
}

export interface KeptList {
  readonly database: KeptDatabase;
  readonly key: string;
  /** The list's expiry, which outlives an emptied list; 0 for none. */
  expireAt: number;
  readonly pops: Set<KeptPop>;
}

export interface KeptPop {
  readonly origin: PoppingOrigin;
  readonly seq: number;
  readonly list: KeptList;
  readonly end: ListEnd;
  /** In the order in which they were popped. */
  readonly elements: readonly string[];
}

export interface PoppingOrigin extends OriginIdentity {
  /** By sequence number, in ascending order. Never empty. */
  readonly pops: Map<number, KeptPop>;
}

/** What a command has popped. */
export interface PoppedElements {
  readonly db: Database;
  readonly key: string;
  readonly end: ListEnd;
  readonly elements: readonly string[];
}

type PopHeader = [
  node: string,
  incarnation: number,
  seq: number,
  db: number,
  end: ListEnd,
  expireAt: number,
  count: number,
];

export class KeptPops implements StatePart, KeptPopsObserver {
  readonly name = 'kept-pops';
  readonly since = RELIABLE_POPS_LEVEL;
  /** The number of kept elements. */
  size = 0;
  /** Elements that this process has seen return to their list, or fail to. Not replicated. */
  readonly stats = { returned: 0, dropped: 0 };
  readonly #keyspace: Keyspace;
  readonly #now: () => number;
  readonly #databases: KeptDatabase[];
  /** At most a few per member, so a search is linear. */
  #origins: readonly PoppingOrigin[] = [];

  /** `now` returns the replicated time. */
  constructor(keyspace: Keyspace, now: () => number) {
    this.#keyspace = keyspace;
    this.#now = now;
    this.#databases = keyspace.databases.map(({ index }) => ({ index, lists: new Map() }));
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
    return pop.list.pops.has(pop);
  }

  /** Call before an emptied list is deleted, while it still has its expiry. */
  keep(identity: OriginIdentity, seq: number, popped: PoppedElements): KeptPop {
    const { db, key, end, elements } = popped;
    const origin = this.of(identity) ?? this.#addOrigin(identity);
    const list = this.#listOf(db.index, key);
    list.expireAt = db.expireAt(key);
    const pop = { origin, seq, list, end, elements };
    origin.pops.set(seq, pop);
    list.pops.add(pop);
    this.#count(pop, 1);
    return pop;
  }

  remove(pop: KeptPop): void {
    const { origin, list } = pop;
    origin.pops.delete(pop.seq);
    if (origin.pops.size === 0) this.#origins = this.#origins.filter((each) => each !== origin);
    list.pops.delete(pop);
    if (list.pops.size === 0) list.database.lists.delete(list.key);
    this.#count(pop, -1);
  }

  hasExpired({ expireAt }: KeptList): boolean {
    return expireAt !== 0 && expireAt <= this.#now();
  }

  keyChanged(db: number, key: string, event: EventName): void {
    const list = this.#databases[db]!.lists.get(key);
    if (list === undefined) return;
    if (DROPPING_EVENTS.has(event) || this.hasExpired(list)) this.dropKey(db, key);
    else if (EXPIRY_EVENTS.has(event)) list.expireAt = this.#keyspace.database(db).expireAt(key);
  }

  dropKey(db: number, key: string): void {
    for (const pop of this.#databases[db]!.lists.get(key)?.pops ?? []) this.remove(pop);
  }

  dropDatabase(db: number): void {
    for (const key of this.#databases[db]!.lists.keys()) this.dropKey(db, key);
  }

  swapDatabases(a: number, b: number): void {
    const databases = this.#databases;
    [databases[a], databases[b]] = [databases[b]!, databases[a]!];
    databases[a].index = a;
    databases[b].index = b;
  }

  /** For each pop: its header, key and elements. A text ends with its first short piece. */
  dump(): readonly string[] {
    const items: string[] = [];
    for (const { origin, seq, list, end, elements } of this.all()) {
      const { node, incarnation } = origin;
      const { database, expireAt } = list;
      const count = elements.length;
      const header: PopHeader = [node, incarnation, seq, database.index, end, expireAt, count];
      for (const text of [JSON.stringify(header), list.key, ...elements]) {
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
      const [node, incarnation, seq, index, end, expireAt, count] = JSON.parse(
        nextText(),
      ) as PopHeader;
      const key = nextText();
      const elements = Array.from({ length: count }, nextText);
      const db = this.#keyspace.database(index);
      this.keep({ node, incarnation }, seq, { db, key, end, elements }).list.expireAt = expireAt;
    }
  }

  #addOrigin({ node, incarnation }: OriginIdentity): PoppingOrigin {
    const origin = { node, incarnation, pops: new Map() };
    this.#origins = [...this.#origins, origin];
    return origin;
  }

  #listOf(db: number, key: string): KeptList {
    const database = this.#databases[db]!;
    let list = database.lists.get(key);
    if (list === undefined) {
      list = { database, key, expireAt: 0, pops: new Set() };
      database.lists.set(key, list);
    }
    return list;
  }

  #count({ list, elements }: KeptPop, sign: 1 | -1): void {
    let bytes = POP_BYTES + list.key.length;
    for (const { length } of elements) bytes += ELEMENT_BYTES + length;
    this.#keyspace.total.bytes += sign * bytes;
    this.size += sign * elements.length;
    this.#keyspace.keptPops = this.size === 0 ? null : this;
  }
}
