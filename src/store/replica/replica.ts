// Drives one Raft group on this node. Work is batched in turns, which run at the end of an
// event-loop iteration; `#takeSteps` lists the steps of a turn. A turn never blocks; completed disk
// or network I/O starts the next turn. Only messages that another member's reads wait for are sent
// between turns.

import { assert } from '../../base/assert.js';
import type { ApplyPath } from './apply-path.js';
import type { GroupContext } from './group-context.js';
import type { ReplicaObserver } from './observer.js';
import type { ReadPath } from './reads/read-path.js';
import type { ReadyExecutor } from './ready-executor.js';
import type { ReplicaTimers } from './replica-timers.js';
import type { SubscriberCounts } from './subscriber-counts.js';
import type { WritePath } from './writes/write-path.js';

/** The server's hooks into each turn. */
export interface TurnHooks {
  /** Submits the client requests that have arrived, so that this turn includes them. */
  readonly onTurnStart: () => void;
  /** Flushes the replies of this turn to the clients. */
  readonly onTurnEnd: () => void;
}

export interface ReplicaDeps extends Pick<GroupContext, 'core' | 'clock' | 'links' | 'fatal'> {
  readonly timers: ReplicaTimers;
  readonly ready: ReadyExecutor;
  readonly writes: WritePath;
  readonly readPath: ReadPath;
  readonly applyPath: ApplyPath;
  readonly subscribers: SubscriberCounts;
  readonly hooks: TurnHooks;
  readonly observer: ReplicaObserver;
}

export class Replica {
  readonly timers: ReplicaTimers;
  readonly #deps: ReplicaDeps;
  readonly #onTurn = (): void => {
    this.#turnScheduled = false;
    this.#runTurn();
  };
  #turnScheduled = false;
  #inTurn = false;

  constructor(deps: ReplicaDeps) {
    this.#deps = deps;
    this.timers = deps.timers;
  }

  /** Call once the links and the storage are ready. */
  start(): void {
    this.#deps.observer.onConditions();
    this.timers.start();
    this.schedule();
  }

  stop(): void {
    const { links, writes, applyPath } = this.#deps;
    this.timers.stop();
    void links.liveness.stop();
    writes.stop();
    applyPath.stop();
    this.#turnScheduled = true;
  }

  /** Schedules a turn. Call it after giving the core, the links or a queue new work. */
  schedule(): void {
    if (this.#turnScheduled) return;
    this.#turnScheduled = true;
    this.#deps.clock.endOfTurn(this.#onTurn);
  }

  /** Call after an acknowledgement or announcement. Only one that completes a quorum needs a turn. */
  afterAcknowledgement(): void {
    if (this.#needsTurn) this.schedule();
    else this.flushImmediately();
  }

  /** Processes a completed disk write now instead of at the end of the event-loop iteration. */
  afterDiskWrite(isDiskIdle: boolean): void {
    // A turn's messages must leave before it applies entries. If they waited behind a long command,
    // the other members would run that command afterwards instead of in parallel.
    if (this.#inTurn || (this.#deps.applyPath.hasBacklog && this.#deps.links.isWriting)) {
      this.schedule();
    } else if (!isDiskIdle || this.#turnScheduled || this.#needsTurn) {
      this.#runTurn();
    } else {
      this.timers.catchUp();
      this.flushImmediately();
    }
  }

  /**
   * Sends the core's messages immediately, without the cost or the delay of a full turn. If
   * a turn is running or scheduled, the turn sends them instead.
   */
  flushImmediately(): void {
    if (this.#turnScheduled || this.#inTurn || this.timers.stopped) {
      this.schedule();
      return;
    }
    const { ready, links, applyPath } = this.#deps;
    this.#inTurn = true;
    try {
      ready.run();
      links.flush();
      this.#inTurn = false;
      if (applyPath.hasBacklog) this.schedule();
      this.timers.endTurn();
    } catch (error) {
      this.#deps.fatal(error);
    }
  }

  #runTurn(): void {
    // A turn that a disk completion runs leaves the scheduled turn in place.
    const isAnotherScheduled = this.#turnScheduled;
    this.#turnScheduled = true;
    this.timers.catchUp();
    if (this.timers.stopped) return;
    this.#deps.hooks.onTurnStart();
    this.#turnScheduled = isAnotherScheduled;
    try {
      this.#takeSteps(this.#deps.clock.monotonic());
    } catch (error) {
      this.#deps.fatal(error);
    }
  }

  #takeSteps(now: number): void {
    const { core, links, ready, readPath, applyPath, subscribers, hooks, observer } = this.#deps;
    this.#inTurn = true;

    // 1. Give the core the new writes and reads, and execute its output.
    if (core.hasRoleChange) ready.run();
    this.#submitWrites(now);
    ready.run();
    if (readPath.requestIndex(now)) ready.run();
    ready.backpressure.release();
    applyPath.dropUnwantedSnapshot();

    // 2. Send, so that the other members work while this one applies entries.
    subscribers.flush();
    links.flush();
    observer.afterSend();

    // 3. Apply committed entries.
    assert(!core.hasRoleChange, 'a role change is handled before entries are applied');
    const count = applyPath.run();
    if (count > 0 && (count > 1 || this.#needsTurn || links.hasFrames)) this.schedule();
    observer.onConditions();
    this.#inTurn = false;

    // 4. Reply, and use the wait for a read index to run reads speculatively.
    hooks.onTurnEnd();
    if (!applyPath.isDataReplaced) readPath.runEarly();
    if (this.timers.asleep) observer.beforeSleep();
    this.timers.endTurn();
  }

  #submitWrites(now: number): void {
    const { core, writes, readPath } = this.#deps;
    const { lastIndex, role } = core;
    assert(!core.hasRoleChange, 'a role change is handled before writes are submitted');
    readPath.lag.turn(now, this.timers.asleep);
    writes.beginTurn(now);
    if (!readPath.lag.unsure) writes.forward();
    writes.append(now);
    assert(role === 'leader' || core.lastIndex === lastIndex, 'only a leader appends writes');
  }

  /** False if a turn would only execute the core's output, or do what can wait for a poll. */
  get #needsTurn(): boolean {
    const { writes, readPath, applyPath, ready } = this.#deps;
    if (writes.hasQueued || readPath.needsTurn) return true;
    return applyPath.hasBacklog || ready.backpressure.isHolding;
  }
}
