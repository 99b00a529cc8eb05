// Reads the waiting messages from the queue's indexes, or a sample of them, without their payloads.
// A queue ID begins with the time of acceptance in every version. Held and failed mail takes no
// room in a sample.

import type { QueueKeys } from '../../client/jobs/keys.js';
import { HELD_UNTIL } from '../../client/jobs/lua.js';
import { loadStates } from '../../client/jobs/records.js';
import type { JobStore } from '../../client/jobs/store.js';
import { QueueLayout } from '../queue-layout.js';
import { timeOfQueueId, WEBHOOK_WAIT_MS } from './queue.js';
import { isBounceLane } from './sender-lane.js';

type Commands = Pick<JobStore, 'command'>;
type QueueIndex = 'ready' | 'tokens' | 'delayed' | 'dead';

export interface SampledMessage {
  readonly id: string;
  /** The time since its acceptance. */
  readonly ageMs: number;
  /** The last reply or error; empty before the first attempt. */
  readonly reason: string;
  readonly attempts: number;
  readonly group: string;
  readonly isBounce: boolean;
  /** The number of messages that it stands for. */
  readonly weight: number;
}

/** A longer index is read in this many evenly spaced pages. */
const PAGES = 50;
/** Each command stays short, so that the store serves other clients in between. */
const MESSAGES_PER_COMMAND = 1_000;
const BATCHES_IN_FLIGHT = 4;
const QUEUE_ID = /^[\da-z]{22}\b/;

export class QueueSample {
  readonly #store: Commands;
  readonly #keys: QueueKeys;
  readonly #now: number;

  constructor(store: Commands, namespace: string, now: number) {
    this.#store = store;
    this.#keys = new QueueLayout(namespace).messages;
    this.#now = now;
  }

  /** Reads at most `deferredMax` deferred messages, and `dueMax` in each other state. */
  async waiting(deferredMax: number, dueMax: number): Promise<SampledMessage[]> {
    const [ready, leased, delayed] = await Promise.all([
      this.#read('ready', dueMax),
      this.#read('tokens', dueMax),
      this.#read('delayed', deferredMax, `(${HELD_UNTIL}`),
    ]);
    // Only a bounce that a webhook may replace is delayed without a reason.
    const deferred = delayed.filter((one) => one.reason !== '' || one.ageMs >= WEBHOOK_WAIT_MS);
    // A message can move to another index between two reads.
    return [...new Map([...ready, ...leased, ...deferred].map((one) => [one.id, one])).values()];
  }

  failedSince(time: number, max: number): Promise<SampledMessage[]> {
    return this.#read('dead', max, '+inf', time);
  }

  async #read(
    index: QueueIndex,
    max: number,
    maxScore = '+inf',
    minScore?: number,
  ): Promise<SampledMessage[]> {
    const key = this.#keys.named(index);
    const countUpTo = async (score: string): Promise<number> =>
      Number(await this.#store.command('zcount', key, '-inf', score));
    const first = minScore === undefined ? 0 : await countUpTo(`(${minScore}`);
    const count = (await countUpTo(maxScore)) - first;
    const pages = pagesOf(count, max);
    const weight = Math.max(1, count / max);
    const pagesPerBatch = count <= max ? 1 : Math.ceil((MESSAGES_PER_COMMAND * PAGES) / max);
    const messages: SampledMessage[] = [];
    const loadBatches = async (): Promise<void> => {
      while (pages.length > 0) {
        const batch = pages.splice(0, pagesPerBatch);
        const ids = await Promise.all(
          batch.map(([from, to]) => this.#idsAt(key, first + from, first + to)),
        );
        messages.push(...(await this.#load(ids.flat(), weight)));
      }
    };
    await Promise.all(Array.from({ length: BATCHES_IN_FLIGHT }, loadBatches));
    return messages;
  }

  async #idsAt(key: string, from: number, to: number): Promise<string[]> {
    const reply = (await this.#store.command('zrange', key, from, to, 'WITHSCORES')) as string[];
    const pairs = reply.flat();
    // Held mail moves into these ranks if the index has shrunk meanwhile.
    return pairs
      .filter((_, at) => at % 2 === 0 && Number(pairs[at + 1]) < HELD_UNTIL)
      .map((member) => member.slice(member.lastIndexOf(' ') + 1))
      .filter((id) => QUEUE_ID.test(id));
  }

  async #load(ids: readonly string[], weight: number): Promise<SampledMessage[]> {
    const states = await loadStates(this.#store, this.#keys, ids);
    return ids.flatMap((id, at) => {
      const state = states[at];
      if (!state) return [];
      const { reason, tries: attempts, group } = state.job;
      const ageMs = Math.max(0, this.#now - timeOfQueueId(id));
      return { id, ageMs, reason, attempts, group, isBounce: isBounceLane(state.lane), weight };
    });
  }
}

/** The first and last rank of each page. The pages include both ends of the index. */
function pagesOf(count: number, max: number): [from: number, to: number][] {
  if (count <= max) {
    return Array.from({ length: Math.ceil(count / MESSAGES_PER_COMMAND) }, (_, page) => {
      const from = page * MESSAGES_PER_COMMAND;
      return [from, Math.min(count, from + MESSAGES_PER_COMMAND) - 1];
    });
  }
  const size = max / PAGES;
  return Array.from({ length: PAGES }, (_, page) => {
    const from = Math.floor((page * (count - size)) / (PAGES - 1));
    return [from, from + size - 1];
  });
}

/** The number of messages in the queue that these stand for. */
export function estimateOf(messages: readonly SampledMessage[]): number {
  return Math.round(messages.reduce((sum, { weight }) => sum + weight, 0));
}

export function oldestOf(messages: readonly SampledMessage[]): SampledMessage | null {
  if (messages.length === 0) return null;
  return messages.reduce((oldest, one) => (one.ageMs > oldest.ageMs ? one : oldest));
}
