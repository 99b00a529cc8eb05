// Reads the mail queue that version 0.1.0 stored, for legacy-migration.ts.
// <q> is `<ns>{q}:`, as for the job queue.
//
//   <q>pending        zset id -> time of the next attempt
//   <q>leased         zset id -> end of the lease. The job queue has its leases in the same key
//   <q>failed         zset id -> time at which it was given up
//   <q>done           zset id -> time of delivery
//   <q>owners         hash id -> token of the last lease
//   <q>attempts       hash id -> number of attempts, with the one that is under way
//   <q>fence          counter for the tokens
//   <q>lock           string, the node that migrates the queue
//   <q>msg:<id>       hash: facts and failures in JSON, parts, last_error
//   <q>body:<id>:<n>  string, part n of the message
//
// An id that appears only in `attempts` was being delivered when its node stopped.

import { HELD_UNTIL } from '../../client/jobs/lua.js';
import type { JobOutline } from '../../client/jobs/queue-view.js';
import { type JobStore, storeTime } from '../../client/jobs/store.js';
import { QueueLayout } from '../queue-layout.js';
import type { MailPayload, MessageFacts, RecipientFailure } from './queue.js';

export interface LegacyMessage
  extends Pick<JobOutline, 'id' | 'place' | 'tries' | 'at' | 'reason'> {
  /** The raw score in `pending` or `failed`; empty if the message is in neither. */
  readonly score: string;
  /** Null if there is no record, as for a job's lease that 0.1.0 stored as a message. */
  readonly content: MailPayload | null;
  readonly parts: number;
}

type KeyName = 'pending' | 'failed' | 'done' | 'owners' | 'attempts' | 'fence' | 'lock';

type StringReplies = readonly (string | null)[];

const PAGE_SIZE = 100;

export class LegacyQueue {
  readonly #store: JobStore;
  readonly #prefix: string;

  constructor(store: JobStore, namespace: string) {
    this.#store = store;
    this.#prefix = new QueueLayout(namespace).prefix;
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

  /** Scans all messages, unordered. */
  async *pages(): AsyncGenerator<LegacyMessage[]> {
    for (const name of ['pending', 'failed'] as const) {
      for await (const ids of this.#scan('zscan', this.key(name))) yield this.#load(ids);
    }
    for await (const ids of this.#scan('hscan', this.key('attempts'))) {
      yield (await this.#load(ids)).filter(({ score }) => score === '');
    }
  }

  async #load(ids: readonly string[]): Promise<LegacyMessage[]> {
    const read = (...words: [string, ...string[]]): Promise<unknown> =>
      this.#store.command(...words);
    const [now, due, died, tries] = (await Promise.all([
      this.now(),
      read('zmscore', this.key('pending'), ...ids),
      read('zmscore', this.key('failed'), ...ids),
      read('hmget', this.key('attempts'), ...ids),
    ])) as [number, StringReplies, StringReplies, StringReplies];
    const fields = ['facts', 'failures', 'parts', 'last_error'];
    const records = (await Promise.all(
      ids.map((id) => read('hmget', this.keysOf({ id, parts: 0 })[0]!, ...fields)),
    )) as StringReplies[];
    return ids.map((id, at) => {
      const [facts, failures, parts, reason] = records[at]!;
      return {
        id,
        ...stateFromScores(now, due[at] ?? '', died[at] ?? ''),
        tries: Number(tries[at] ?? 0),
        reason: reason ?? '',
        content: parseContent(facts ?? '', failures ?? '[]'),
        parts: Number(parts ?? 0),
      };
    });
  }

  part(id: string, part: number): Promise<Buffer | null> {
    return this.#store.bytes(`${this.#prefix}body:${id}:${part}`);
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
): Pick<LegacyMessage, 'place' | 'at' | 'score'> {
  if (died !== '') return { place: 'dead', at: Number(died), score: died };
  if (Number(due) >= HELD_UNTIL) return { place: 'held', at: null, score: due };
  if (Number(due) > now) return { place: 'delayed', at: Number(due), score: due };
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
