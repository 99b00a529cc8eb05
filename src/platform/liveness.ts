// Shows the other members that this process is alive while its main thread cannot: it executes a
// long command or collects garbage, or its messages wait behind a large value. A second thread
// counts the main thread's ticks. When there are too few, it sends them a frame, on connections of
// its own. A process that is stopped, killed or cut off sends none.

import type { Clock, Timer } from './clock.js';
import type { Connection } from './net.js';

export interface LivenessTarget {
  readonly host: string;
  readonly port: number;
}

/** What to send, and to whom. */
export interface LivenessOrder {
  readonly frame: Uint8Array;
  /** Sent instead while the main thread runs a script. */
  readonly scriptFrame?: Uint8Array;
  readonly to: readonly LivenessTarget[];
}

/** The second thread, as the main thread sees it. */
export interface LivenessThread {
  /** To be called each `tickMs`. `delayed`: messages to a member wait behind others. */
  tick(delayed: boolean): void;
  /** The main thread starts a script. This holds until the next tick. */
  enterScript(): void;
  order(order: LivenessOrder): void;
  /** Resolves when the thread has ended. */
  stop(): Promise<void>;
}

export type Connect = (to: LivenessTarget, opened: () => void) => Connection;

/** Ticks of the main thread between two looks at it. With less than half of them it is late. */
const TICKS_PER_LOOK = 10;
/** A main thread that has not ticked for this long is considered dead. */
const BUSY_MS_MAX = 30_000;
/** The same during a script. Its budget counts steps, which take longer on an overloaded host. */
const SCRIPT_MS_MAX = 600_000;
const DELAYED = 1;
const IN_SCRIPT = 2;
/** Connections are closed if they stay unused or unopened for this many polls. */
const IDLE_LOOKS_MAX = 10;

/** Written by the main thread, read by the other one. */
export class MainTicks {
  readonly words: Int32Array;

  constructor(words: Int32Array = new Int32Array(new SharedArrayBuffer(8))) {
    this.words = words;
  }

  get count(): number {
    return Atomics.load(this.words, 0);
  }

  get delayed(): boolean {
    return (Atomics.load(this.words, 1) & DELAYED) !== 0;
  }

  get inScript(): boolean {
    return (Atomics.load(this.words, 1) & IN_SCRIPT) !== 0;
  }

  enterScript(): void {
    // Only this thread writes the word, so a plain read is current.
    if ((this.words[1]! & IN_SCRIPT) === 0) Atomics.or(this.words, 1, IN_SCRIPT);
  }

  tick(delayed: boolean): void {
    Atomics.add(this.words, 0, 1);
    Atomics.store(this.words, 1, delayed ? DELAYED : 0);
  }
}

interface Line {
  readonly connection: Connection;
  open: boolean;
  /** Looks since it was dialed or used. */
  idle: number;
}

/** What runs in the second thread. */
export class Liveness {
  readonly #main: MainTicks;
  readonly #connect: Connect;
  readonly #timer: Timer;
  readonly #lookMs: number;
  readonly #lines = new Map<string, Line>();
  #order: LivenessOrder = { frame: new Uint8Array(), to: [] };
  #ticks = 0;
  /** Looks since the main thread's last tick. */
  #looksWithoutTick = 0;

  constructor(main: MainTicks, tickMs: number, clock: Clock, connect: Connect) {
    const lookMs = TICKS_PER_LOOK * tickMs;
    this.#main = main;
    this.#connect = connect;
    this.#lookMs = lookMs;
    this.#timer = clock.every(lookMs, () => this.#look());
  }

  order(order: LivenessOrder): void {
    this.#order = order;
  }

  stop(): void {
    this.#timer.cancel();
    for (const { connection } of this.#lines.values()) connection.destroy();
  }

  #look(): void {
    const { count, delayed, inScript } = this.#main;
    // The counter begins again at -(2 ** 31).
    const made = (count - this.#ticks) | 0;
    this.#ticks = count;
    this.#looksWithoutTick = made === 0 ? this.#looksWithoutTick + 1 : 0;
    const late = delayed || made < TICKS_PER_LOOK / 2;
    const looksMax = Math.ceil((inScript ? SCRIPT_MS_MAX : BUSY_MS_MAX) / this.#lookMs);
    if (late && this.#looksWithoutTick <= looksMax) {
      const { frame, scriptFrame = frame } = this.#order;
      for (const to of this.#order.to) this.#send(to, inScript && made === 0 ? scriptFrame : frame);
    }
    for (const line of this.#lines.values()) {
      if (++line.idle > IDLE_LOOKS_MAX) line.connection.destroy();
    }
  }

  #send(to: LivenessTarget, frame: Uint8Array): void {
    const name = `${to.host}:${to.port}`;
    const line = this.#lines.get(name) ?? this.#dial(name, to);
    // The receiver does not read: it is as busy as this process.
    if (!line.open || line.connection.pendingBytes > 0) return;
    line.idle = 0;
    line.connection.write(frame);
  }

  #dial(name: string, to: LivenessTarget): Line {
    const connection = this.#connect(to, () => {
      line.open = true;
      line.idle = 0;
      connection.write(this.#order.frame);
    });
    const line: Line = { connection, open: false, idle: 0 };
    this.#lines.set(name, line);
    connection.onData(() => {});
    connection.onClose(() => this.#lines.delete(name));
    return line;
  }
}
