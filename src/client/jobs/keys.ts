// The keys of a queue in the store. <q> is `<prefix>{<name>}:`; the hash tag puts all keys of a
// queue into one slot of a Redis Cluster.
//
//   <q>state     hash id -> the job's state record (lua/state.lua)
//   <q>ready     zset, all scores 0: `<group> <position> <id>`, so each group is a range in order
//   <q>turns     zset group -> position; the groups with ready jobs, the next one first
//   <q>cursors:<group>  hash, whose turn it is among the lanes of a group (lua/lanes.lua)
//   <q>lanes     zset, the groups in which each lane has ready jobs (lua/lane-turns.lua)
//   <q>held      zset group -> time at which its limits are rechecked; '' is the whole queue
//   <q>delayed   zset id -> time at which it is ready, plus HELD_UNTIL in lua.ts for a held job
//   <q>tokens    zset id -> token of its lease; negative if the lease was extended
//   <q>leased    zset of lease expiries: ` <token>` -> expiry of all jobs with the token,
//                id -> expiry of a job whose lease was extended
//   <q>grace     string, when expired leases were first seen (lua/due.lua); only in the mail queue
//   <q>suspects  zset id -> due time of a job that waits to run alone (lua/suspects.lua)
//   <q>dead      zset id -> time at which it was dead-lettered
//   <q>active    hash group -> number of leased jobs
//   <q>rates     zset scope -> time at which its token bucket is full again
//   <q>settings  hash: limits; `paused`, 1 or 0; `listened`, expiry of the event subscription;
//                `suspects`, set while a job may have to run alone (lua/lease.lua);
//                `schedule:<name>` and `slot:<name>`, a schedule and its position (slots.ts);
//                `slot: <name>`, its last run if that is earlier (lua/passing.lua)
//   <q>counts    hash: lifetime totals; and `refused:<minute % 10>` ->
//                `<minute> <jobs refused in it>`
//   <q>seq       counter for positions and lease tokens
//   <q>wake      zset with one element while a waiting worker should look for jobs
//   <q>links     hash of jobs that others wait for (lua/links.lua)
//   <q>events    stream of recent events, while there are subscribers or awaited jobs
//   <q>history   stream of journal entries (journal.ts); only the mail queue has one
//   <q>result:<id>  string, the progress of a job whose result is kept, then its result
//   <q>job:<id>  string, payload and headers as JSON, if larger than INLINE_BYTES_MAX in lua.ts;
//                <q>job:<id>:<n> is part n of the job
//   <q>key:<k>   string, the id of the job with the idempotency key k
//   <q>workers   hash of active workers (presence.ts)
//   <q>step:<c>  string, the last step of caller c and its reply
//
// The set `<prefix>queues` lists all queues, and `<prefix>schedules` lists the queues that have
// server-side schedules.

import type { KeyDeclaration } from '../../base/protocol/key-declarations.js';

/** The Redis types of the keys passed to every script, in KEYS order. Later keys are strings. */
const KEY_TYPES = {
  seq: 'string',
  state: 'hash',
  ready: 'zset',
  turns: 'zset',
  held: 'zset',
  delayed: 'zset',
  tokens: 'zset',
  leased: 'zset',
  dead: 'zset',
  active: 'hash',
  rates: 'zset',
  settings: 'hash',
  counts: 'hash',
  wake: 'zset',
} as const;

/** Rarely used keys. Scripts derive their names, because every key in KEYS costs CPU time. */
const RARE_KEY_TYPES = { links: 'hash', events: 'stream', lanes: 'zset' } as const;

export type KeyName = keyof typeof KEY_TYPES | keyof typeof RARE_KEY_TYPES;

export const KEY_NAMES = Object.keys(KEY_TYPES) as readonly (keyof typeof KEY_TYPES)[];

/** The fields that determine which keys belong to a job. */
export interface KeysOfJob {
  readonly id: string;
  /** Number of parts. Default: 0 */
  readonly parts?: number;
  /** True if payload and headers are stored in the job's state record. Default: false */
  readonly isInline?: boolean;
}

export class QueueKeys {
  readonly #keyPrefix: string;
  /** The first keys of every script. */
  readonly all: readonly string[];
  readonly declarations: readonly KeyDeclaration[];

  constructor(prefix: string, queue: string) {
    this.#keyPrefix = `${prefix}{${queue}}:`;
    this.declarations = [['queue', this.#keyPrefix]];
    this.all = KEY_NAMES.map((name) => this.#keyPrefix + name);
  }

  /** The keys of a script with their types. */
  typesOf(keys: readonly string[]): (readonly [key: string, type: string])[] {
    const more = Object.entries(RARE_KEY_TYPES).map(
      ([name, type]) => [this.#keyPrefix + name, type] as const,
    );
    const own = keys.map((key, at) => [key, Object.values(KEY_TYPES)[at] ?? 'string'] as const);
    return [...own, ...more];
  }

  named(name: KeyName): string {
    return this.#keyPrefix + name;
  }

  get workers(): string {
    return `${this.#keyPrefix}workers`;
  }

  job(id: string): string {
    return `${this.#keyPrefix}job:${id}`;
  }

  part(id: string, part: number): string {
    return `${this.#keyPrefix}job:${id}:${part}`;
  }

  /** Returns the job's data key, unless the data is inline, followed by its part keys. */
  of({ id, parts = 0, isInline = false }: KeysOfJob): string[] {
    const own = isInline ? [] : [this.job(id)];
    for (let part = 0; part < parts; part += 1) own.push(this.part(id, part));
    return own;
  }

  result(id: string): string {
    return `${this.#keyPrefix}result:${id}`;
  }

  idempotency(key: string): string {
    return `${this.#keyPrefix}key:${key}`;
  }

  step(caller: string): string {
    return `${this.#keyPrefix}step:${caller}`;
  }
}
