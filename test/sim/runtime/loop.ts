// The event loop of a simulation whose code uses promises. Events run in the order of their
// simulated time, and the promises and streams that one event starts settle before the next runs.

import { createHash } from 'node:crypto';
import { Heap } from '../../../src/base/collections/heap.js';
import type { Timer } from '../../../src/platform/time/clock.js';
import { Rng } from '../../../src/store/base/rng.js';

/** The wall clock at the start of a simulation: 2030-01-01T00:00:00Z. */
export const EPOCH = 1_893_456_000_000;

/** Times are multiples of this power of two, so that sums and differences are exact. */
const RESOLUTION_MS = 1 / 64;
/** Node settles promises and ticks between two immediates, so a batch saves system calls. */
const EVENTS_PER_TURN = 32;
const realSetImmediate = setImmediate;

/** Decides whether an event runs now, later or never. */
export interface EventOwner {
  dispatch(event: LoopEvent): void;
}

export class LoopEvent implements Timer {
  readonly at: number;
  readonly order: number;
  readonly owner: EventOwner | null;
  /** Null once the event has run or was cancelled. */
  action: (() => void) | null;

  constructor(at: number, order: number, owner: EventOwner | null, action: () => void) {
    this.at = at;
    this.order = order;
    this.owner = owner;
    this.action = action;
  }

  cancel(): void {
    this.action = null;
  }

  fire(): void {
    const { action } = this;
    this.action = null;
    action?.();
  }
}

export class SimLoop {
  /** Milliseconds since the start. */
  now = 0;
  readonly trace: string[] = [];
  /** The owner of the running event. */
  current: EventOwner | null = null;
  readonly #seeds: Rng;
  readonly #events = new Heap<LoopEvent>(
    (a, b) => a.at < b.at || (a.at === b.at && a.order < b.order),
  );
  #scheduledCount = 0;

  constructor(seed: number) {
    this.#seeds = new Rng(seed);
  }

  /** Equal for two runs only if they had the same trace and the same number of events. */
  get fingerprint(): string {
    const text = `${this.#scheduledCount} ${this.trace.join('\n')}`;
    return createHash('sha1').update(text).digest('hex').slice(0, 12);
  }

  /** A generator of its own for each part keeps the parts' choices independent. */
  newRng(): Rng {
    return new Rng(this.#seeds.below(2 ** 48));
  }

  after(ms: number, action: () => void, owner: EventOwner | null = null): LoopEvent {
    const at = this.now + Math.ceil(Math.max(0, ms) / RESOLUTION_MS) * RESOLUTION_MS;
    const event = new LoopEvent(at, this.#scheduledCount++, owner, action);
    this.#events.push(event);
    return event;
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.after(ms, resolve));
  }

  note(actor: string, text: string): void {
    this.trace.push(`${(this.now / 1_000).toFixed(3).padStart(9)}  ${actor.padEnd(14)} ${text}`);
  }

  async advance(ms: number): Promise<void> {
    await this.runUntil(() => false, ms);
  }

  /** Runs events until `isDone`, which is asked before each. False if `withinMs` pass first. */
  runUntil(isDone: () => boolean, withinMs: number): Promise<boolean> {
    const end = this.now + withinMs;
    return new Promise((resolve, reject) => {
      let isOver = false;
      let stepsLeft = 0;
      const step = (): void => {
        if (isOver) return;
        this.current = null;
        try {
          const hasSucceeded = isDone();
          isOver = hasSucceeded || !this.#runNext(end);
          if (isOver) resolve(hasSucceeded);
          else if (--stepsLeft === 0) scheduleSteps();
        } catch (error) {
          isOver = true;
          reject(error);
        }
      };
      const scheduleSteps = (): void => {
        for (; stepsLeft < EVENTS_PER_TURN; stepsLeft += 1) realSetImmediate(step);
      };
      scheduleSteps();
    });
  }

  /** Runs events until `work` settles, and returns its result. */
  async finish<T>(work: Promise<T>, withinMs = 3_600_000): Promise<T> {
    let isSettled = false;
    const settle = (): void => {
      isSettled = true;
    };
    work.then(settle, settle);
    if (await this.runUntil(() => isSettled, withinMs)) return work;
    throw new Error(`still waiting after ${withinMs} ms of simulated time`);
  }

  #runNext(end: number): boolean {
    const event = this.#popDue(end);
    this.now = event?.at ?? end;
    if (event === null) return false;
    this.current = event.owner;
    if (event.owner === null) event.fire();
    else event.owner.dispatch(event);
    return true;
  }

  #popDue(end: number): LoopEvent | null {
    for (let first = this.#events.peek(); first !== undefined; first = this.#events.peek()) {
      if (first.action !== null && first.at > end) return null;
      this.#events.pop();
      if (first.action !== null) return first;
    }
    return null;
  }
}
