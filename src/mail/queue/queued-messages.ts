// Reads the state of every message in the queue, one short page at a time, so that the store serves
// other clients in between. A queue ID begins with the time of acceptance in every version.

import { scanHash } from '../../client/jobs/hash-scan.js';
import type { QueueKeys } from '../../client/jobs/keys.js';
import { HELD_UNTIL } from '../../client/jobs/lua.js';
import { type JobRecord, readState } from '../../client/jobs/records.js';
import type { JobStore } from '../../client/jobs/store.js';
import { timeOfQueueId, WEBHOOK_WAIT_MS } from './queue.js';
import { isBounceLane } from './sender-lane.js';

export interface MessageState {
  readonly id: string;
  /** The time since its acceptance. */
  readonly ageMs: number;
  /** The last reply or error; empty before the first attempt. */
  readonly reason: string;
  readonly attempts: number;
  readonly group: string;
  readonly isBounce: boolean;
  readonly hasFailed: boolean;
}

const PAGE_SIZE = 250;
const QUEUE_ID = /^[\da-z]{22}\b/;

interface MessagePage {
  /** The waiting and the failed messages. Held mail is left out. */
  readonly messages: readonly MessageState[];
  /** All messages that have not failed, including held mail. */
  readonly pendingIds: readonly string[];
}

/** Yields each message once. */
export async function* messagePages(
  store: Pick<JobStore, 'command'>,
  keys: QueueKeys,
  now: number,
): AsyncGenerator<MessagePage> {
  // HSCAN may repeat a field while the hash shrinks.
  const seen = new Set<string>();
  for await (const page of scanHash(store, keys.named('state'), PAGE_SIZE)) {
    const ids = page.map(([id]) => id);
    const dueTimes = (await store.command('zmscore', keys.named('delayed'), ...ids)) as unknown[];
    const messages: MessageState[] = [];
    const pendingIds: string[] = [];
    for (const [at, [id, text]] of page.entries()) {
      const state = readState(text);
      if (state === null || seen.has(id)) continue;
      seen.add(id);
      if (!state.isDead) pendingIds.push(id);
      const message = messageOf(id, state, Number(dueTimes[at] ?? 0), now);
      if (message !== null) messages.push(message);
    }
    yield { messages, pendingIds };
  }
}

/** Null unless the message waits for delivery or has failed. */
function messageOf(id: string, state: JobRecord, dueAt: number, now: number): MessageState | null {
  if (dueAt >= HELD_UNTIL || !QUEUE_ID.test(id)) return null;
  const { reason, tries: attempts, group } = state.job;
  const ageMs = Math.max(0, now - timeOfQueueId(id));
  // Only a bounce that a webhook may replace is delayed without a reason.
  if (dueAt > 0 && reason === '' && ageMs < WEBHOOK_WAIT_MS) return null;
  const isBounce = isBounceLane(state.lane);
  return { id, ageMs, reason, attempts, group, isBounce, hasFailed: state.isDead };
}

export interface MessageTally {
  count: number;
  oldest: Pick<MessageState, 'id' | 'ageMs' | 'reason'> | null;
}

export function emptyTally(): MessageTally {
  return { count: 0, oldest: null };
}

export function addTo(tally: MessageTally, { id, ageMs, reason }: MessageState): void {
  tally.count += 1;
  if (ageMs > (tally.oldest?.ageMs ?? -1)) tally.oldest = { id, ageMs, reason };
}
