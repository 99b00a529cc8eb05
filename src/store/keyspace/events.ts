// Keyspace events, with the names of Redis 7.2's keyspace notifications. Listeners get every change
// in order, while its entry is applied. They get the changes of a script or transaction when it has
// completed, and none if it is stopped (undo/savepoint.ts).

/** The events by class: the letter that selects them in `notify-keyspace-events`. */
export const EVENTS = {
  g: [
    'del',
    'expire',
    'persist',
    'rename_from',
    'rename_to',
    'move_from',
    'move_to',
    'copy_to',
    'restore',
  ],
  $: ['set', 'append', 'setrange', 'setbit', 'incrby', 'incrbyfloat', 'pfadd'],
  l: ['lpush', 'rpush', 'lpop', 'rpop', 'linsert', 'lset', 'lrem', 'ltrim', 'sortstore'],
  s: ['sadd', 'srem', 'spop', 'sinterstore', 'sunionstore', 'sdiffstore'],
  h: ['hset', 'hdel', 'hincrby', 'hincrbyfloat', 'hexpire', 'hpersist', 'hexpired'],
  z: [
    'zadd',
    'zincr',
    'zrem',
    'zremrangebyrank',
    'zremrangebyscore',
    'zremrangebylex',
    'zpopmin',
    'zpopmax',
    'zrangestore',
    'zinterstore',
    'zunionstore',
    'zdiffstore',
    'geosearchstore',
    'georadiusstore',
  ],
  t: [
    'xadd',
    'xtrim',
    'xdel',
    'xsetid',
    'xgroup-create',
    'xgroup-setid',
    'xgroup-destroy',
    'xgroup-createconsumer',
    'xgroup-delconsumer',
  ],
  x: ['expired'],
  e: ['evicted'],
  n: ['new'],
  /** Events that Redis does not notify. `arrived` and `left` come from slot migrations. */
  none: ['flushdb', 'swapdb', 'arrived', 'left'],
} as const;

export type EventName = (typeof EVENTS)[keyof typeof EVENTS][number];

const EVENTS_BY_CLASS = new Map<string, readonly EventName[]>(Object.entries(EVENTS));
/** The event classes that `A` includes. */
const ALL_CLASSES = [...EVENTS_BY_CLASS.keys()].filter(
  (letter) => letter !== 'none' && letter !== 'n',
);

/** The events that these class letters select. Other letters are ignored. */
export function eventsOfClasses(letters: string): ReadonlySet<EventName> {
  const classes = [...letters].flatMap((letter) => (letter === 'A' ? ALL_CLASSES : letter));
  return new Set(classes.flatMap((letter) => EVENTS_BY_CLASS.get(letter) ?? []));
}

/**
 * - change: the key has changed, for WATCH too
 * - notice: only listeners get it
 * - pops: a missing key was deleted, which concerns only its kept pops
 */
export type EventKind = 'change' | 'notice' | 'pops';

export interface KeyspaceListener {
  /** Gets each event at once, and must itself discard what a rollback undoes. */
  readonly seesUncommitted?: true;
  /** Called after the change, once for each event. */
  keyChanged(db: number, key: string, event: EventName): void;
  /** Any key of the database may have changed. `event` is null if no command caused that. */
  databaseChanged(db: number, event: 'flushdb' | 'swapdb' | null): void;
  /** Called once per FLUSHDB or FLUSHALL, before the events of the deleted keys. */
  flushing?(): void;
}

/** The popped elements that may return, as the keyspace sees them (machine/pops/). */
export interface KeptPopsObserver {
  keyChanged(db: number, key: string, event: EventName): void;
  /** Call when a missing key is deleted, because pops may have emptied its list. */
  dropKey(db: number, key: string): void;
  dropDatabase(db: number): void;
  swapDatabases(a: number, b: number): void;
}

/** The change feeds, as the keyspace sees them (machine/feeds/). */
export interface FeedObserver extends KeyspaceListener {
  /** The replicated time, in ms. */
  readonly now: number;
  covers(db: number, key: string): boolean;
  /** True if the key must neither expire nor be evicted now. */
  pins(db: number, key: string): boolean;
  /** Called while the slot still has the key's last value. */
  beforeRemove(db: number, key: string, slot: number): void;
}
