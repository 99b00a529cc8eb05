// Tells a deletion when blocked clients have got the elements that were pushed for them. In Redis,
// a push serves them before any other command runs, so a lock's holder can push a signal and delete
// the key at once. Here their pops are separate writes, possibly from other members.

import { pause } from '../../../platform/time/deadline.js';
import { typeName } from '../../keyspace/value.js';
import { passReadBarrier } from '../read-barrier.js';
import type { Server } from '../server.js';
import type { WaitQueues } from './wait-queues.js';
import type { WaitedKeys } from './waited-keys.js';

/** The topic of a member's report on its waiters. The database and the keys follow as JSON. */
export const WAITERS_REPORT = 'waiters ';
const NO_WAITERS = 'none';
/** A hung member, or a paused client, delays a deletion at most this long. */
const WAIT_MS_MAX = 1000;
const ANSWER_MS_MAX = 100;
const POLL_MS = 2;

const QUEUE_OF_TYPE: Readonly<Record<string, string>> = { list: 'list', zset: 'sorted set' };

export class AwaitedElements {
  readonly #server: Server;
  readonly #queues: WaitQueues;
  readonly #waited: WaitedKeys;

  constructor(server: Server, queues: WaitQueues, waited: WaitedKeys) {
    this.#server = server;
    this.#queues = queues;
    this.#waited = waited;
  }

  /** True if no client of any member is blocked in a pop. */
  get isEmpty(): boolean {
    return this.#waited.isEmpty && !this.#waited.hasRemote;
  }

  mayBeAwaited(db: number, key: string): boolean {
    if (!this.#hasUnservedWaiter(db, key) && !this.#waited.isRemote(db, key)) return false;
    const type = this.#typeOf(db, key);
    return type === null || type in QUEUE_OF_TYPE;
  }

  /** Pops that this node has proposed already precede the deletion in the log. */
  #hasUnservedWaiter(db: number, key: string): boolean {
    for (let queue = this.#queues.firstOf(db, key); queue !== null; queue = queue.sibling) {
      if (queue.pops && queue.size > queue.attempts) return true;
    }
    return false;
  }

  /** Resolves once no blocked client can get an element of these keys, or after a second. */
  async served(db: number, keys: readonly string[]): Promise<void> {
    const { clock, group } = this.#server;
    const until = clock.monotonic() + WAIT_MS_MAX;
    // Another member may have acknowledged the push.
    if (!group.canReadNow) await passReadBarrier(this.#server);
    while (clock.monotonic() < until && (await this.#isAnyAwaited(db, keys))) {
      await pause(clock, POLL_MS);
    }
  }

  async #isAnyAwaited(db: number, keys: readonly string[]): Promise<boolean> {
    if (keys.some((key) => this.#isAwaitedHere(db, key))) return true;
    const remote = keys.filter(
      (key) => this.#typeOf(db, key) !== null && this.#waited.isRemote(db, key),
    );
    if (remote.length === 0) return false;
    const { group } = this.#server;
    const question = WAITERS_REPORT + JSON.stringify([db, group.appliedIndex, remote]);
    const answers = [...(await group.reports.ask(question, ANSWER_MS_MAX)).values()];
    const isComplete = answers.length > group.peerRuns().size;
    return !isComplete || answers.some((answer) => answer !== NO_WAITERS);
  }

  /** Answers another member's question about this node's waiters. */
  report(question: string): string {
    const [db, index, keys] = JSON.parse(question.slice(WAITERS_REPORT.length)) as [
      number,
      number,
      string[],
    ];
    // A member that has not applied the push yet cannot know whom it serves.
    const isBehind = this.#server.group.appliedIndex < index;
    const isAwaited = (key: string): boolean =>
      isBehind ? this.#queues.firstOf(db, key) !== null : this.#isAwaitedHere(db, key);
    return keys.some(isAwaited) ? 'some' : NO_WAITERS;
  }

  /** True if the key has elements, and a client of this node was blocked before they came. */
  #isAwaitedHere(db: number, key: string): boolean {
    const name = QUEUE_OF_TYPE[this.#typeOf(db, key) ?? ''];
    for (let queue = this.#queues.firstOf(db, key); queue !== null; queue = queue.sibling) {
      if (queue.name !== name) continue;
      for (let place = queue.first; place !== null; place = place.after) {
        if (place.waiter.hasWaited || place.waiter.state !== 'popping') return true;
      }
    }
    return false;
  }

  #typeOf(db: number, key: string): string | null {
    const { keyspace, time } = this.#server.group.machine;
    const value = keyspace.database(db).peek(key, time);
    return value === undefined ? null : typeName(value);
  }
}
