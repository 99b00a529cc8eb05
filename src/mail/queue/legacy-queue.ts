// Reads and edits the mail queue of version 0.1.0, which running 0.1.0 nodes may still be using.
// <q> is `<ns>{q}:`, as for the job queue.
//
//   <q>pending        zset id -> time of the next attempt
//   <q>leased         zset id -> end of the lease. The job queue has its leases in the same key
//   <q>failed         zset id -> time at which it was given up
//   <q>done           zset id -> time of delivery. A node that repeats a commit finds it there
//   <q>owners         hash id -> token of the last lease
//   <q>attempts       hash id -> number of attempts, with the one that is under way
//   <q>fence          counter for the tokens
//   <q>lock           string, the node that takes over the queue (migration.ts)
//   <q>msg:<id>       hash: facts and failures in JSON, parts, last_error
//   <q>body:<id>:<n>  string, part n of the message
//   <ns>nodes         zset id of a node -> time of its last heartbeat
//
// An id that appears only in `attempts` has an expired lease.

import { HELD_UNTIL } from '../../client/jobs/lua.js';
import type { JobOutline, JobState } from '../../client/jobs/queue-view.js';
import { type JobStore, storeTime } from '../../client/jobs/store.js';
import { QueueLayout } from '../queue-layout.js';
import { dropMessage } from './legacy-scripts.js';
import type { MailPayload, MessageFacts, RecipientFailure } from './queue.js';

export interface LegacyMessage
  extends Pick<JobOutline, 'id' | 'place' | 'tries' | 'at' | 'reason'> {
  /** The raw score in `pending` or `failed`; empty if the message is in neither. */
  readonly score: string;
  /** Null if there is no record, as when a 0.1.0 node mistook a job's lease for a message. */
  readonly content: MailPayload | null;
  readonly parts: number;
}

type KeyName = 'pending' | 'leased' | 'failed' | 'done' | 'owners' | 'attempts' | 'fence' | 'lock';

type StringReplies = readonly (string | null)[];

type Change = 'retry' | 'hold' | 'release' | 'delete';

/** The states that each change applies to, and the new due time (null: now). */
const TRANSITIONS: Readonly<
  Record<Exclude<Change, 'delete'>, readonly [places: readonly JobState[], due: number | null]>
> = {
  retry: [['delayed'], null],
  hold: [['ready', 'delayed'], HELD_UNTIL],
  release: [['held'], null],
};

const PAGE_SIZE = 100;
const TIMEOUT_MS = 10_000;
const HEARTBEAT_TIMEOUT_MS = 30_000;

export class LegacyQueue {
  readonly #store: JobStore;
  readonly #prefix: string;
  readonly #heartbeatsKey: string;

  constructor(store: JobStore, namespace: string) {
    this.#store = store;
    this.#prefix = new QueueLayout(namespace).prefix;
    this.#heartbeatsKey = `${namespace}nodes`;
  }

  key(name: KeyName): string {
    return this.#prefix + name;
  }

  keysOf({ id, parts }: Pick<LegacyMessage, 'id' | 'parts'>): string[] {
    const bodies = Array.from({ length: parts }, (_, part) => `${this.#prefix}body:${id}:${part}`);
    return [`${this.#prefix}msg:${id}`, ...bodies];
  }

  async isEmpty(): Promise<boolean> {
    const keys = [this.key('pending'), this.key('failed'), this.key('attempts')];
    return Number(await this.#store.command('exists', ...keys)) === 0;
  }

  /** How many messages wait for an attempt, without held ones. */
  async waiting(): Promise<number> {
    const range = ['-inf', `(${HELD_UNTIL}`] as const;
    return Number(await this.#store.command('zcount', this.key('pending'), ...range));
  }

  /** Counts the running 0.1.0 nodes. */
  async nodes(): Promise<number> {
    const silent = (await this.now()) - HEARTBEAT_TIMEOUT_MS;
    return Number(await this.#store.command('zcount', this.#heartbeatsKey, silent, '+inf'));
  }

  /** Removes the heartbeats that killed nodes left behind. */
  async forgetNodes(): Promise<void> {
    const silent = (await this.now()) - HEARTBEAT_TIMEOUT_MS;
    await this.#store.command('zremrangebyscore', this.#heartbeatsKey, '-inf', silent);
  }

  /** Scans all messages, unordered. A message that changes state may appear twice. */
  async *pages(): AsyncGenerator<LegacyMessage[]> {
    for (const name of ['pending', 'failed'] as const) {
      for await (const ids of this.#scan('zscan', this.key(name))) yield this.load(ids);
    }
    for await (const ids of this.#scan('hscan', this.key('attempts'))) {
      yield (await this.load(ids)).filter(({ score }) => score === '');
    }
  }

  async load(ids: readonly string[]): Promise<LegacyMessage[]> {
    const read = (...words: [string, ...string[]]): Promise<unknown> =>
      this.#store.command(...words);
    // Read the state before the record: an unchanged state later proves the record current.
    const [now, due, died, ends, tries] = (await Promise.all([
      this.now(),
      read('zmscore', this.key('pending'), ...ids),
      read('zmscore', this.key('failed'), ...ids),
      read('zmscore', this.key('leased'), ...ids),
      read('hmget', this.key('attempts'), ...ids),
    ])) as [number, StringReplies, StringReplies, StringReplies, StringReplies];
    const fields = ['facts', 'failures', 'parts', 'last_error'];
    const records = (await Promise.all(
      ids.map((id) => read('hmget', this.keysOf({ id, parts: 0 })[0]!, ...fields)),
    )) as StringReplies[];
    return ids.map((id, at) => {
      const [facts, failures, parts, reason] = records[at]!;
      return {
        id,
        ...stateFromScores(now, due[at] ?? '', died[at] ?? '', ends[at] ?? ''),
        tries: Number(tries[at] ?? 0),
        reason: reason ?? '',
        content: parseContent(facts ?? '', failures ?? '[]'),
        parts: Number(parts ?? 0),
      };
    });
  }

  async find(id: string): Promise<LegacyMessage | null> {
    const [found] = await this.load([id]);
    return found?.content ? found : null;
  }

  part(id: string, part: number): Promise<Buffer | null> {
    return this.#store.bytes(`${this.#prefix}body:${id}:${part}`);
  }

  /** Yields the body, stopping at the first missing part. */
  async *body({ id, parts }: LegacyMessage): AsyncGenerator<Buffer> {
    for (let at = 0; at < parts; at += 1) {
      const bytes = await this.part(id, at);
      if (bytes === null) return;
      yield bytes;
    }
  }

  /** Resolves with whether each message was changed, as QueueControl does. */
  async change(what: Change, ids: readonly string[]): Promise<boolean[]> {
    if (await this.isEmpty()) return ids.map(() => false);
    const now = await this.now();
    const messages: LegacyMessage[] = [];
    for (let at = 0; at < ids.length; at += PAGE_SIZE) {
      messages.push(...(await this.load(ids.slice(at, at + PAGE_SIZE))));
    }
    return Promise.all(
      messages.map(async (message) => {
        if (message.content === null) return false;
        if (what === 'delete') return this.#remove(message);
        const [places, due] = TRANSITIONS[what];
        return places.includes(message.place) && this.#setDueTime(message.id, due ?? now);
      }),
    );
  }

  /** Sets the due time, which 0.1.0 nodes also honour. */
  async #setDueTime(id: string, until: number): Promise<boolean> {
    const change = ['zadd', this.key('pending'), 'XX', 'CH', until, id] as const;
    return Number(await this.#store.command(...change)) === 1;
  }

  async #remove(message: LegacyMessage): Promise<boolean> {
    const names = ['pending', 'failed', 'leased', 'owners', 'attempts'] as const;
    const keys = [...names.map((name) => this.key(name)), ...this.keysOf(message)];
    return (await this.#store.script(dropMessage, keys, [message.id], TIMEOUT_MS)) === 1;
  }

  /** The store's clock, in ms. */
  now(): Promise<number> {
    return storeTime(this.#store);
  }

  async *#scan(command: 'zscan' | 'hscan', key: string): AsyncGenerator<string[]> {
    let cursor = '0';
    do {
      const page = await this.#store.command(command, key, cursor, 'COUNT', PAGE_SIZE);
      const [next, pairs] = page as [string, string[]];
      cursor = String(next);
      const ids = pairs.filter((_, at) => at % 2 === 0);
      // A scan returns a small collection whole, regardless of COUNT.
      for (let at = 0; at < ids.length; at += PAGE_SIZE) yield ids.slice(at, at + PAGE_SIZE);
    } while (cursor !== '0');
  }
}

function stateFromScores(
  now: number,
  due: string,
  died: string,
  ends: string,
): Pick<LegacyMessage, 'place' | 'at' | 'score'> {
  if (died !== '') return { place: 'dead', at: Number(died), score: died };
  if (Number(due) >= HELD_UNTIL) return { place: 'held', at: null, score: due };
  if (Number(due) > now) return { place: 'delayed', at: Number(due), score: due };
  if (due === '' && Number(ends) > now) return { place: 'leased', at: Number(ends), score: '' };
  return { place: 'ready', at: null, score: due };
}

function parseContent(facts: string, failures: string): MailPayload | null {
  try {
    const read = JSON.parse(facts) as MessageFacts;
    return { facts: read, failures: JSON.parse(failures) as RecipientFailure[] };
  } catch {
    return null;
  }
}
