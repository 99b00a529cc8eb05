// Sends heartbeats from a worker thread while the main thread cannot: during a long command or GC
// pause, or while its messages queue behind a large value. The worker watches the main thread's
// tick counter and uses separate connections. A stopped or partitioned process sends nothing.
// The worker never vouches for a main thread that waits for its disk: another member should lead.

import type { Connection } from '../../../platform/network/net.js';
import type { Clock, Timer } from '../../../platform/time/clock.js';

export interface LivenessTarget {
  readonly host: string;
  readonly port: number;
}

/** The heartbeat frame and its recipients. */
export interface LivenessOrder {
  readonly frame: Uint8Array;
  /** Sent instead while the main thread runs a script. */
  readonly scriptFrame?: Uint8Array;
  /** Sent while the main thread waits for its disk. It reports the fault, and is not a heartbeat. */
  readonly diskFrame?: Uint8Array | undefined;
  readonly to: readonly LivenessTarget[];
}

/** The main thread's handle to the worker. */
export interface LivenessThread {
  /** Call every `tickMs`. `delayed` is true if outgoing peer messages are backed up. */
  tick(delayed: boolean): void;
  /** The next tick is not due before this Unix time in ms. Both threads share the wall clock. */
  sleepUntil(time: number): void;
  /** Marks the main thread as running a script until its next tick. */
  enterScript(): void;
  order(order: LivenessOrder): void;
  /** Resolves when the thread has ended. */
  stop(): Promise<void>;
}

type LivenessClock = Pick<Clock, 'now' | 'every'>;

export type Connect = (to: LivenessTarget, opened: () => void) => Connection;

/** Expected ticks per poll. The main thread counts as stalled below half of this. */
const TICKS_PER_POLL = 10;
/** A main thread that has not ticked for this long is considered dead. */
const BUSY_MS_MAX = 30_000;
/** A higher limit during scripts, whose fuel budget takes longer on an overloaded host. */
const SCRIPT_MS_MAX = 600_000;
/** A sleeping main thread may be this many ticks late. */
const OVERSLEEP_TICKS = 4;
/** An announced sleep longer than this is ignored: the wall clock must have stepped back. */
const SLEEP_TICKS_MAX = 20;
const DELAYED_FLAG = 1;
const IN_SCRIPT_FLAG = 2;
/** Connections are closed if they stay unused or unopened for this many polls. */
const IDLE_POLLS_MAX = 10;

/** Shared memory that the main thread writes and the worker reads. */
export class MainThreadTicks {
  readonly words: Int32Array;

  constructor(words: Int32Array = new Int32Array(new SharedArrayBuffer(12))) {
    this.words = words;
  }

  get count(): number {
    return Atomics.load(this.words, 0);
  }

  get delayed(): boolean {
    return (Atomics.load(this.words, 1) & DELAYED_FLAG) !== 0;
  }

  get inScript(): boolean {
    return (Atomics.load(this.words, 1) & IN_SCRIPT_FLAG) !== 0;
  }

  sleepUntil(time: number): void {
    Atomics.store(this.words, 2, time);
  }

  /** The rest of the announced sleep; negative after its end. The stored time wraps at 32 bits. */
  sleepMsLeft(now: number): number {
    return (Atomics.load(this.words, 2) - now) | 0;
  }

  enterScript(): void {
    // Only this thread writes the word, so a plain read is current.
    if ((this.words[1]! & IN_SCRIPT_FLAG) === 0) Atomics.or(this.words, 1, IN_SCRIPT_FLAG);
  }

  tick(delayed: boolean): void {
    Atomics.add(this.words, 0, 1);
    Atomics.store(this.words, 1, delayed ? DELAYED_FLAG : 0);
  }
}

interface HeartbeatLink {
  readonly connection: Connection;
  open: boolean;
  /** Number of polls since this connection was opened or last used. */
  idle: number;
}

/** The worker thread's polling loop. */
export class Liveness {
  readonly #mainTicks: MainThreadTicks;
  readonly #connect: Connect;
  readonly #pollDiskWait: () => boolean;
  readonly #clock: LivenessClock;
  readonly #tickMs: number;
  readonly #timer: Timer;
  readonly #pollMs: number;
  readonly #links = new Map<string, HeartbeatLink>();
  #heartbeat: LivenessOrder = { frame: new Uint8Array(), to: [] };
  #lastTickCount = 0;
  #pollsWithoutTick = 0;
  #waitsForDisk = false;

  constructor(
    main: MainThreadTicks,
    tickMs: number,
    clock: LivenessClock,
    connect: Connect,
    pollDiskWait: () => boolean = () => false,
  ) {
    const pollMs = TICKS_PER_POLL * tickMs;
    this.#mainTicks = main;
    this.#connect = connect;
    this.#pollDiskWait = pollDiskWait;
    this.#clock = clock;
    this.#tickMs = tickMs;
    this.#pollMs = pollMs;
    this.#timer = clock.every(pollMs, () => this.#poll());
  }

  get hasConnections(): boolean {
    return this.#links.size > 0;
  }

  order(order: LivenessOrder): void {
    this.#heartbeat = order;
  }

  stop(): void {
    this.#timer.cancel();
    for (const { connection } of this.#links.values()) connection.destroy();
  }

  #poll(): void {
    const { count, delayed, inScript } = this.#mainTicks;
    // The counter wraps around as an int32.
    const newTicks = (count - this.#lastTickCount) | 0;
    this.#lastTickCount = count;
    this.#pollsWithoutTick = newTicks === 0 ? this.#pollsWithoutTick + 1 : 0;
    const late = delayed || (newTicks < TICKS_PER_POLL / 2 && !this.#isMainAsleep);
    const pollsMax = Math.ceil((inScript ? SCRIPT_MS_MAX : BUSY_MS_MAX) / this.#pollMs);
    this.#waitsForDisk = this.#pollDiskWait();
    if (this.#waitsForDisk) {
      const { diskFrame } = this.#heartbeat;
      if (diskFrame !== undefined) for (const to of this.#heartbeat.to) this.#send(to, diskFrame);
    } else if (late && this.#pollsWithoutTick <= pollsMax) {
      const { frame, scriptFrame = frame } = this.#heartbeat;
      for (const to of this.#heartbeat.to)
        this.#send(to, inScript && newTicks === 0 ? scriptFrame : frame);
    }
    for (const link of this.#links.values()) {
      if (++link.idle > IDLE_POLLS_MAX) link.connection.destroy();
    }
  }

  get #isMainAsleep(): boolean {
    const ticksLeft = this.#mainTicks.sleepMsLeft(this.#clock.now()) / this.#tickMs;
    return ticksLeft >= -OVERSLEEP_TICKS && ticksLeft <= SLEEP_TICKS_MAX;
  }

  #send(to: LivenessTarget, frame: Uint8Array): void {
    const name = `${to.host}:${to.port}`;
    const link = this.#links.get(name) ?? this.#dial(name, to);
    // Do not queue frames for a peer that is not reading.
    if (!link.open || link.connection.pendingBytes > 0) return;
    link.idle = 0;
    link.connection.write(frame);
  }

  #dial(name: string, to: LivenessTarget): HeartbeatLink {
    const connection = this.#connect(to, () => {
      link.open = true;
      link.idle = 0;
      if (!this.#waitsForDisk) connection.write(this.#heartbeat.frame);
    });
    const link: HeartbeatLink = { connection, open: false, idle: 0 };
    this.#links.set(name, link);
    connection.onData(() => {});
    connection.onClose(() => this.#links.delete(name));
    return link;
  }
}
