// Gives memory back after most of the data was deleted, and when a node has nothing to do after it
// was busy. V8 looks for garbage when memory is allocated, so in a quiet process it would stay.
// Only in a quiet process V8 also makes the space for new objects smaller.

import { type ProcessFacts, SMALL_HEAP } from '../../../platform/process.js';

/** Less than this is not worth a collection, bytes. */
const WORTH = 32 * 2 ** 20;
/** Longest time between two collections, checks. */
const PAUSE_MAX = 32;
/** Processor time that a quiet node takes at most between two checks; a snapshot takes more. */
const QUIET_SECONDS = 0.08;
/**
 * After so many quiet checks garbage is collected, and that much later again. V8 makes its space
 * smaller at the second time, if little was allocated since the first and for five seconds.
 */
const QUIET_CHECKS = 6;
/**
 * V8 also drops compiled code then, and the next work pays up to some seconds for it. So a pause
 * has to be as long as the work since the last collection, or so many checks. If work comes back
 * within them, the next pause has to be twice as long.
 */
const SOON_CHECKS = 300;
/** Nothing else runs during a collection, which takes about 1 ms for each MB that is left. */
const LEFT_MAX = 128 * 2 ** 20;
/**
 * A busy node postpones the collection of this much garbage until it is quiet. A queue that has
 * just drained still needs its compiled code, and will soon need the memory again.
 */
const BUSY_GARBAGE_MAX = 256 * 2 ** 20;

type Runtime = Pick<ProcessFacts, 'collectGarbage' | 'keepCode' | 'cpu' | 'memory'>;

export class ReleasedMemory {
  readonly #process: Runtime;
  readonly #usedAtStart: number;
  /** The most data there was since the last release, bytes. */
  #most = 0;
  /** At this size the data has grown back, and the release is cancelled. */
  #refilled = 0;
  /** Checks from the last collection to the next one; 0 if there is nothing to collect. */
  #pause = 0;
  #wait = 0;
  /** Processor time until the last check, seconds. */
  #seconds = 0;
  /** Checks since the node had something to do. */
  #quiet = Number.POSITIVE_INFINITY;
  /** Quiet checks before the first collection. */
  #patience = QUIET_CHECKS;
  /** Checks with work since the last such pause. */
  #worked = 0;
  /** Null at first: an earlier server of this process may have told the runtime something. */
  #keepsCode: boolean | null = null;

  constructor(process: Runtime) {
    this.#process = process;
    this.#usedAtStart = process.memory().used;
  }

  /** To be called once a second with the bytes of all data. */
  check(bytes: number): void {
    this.#afterWork(bytes);
    this.#afterDeletion(bytes);
  }

  #afterWork(bytes: number): void {
    const seconds = this.#cpuSeconds();
    const isBusy = seconds - this.#seconds > QUIET_SECONDS;
    this.#seconds = seconds;
    if (isBusy && this.#quiet >= this.#patience) {
      this.#patience = this.#quiet < SOON_CHECKS ? 2 * this.#quiet : QUIET_CHECKS;
      this.#worked = 0;
    }
    if (isBusy) this.#patience = Math.max(this.#patience, Math.min(++this.#worked, SOON_CHECKS));
    this.#quiet = isBusy ? 0 : this.#quiet + 1;
    if (this.#quiet <= 1) this.#tellRuntime(bytes);
    const isTime = this.#quiet === this.#patience || this.#quiet === this.#patience + QUIET_CHECKS;
    if (isTime && this.#process.memory().heapUsed < SMALL_HEAP) this.#collect();
  }

  /**
   * V8 would give memory back in much shorter pauses. That is left to it only if the heap is not
   * small. With little data, most of a large one is garbage.
   */
  #tellRuntime(bytes: number): void {
    const keeps = bytes < SMALL_HEAP / 2 || this.#process.memory().heapUsed < SMALL_HEAP;
    if (keeps !== this.#keepsCode) this.#process.keepCode?.(keeps);
    this.#keepsCode = keeps;
  }

  /** The time that this takes is not work. */
  #collect(): void {
    const before = this.#cpuSeconds();
    this.#process.collectGarbage();
    this.#seconds += this.#cpuSeconds() - before;
  }

  #cpuSeconds(): number {
    const { user, system } = this.#process.cpu();
    return user + system;
  }

  /**
   * A collection takes time for what is left in the heap, so that has to be little, and less than
   * what it frees. It is repeated while something still refers to what was deleted, such as a
   * snapshot that is being written.
   */
  #afterDeletion(bytes: number): void {
    this.#most = Math.max(this.#most, bytes);
    if (this.#most - bytes >= Math.max(WORTH, bytes)) {
      this.#refilled = (this.#most + bytes) / 2;
      this.#most = bytes;
      this.#pause = this.#wait = 1;
    }
    if (this.#pause === 0 || --this.#wait > 0) return;
    const needed = this.#usedAtStart + 2 * bytes + WORTH;
    const { used, heapUsed } = this.#process.memory();
    const isLong = Math.min(bytes, heapUsed) > LEFT_MAX;
    if (this.#pause > PAUSE_MAX || used < needed || isLong || bytes >= this.#refilled) {
      this.#pause = 0;
      return;
    }
    if (this.#quiet === 0 && used < needed + BUSY_GARBAGE_MAX) return;
    this.#collect();
    this.#pause *= 2;
    this.#wait = this.#pause;
  }
}
