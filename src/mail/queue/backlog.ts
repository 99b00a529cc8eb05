// Measures how long mail has been waiting, whatever the cause. A queue ID begins with the time of
// acceptance in every version, so a sample of the queue's indexes is enough. The cost does not grow
// with the queue, and held or failed mail takes no room in the sample.

import type { QueueKeys } from '../../client/jobs/keys.js';
import { HELD_UNTIL } from '../../client/jobs/lua.js';
import { JobQueue } from '../../client/jobs/queue.js';
import { loadStates } from '../../client/jobs/records.js';
import { type JobStore, storeTime } from '../../client/jobs/store.js';
import { MESSAGE_QUEUE, QueueLayout } from '../queue-layout.js';
import { LastDeliveries, lastDeliveryTo, nextHopOfGroup, OTHER_HOPS } from './last-deliveries.js';
import { timeOfQueueId } from './queue.js';

type Commands = Pick<JobStore, 'command'>;

export interface MessageAge {
  readonly id: string;
  /** The time since its acceptance. */
  readonly ageMs: number;
  /** The last reply or error; empty before the first attempt. */
  readonly reason: string;
}

export interface MessageTally {
  readonly count: number;
  /** True if only a sample was read. */
  readonly isEstimate: boolean;
  readonly oldest: MessageAge | null;
}

export interface MailBacklog {
  readonly waiting: MessageTally;
  /** Has waited for over an hour. */
  readonly old: MessageTally;
  /** Old mail whose next hop has accepted nothing for an hour. */
  readonly stalled: MessageTally;
}

interface SampledMessage extends MessageAge {
  readonly nextHop: string;
  /** The number of messages that it stands for. */
  readonly weight: number;
}

/** Greylisting and passing faults are over by then. */
const OLD_MS = 3_600_000;
/** A longer index is read in this many evenly spaced pages. */
const PAGES = 10;
const PAGE_SIZE = 25;
const QUEUE_ID = /^[\da-z]{22}\b/;
/** A temporary reply about an address or a mailbox (RFC 3463, or 450 without a status). */
const RECIPIENT_REPLY = /\b4\d\d[ -]4\.[12]\.|^450[ -](?!4\.)/;

/** Counts the messages by their state as jobs. */
export function messageStats(
  store: JobStore,
  namespace: string,
): ReturnType<JobQueue['admin']['stats']> {
  return new JobQueue(store, MESSAGE_QUEUE, { prefix: namespace }).admin.stats();
}

export async function readBacklog(store: Commands, namespace: string): Promise<MailBacklog> {
  const now = await storeTime(store);
  const sample = new QueueSample(store, namespace, now);
  const [ready, leased, delayed] = await Promise.all([
    sample.of('ready'),
    sample.of('tokens'),
    sample.of('delayed', `(${HELD_UNTIL}`),
  ]);
  // Only a bounce that a webhook may replace is delayed without a reason, and for an hour.
  const deferred = delayed.filter(({ reason, ageMs }) => reason !== '' || ageMs >= OLD_MS);
  // A message can move to another index between two reads.
  const byId = new Map([...ready, ...leased, ...deferred].map((one) => [one.id, one]));
  const waiting = [...byId.values()];
  const old = waiting.filter(({ ageMs }) => ageMs >= OLD_MS);
  const deliveries =
    old.length === 0 ? new Map() : await new LastDeliveries(store, namespace).read();
  const stalled = old.filter((one) =>
    isStalled(one, now - lastDeliveryTo(one.nextHop, deliveries)),
  );
  return { waiting: tallyOf(waiting), old: tallyOf(old), stalled: tallyOf(stalled) };
}

/**
 * `idleMs` is the time since the next hop last accepted mail. Typos pile up for days, and a quiet
 * night must not turn them into an outage. So mail from before that delivery counts only at a
 * configured host, and only if the host does not blame the recipient.
 */
function isStalled({ ageMs, nextHop, reason }: SampledMessage, idleMs: number): boolean {
  if (ageMs < idleMs) return true;
  return idleMs >= OLD_MS && nextHop !== OTHER_HOPS && !RECIPIENT_REPLY.test(reason);
}

/** The mail that was accepted after the last delivery and has failed, if that began an hour ago. */
export async function readFailureRun(store: Commands, namespace: string): Promise<MessageTally> {
  const [now, deliveries] = await Promise.all([
    storeTime(store),
    new LastDeliveries(store, namespace).read(),
  ]);
  const idleMs = now - Math.max(...deliveries.values());
  if (deliveries.size === 0 || idleMs < OLD_MS) return tallyOf([]);
  const failed = await new QueueSample(store, namespace, now).of('dead', '+inf', now - idleMs);
  const run = failed.filter(({ ageMs }) => ageMs < idleMs);
  return tallyOf(run.some(({ ageMs }) => ageMs >= OLD_MS) ? run : []);
}

function tallyOf(messages: readonly SampledMessage[]): MessageTally {
  return {
    count: Math.round(messages.reduce((sum, { weight }) => sum + weight, 0)),
    isEstimate: messages.some(({ weight }) => weight > 1),
    oldest: messages.toSorted((a, b) => b.ageMs - a.ageMs)[0] ?? null,
  };
}

class QueueSample {
  readonly #store: Commands;
  readonly #keys: QueueKeys;
  readonly #now: number;

  constructor(store: Commands, namespace: string, now: number) {
    this.#store = store;
    this.#keys = new QueueLayout(namespace).messages;
    this.#now = now;
  }

  async of(
    index: 'ready' | 'tokens' | 'delayed' | 'dead',
    maxScore = '+inf',
    minScore?: number,
  ): Promise<SampledMessage[]> {
    const key = this.#keys.named(index);
    const countUpTo = async (score: string): Promise<number> =>
      Number(await this.#store.command('zcount', key, '-inf', score));
    const first = minScore === undefined ? 0 : await countUpTo(`(${minScore}`);
    const count = (await countUpTo(maxScore)) - first;
    const pages = pagesOf(count).map(([from, to]) =>
      this.#store.command('zrange', key, first + from, first + to, 'WITHSCORES'),
    );
    const pairs = ((await Promise.all(pages)) as string[][]).flat(2);
    // Held mail moves into these ranks if the index has shrunk meanwhile.
    const ids = pairs
      .filter((_, at) => at % 2 === 0 && Number(pairs[at + 1]) < HELD_UNTIL)
      .map((member) => member.slice(member.lastIndexOf(' ') + 1))
      .filter((id) => QUEUE_ID.test(id));
    const states = await loadStates(this.#store, this.#keys, ids);
    return ids.flatMap((id, at) => {
      const job = states[at]?.job;
      if (job === undefined) return [];
      return {
        id,
        ageMs: Math.max(0, this.#now - timeOfQueueId(id)),
        reason: job.reason,
        nextHop: nextHopOfGroup(job.group),
        weight: Math.max(1, count / (PAGES * PAGE_SIZE)),
      };
    });
  }
}

/** The first and last rank of each page. The pages include both ends of the index. */
function pagesOf(count: number): [from: number, to: number][] {
  if (count <= 0) return [];
  if (count <= PAGES * PAGE_SIZE) return [[0, count - 1]];
  return Array.from({ length: PAGES }, (_, page) => {
    const from = Math.floor((page * (count - PAGE_SIZE)) / (PAGES - 1));
    return [from, from + PAGE_SIZE - 1];
  });
}
