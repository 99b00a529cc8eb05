// The keys of a queue in the store. <q> is `<prefix>{<name>}:`; the hash tag puts all keys of a
// queue into one slot of a Redis Cluster.
//
//   <q>state     hash id -> where the job is and what happened to it (lua/state.lua)
//   <q>ready     zset, all scores 0: `<group> <position> <id>`, so each group is a range in order
//   <q>turns     zset group -> position; the groups with ready jobs, the next one first
//   <q>held      zset group -> time at which its limits are looked at again; '' is the whole queue
//   <q>delayed   zset id -> time at which it is ready; HELD_UNTIL in lua.ts if somebody holds it
//   <q>tokens    zset id -> token of its lease; negative if the lease was extended
//   <q>leased    zset of ends of leases: ` <token>` -> that of all jobs with the token,
//                id -> that of a job whose lease was extended
//   <q>dead      zset id -> time at which it was given up
//   <q>active    hash group -> number of leased jobs
//   <q>rates     zset scope -> time at which its rate is unused again
//   <q>settings  hash: limits; `paused`, 1 or 0; `listened`, until when somebody listens to events;
//                `schedule:<name>` and `slot:<name>`, a schedule and its last time (slots.ts)
//   <q>counts    hash: what has happened since the queue exists; and `refused:<minute % 10>` ->
//                `<minute> <jobs refused in it>`
//   <q>seq       counter for positions and lease tokens
//   <q>wake      zset with one element while a waiting worker should look for jobs
//   <q>links     hash of jobs that others wait for (lua/following.lua)
//   <q>events    stream, the last events, if somebody listens or waits
//   <q>result:<id>  string, the progress of a job whose result is kept, then its result
//   <q>job:<id>  string, payload and headers as JSON, if larger than INLINE_BYTES_MAX in lua.ts;
//                <q>job:<id>:<n> is part n of the job
//   <q>key:<k>   string, the id of the job with the idempotency key k
//   <q>workers   hash, who works on the queue (presence.ts)
//   <q>step:<c>  string, the last step of caller c and its reply
//
// `<prefix>queues` is a set with the names of all queues, `<prefix>schedules` one with those whose
// schedules the nodes of Helios run.

/**
 * The types of the keys that every script has, in the order of KEYS. All further ones are strings.
 */
const TYPES = {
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

/** Keys that steps name themselves, since most do without: each one that is sent costs time. */
const MORE_TYPES = { links: 'hash', events: 'stream' } as const;

export type KeyName = keyof typeof TYPES | keyof typeof MORE_TYPES;

export const KEY_NAMES = Object.keys(TYPES) as readonly (keyof typeof TYPES)[];

/** What tells the keys that a job has besides its state. */
export interface KeysOfJob {
  readonly id: string;
  /** Their number; 0 by default. */
  readonly parts?: number;
  /** Whether payload and headers are in the state; false by default. */
  readonly isInline?: boolean;
}

export class QueueKeys {
  readonly #start: string;
  /** The first keys of every script. */
  readonly all: readonly string[];

  constructor(prefix: string, queue: string) {
    this.#start = `${prefix}{${queue}}:`;
    this.all = KEY_NAMES.map((name) => this.#start + name);
  }

  /** The keys of a script with their types. */
  typesOf(keys: readonly string[]): (readonly [key: string, type: string])[] {
    const more = Object.entries(MORE_TYPES).map(
      ([name, type]) => [this.#start + name, type] as const,
    );
    const own = keys.map((key, at) => [key, Object.values(TYPES)[at] ?? 'string'] as const);
    return [...own, ...more];
  }

  named(name: KeyName): string {
    return this.#start + name;
  }

  get workers(): string {
    return `${this.#start}workers`;
  }

  job(id: string): string {
    return `${this.#start}job:${id}`;
  }

  part(id: string, part: number): string {
    return `${this.#start}job:${id}:${part}`;
  }

  /** That of the job's data if they are not in its state, then those of its parts. */
  of({ id, parts = 0, isInline = false }: KeysOfJob): string[] {
    const own = isInline ? [] : [this.job(id)];
    for (let part = 0; part < parts; part += 1) own.push(this.part(id, part));
    return own;
  }

  result(id: string): string {
    return `${this.#start}result:${id}`;
  }

  idempotency(key: string): string {
    return `${this.#start}key:${key}`;
  }

  step(caller: string): string {
    return `${this.#start}step:${caller}`;
  }
}
