// What the replica's timers run. A tick advances the core. A poll expires requests, and runs the
// background tasks.

import type { GroupContext } from './group-context.js';
import type { LeaderWatch } from './leader-watch.js';
import type { ReplicaObserver } from './observer.js';
import type { QuietCheck } from './quiet-check.js';
import type { ReadPath } from './reads/read-path.js';
import { ReplicaTimers } from './replica-timers.js';
import type { WritePath } from './writes/write-path.js';

/** `now`: when the poll began, in monotonic ms. */
export type PollTask = (now: number) => void;

export interface PeriodicWorkDeps
  extends Pick<GroupContext, 'core' | 'clock' | 'links' | 'schedule'> {
  /** Duration of one Raft tick. */
  readonly tickMs: number;
  readonly writes: WritePath;
  readonly readPath: ReadPath;
  readonly leaderWatch: LeaderWatch;
  readonly quiet: QuietCheck;
  readonly observer: ReplicaObserver;
  /** Each poll runs them in this order. */
  readonly tasks: readonly PollTask[];
  /** Sends the messages that ticks have produced. */
  readonly flush: () => void;
}

export class PeriodicWork {
  readonly timers: ReplicaTimers;
  readonly #deps: PeriodicWorkDeps;
  /**
   * Uptime excluding sleep and event-loop stalls, such as long scripts. Client timeouts use this
   * clock, so that a stall does not expire all of them at once.
   */
  #awakeMs = 0;

  constructor(deps: PeriodicWorkDeps) {
    const { core, clock, links, tickMs, quiet, flush } = deps;
    this.#deps = deps;
    this.timers = new ReplicaTimers({
      clock,
      tickMs,
      core,
      announceSleep: (ms) => links.liveness.sleepUntil(clock.now() + ms),
      isQuiet: (now) => quiet.isQuiet(now),
      tick: (ticks) => this.#tick(ticks),
      flush,
      poll: (elapsedMs) => this.#poll(elapsedMs),
    });
  }

  #tick(ticks: number): void {
    const { core, clock, links, readPath, leaderWatch, observer, schedule } = this.#deps;
    leaderWatch.silentTicks += ticks;
    readPath.updateLeaseClock();
    // A removed leader keeps ticking, so that it notices the loss of its quorum. A fenced sole
    // member must elect itself to replay its log, which has the users who may lift the fence.
    const rests = observer.isGone && core.role !== 'leader' && !core.isAlone;
    observer.beforeTicks();
    const { asleep } = this.timers;
    if (asleep && core.role === 'leader' && ticks >= core.idleTicks) {
      leaderWatch.quorumContact.beforeHeartbeat(clock.monotonic());
    }
    for (let tick = 0; tick < ticks && !rests; tick++) core.tick();
    observer.afterTicks(ticks, asleep);
    links.tick(core.term, core.leader);
    if (!asleep) schedule();
  }

  #poll(elapsedMs: number): void {
    const { clock, writes, readPath, leaderWatch, quiet, tasks, schedule } = this.#deps;
    const now = clock.monotonic();
    this.#awakeMs += elapsedMs;
    quiet.poll();
    const expiredAt = this.#awakeMs - leaderWatch.requestTimeoutMs;
    readPath.poll(this.#awakeMs, expiredAt, now);
    writes.poll(this.#awakeMs, expiredAt, leaderWatch.leaderless);
    for (const task of tasks) task(now);
    schedule();
  }
}
