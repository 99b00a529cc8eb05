// One run of a simulated program: its clock and randomness. It can freeze and crash. Everything
// that reaches it from outside goes through receive(), so that it stops with its timers.

import type { Entropy } from '../../../src/platform/crypto/entropy.js';
import type { Clock, Timer } from '../../../src/platform/time/clock.js';
import { entropyFrom } from '../cluster/entropy.js';
import { EPOCH, type EventOwner, type LoopEvent, type SimLoop } from './loop.js';

export class SimProcess implements Clock, EventOwner {
  readonly name: string;
  readonly loop: SimLoop;
  readonly entropy: Entropy;
  /** What the kernel does when the process dies, such as closing its sockets. */
  readonly onCrash = new Set<() => void>();
  #state: 'running' | 'frozen' | 'crashed' = 'running';
  /** The events that came due while the process was frozen, oldest first. */
  #overdue: LoopEvent[] = [];
  #timers: { readonly event: LoopEvent; readonly ms: number }[] = [];
  #timersMax = 0;

  constructor(loop: SimLoop, name: string) {
    this.loop = loop;
    this.name = name;
    this.entropy = entropyFrom(loop.newRng());
  }

  get state(): 'running' | 'frozen' | 'crashed' {
    return this.#state;
  }

  now(): number {
    return EPOCH + Math.floor(this.loop.now);
  }

  monotonic(): number {
    return this.loop.now;
  }

  /** As in Node, a timer takes at least a millisecond. */
  after(ms: number, run: () => void): Timer {
    const event = this.loop.after(Math.max(1, ms), run, this);
    if (this.#timers.length >= this.#timersMax) this.#forgetDoneTimers();
    this.#timers.push({ event, ms });
    return event;
  }

  /** Describes the timers that would keep a real process alive. */
  pendingTimers(): string[] {
    this.#forgetDoneTimers();
    return this.#timers.map(({ event, ms }) => `${ms} ms: ${String(event.action).slice(0, 100)}`);
  }

  #forgetDoneTimers(): void {
    this.#timers = this.#timers.filter(({ event }) => event.action !== null);
    this.#timersMax = 2 * this.#timers.length + 100;
  }

  every(ms: number, run: () => void): Timer {
    const fire = (): void => {
      timer = this.after(ms, fire);
      run();
    };
    let timer = this.after(ms, fire);
    return { cancel: () => timer.cancel() };
  }

  endOfTurn(run: () => void): void {
    this.receive(0, run);
  }

  soon(run: () => void): void {
    void Promise.resolve().then(run);
  }

  /** Runs `run` in this process after `ms`, or when it thaws. */
  receive(ms: number, run: () => void): Timer {
    return this.loop.after(ms, run, this);
  }

  /** Starts `work` in this process. The promise never settles if the process crashes. */
  run<T>(work: () => T | Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.receive(0, () => void (async () => work())().then(resolve, reject));
    });
  }

  dispatch(event: LoopEvent): void {
    if (this.#state === 'crashed') return;
    if (this.#state === 'frozen' || this.#overdue.length > 0) this.#overdue.push(event);
    else event.fire();
  }

  freeze(): void {
    if (this.#state === 'running') this.#state = 'frozen';
  }

  thaw(): void {
    if (this.#state !== 'frozen') return;
    this.#state = 'running';
    this.#catchUp();
  }

  crash(): void {
    this.#state = 'crashed';
    this.#overdue = [];
    for (const cleanUp of [...this.onCrash]) cleanUp();
    this.onCrash.clear();
  }

  #catchUp(): void {
    if (this.#overdue.length === 0) return;
    this.loop.after(0, () => {
      if (this.#state !== 'running') return;
      this.loop.current = this;
      this.#overdue.shift()?.fire();
      this.#catchUp();
    });
  }
}
