// Simulated time and the order of events: a heap of events, each run to its end with all the
// microtasks it causes before the next one begins. Invariant: equal events make equal runs, bit by
// bit; `trace` changes with every event.
//
// V8 reports when a promise is created or settled (v8.promiseHooks). An event in which neither
// happened cannot have left a microtask, since only promises create them (queueMicrotask throws,
// and clock.ts calls expectMicrotasks when it uses it). Only after the other events does the loop
// yield to Node (setImmediate), which runs every microtask first.

import { promiseHooks } from 'node:v8';
import { Heap } from '../../../src/base/collections/heap.js';

/** The owner of an event: a process or a client. Events of a dead actor are skipped. */
export interface Actor {
  readonly number: number;
  alive: boolean;
  /** Stopped by SIGSTOP: its events wait, in order. */
  paused: boolean;
  readonly backlog: SimEvent[];
}

export interface SimEvent {
  /** Microseconds of simulated time. */
  at: number;
  order: number;
  readonly actor: Actor;
  run: (() => void) | null;
  /** The event delivers bytes of a client. After a pause these may be read before other input. */
  fromClient: boolean;
}

const yieldToNode = setImmediate;

/** Set by V8 when there may be microtasks. */
let mayHaveMicrotasks = false;

/** Called by code that queues a microtask directly. */
export function expectMicrotasks(): void {
  mayHaveMicrotasks = true;
}

/** Watches this process's promises and uncaught errors. Returns a function that stops watching. */
function watchProcess(caught: (error: unknown) => void): () => void {
  const unhook = promiseHooks.createHook({ init: expectMicrotasks, settled: expectMicrotasks });
  process.on('unhandledRejection', caught).on('uncaughtException', caught);
  return () => {
    unhook();
    process.off('unhandledRejection', caught).off('uncaughtException', caught);
  };
}

export class Events {
  /** Microseconds since the run began. */
  now = 0;
  /** Number of events run. */
  count = 0;
  trace = 0;
  readonly world: Actor = { number: 0, alive: true, paused: false, backlog: [] };
  #current: Actor = this.world;
  #order = 0;
  /** An event has run, and its microtasks may still be pending. */
  #isEventUnfinished = false;
  readonly #heap = new Heap<SimEvent>(
    (a, b) => a.at < b.at || (a.at === b.at && a.order < b.order),
  );
  /** Called when an actor's code throws. */
  onError: (actor: Actor, error: unknown) => void = () => {};
  /** Called after each event and all its microtasks. */
  afterEvent: (actor: Actor) => void = () => {};

  get current(): Actor {
    return this.#current;
  }

  /** Schedules `run` in `wait` microseconds. Set `run` of the result to null to cancel. */
  schedule(wait: number, actor: Actor, run: () => void): SimEvent {
    const at = this.now + Math.max(0, Math.round(wait));
    const event = { at, order: this.#order++, actor, run, fromClient: false };
    this.#heap.push(event);
    return event;
  }

  /**
   * Runs the events that waited during the pause. With `clientsFirst`, bytes of clients come first.
   */
  resume(actor: Actor, clientsFirst = false): void {
    actor.paused = false;
    const waited = actor.backlog.splice(0);
    if (clientsFirst) waited.sort((a, b) => Number(b.fromClient) - Number(a.fromClient));
    for (const event of waited) {
      event.at = this.now;
      event.order = this.#order++;
      this.#heap.push(event);
    }
  }

  mix(value: number): void {
    this.trace = Math.imul(this.trace ^ value, 0x9e3779b1) ^ (this.trace >>> 15);
  }

  caught(error: unknown): void {
    this.onError(this.#current, error);
  }

  /** Resolves once `done` returns true; it is called after every event. */
  run(done: () => boolean): Promise<void> {
    return new Promise((resolve, reject) => {
      const unwatch = watchProcess((error) => this.caught(error));
      const loop = (): void => {
        try {
          if (!this.#runSome(done)) {
            yieldToNode(loop);
            return;
          }
          unwatch();
          resolve();
        } catch (error) {
          unwatch();
          reject(error);
        }
      };
      yieldToNode(loop);
    });
  }

  /** False when microtasks have to run before the next event. */
  #runSome(done: () => boolean): boolean {
    // The previous event and its microtasks are finished.
    if (this.#isEventUnfinished) this.#finish();
    while (!done()) {
      const event = this.#heap.pop();
      if (event === undefined) throw new Error('no events are left');
      this.now = event.at;
      const { actor, run } = event;
      if (run === null || !actor.alive) continue;
      if (actor.paused) {
        actor.backlog.push(event);
        continue;
      }
      this.#begin(actor);
      try {
        run();
      } catch (error) {
        this.onError(actor, error);
      }
      if (mayHaveMicrotasks) return false;
      this.#finish();
    }
    return true;
  }

  #begin(actor: Actor): void {
    this.count++;
    this.#current = actor;
    this.#isEventUnfinished = true;
    this.mix(this.now + actor.number * 7);
    mayHaveMicrotasks = false;
  }

  #finish(): void {
    const actor = this.#current;
    this.#current = this.world;
    this.#isEventUnfinished = false;
    this.afterEvent(actor);
  }
}
