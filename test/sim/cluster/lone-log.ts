// A log store alone on a simulated disk, with an account of what it has acknowledged.

import type { Clock } from '../../../src/platform/time/clock.js';
import { Rng } from '../../../src/store/base/rng.js';
import { openLogStore, type RecoveredLog } from '../../../src/store/storage/log-recovery.js';
import type {
  AppendItem,
  LogStore,
  LogStoreOptions,
} from '../../../src/store/storage/log-store.js';
import { encodeRecord } from '../../../src/store/storage/record.js';
import { RING_NAME } from '../../../src/store/storage/ring/frame.js';
import { type DiskOptions, healthyDiskState, SimDisk } from './disk.js';
import { type EpisodeContext, expect, until } from './episode.js';
import type { Actor } from './events.js';

export const LOG_DIRECTORY = '/data/appendonlydir';
export const RING_PATH = `${LOG_DIRECTORY}/${RING_NAME}`;

export class LoneLog {
  readonly disk: SimDisk;
  readonly rng: Rng;
  /** The number of appended records that must survive. */
  acknowledged = 0;
  readonly #context: EpisodeContext;
  readonly #appended: AppendItem[] = [];
  #process: Actor = { number: 1, alive: false, paused: false, backlog: [] };
  #term = 1;
  #usesRing = false;

  constructor(context: EpisodeContext, options: DiskOptions, seed: number) {
    this.#context = context;
    this.rng = new Rng(seed);
    this.disk = new SimDisk(context.events, options, new Rng(seed + 1));
    this.disk.onLastOperation = () => this.kill();
  }

  kill(): void {
    this.#process.alive = false;
  }

  /**
   * Opens the log in a new process, runs `work`, and kills the process. Resolves with null if the
   * process dies first.
   */
  async run<T>(
    work: (log: RecoveredLog) => Promise<T> | T,
    options: Partial<LogStoreOptions> = {},
  ): Promise<T | Error | null> {
    const process: Actor = { number: 1, alive: true, paused: false, backlog: [] };
    this.#process = process;
    const { events } = this.#context;
    const soon = (run: () => void): void => void events.schedule(0, process, run);
    let result: T | Error | null = null;
    const end = (outcome: T | Error): void => {
      if (process.alive) result = outcome;
      process.alive = false;
    };
    openLogStore({
      disk: this.disk.of(process),
      clock: { monotonic: () => events.now / 1000, soon } as Clock,
      directory: '/data',
      owner: 'owner',
      fsync: 'every',
      onFatal: end,
      expectsRing: this.#usesRing,
      saveRingUse: async (usesRing) => {
        await this.disk.step(process, 'sync');
        this.#usesRing = usesRing;
      },
      ...options,
    })
      .then(work)
      .then(end, end);
    await until(this.#context, 'the log hangs', () => !process.alive);
    Object.assign(this.disk.faultState, healthyDiskState());
    return result;
  }

  /** Appends a record, which replaces the last `replaced` ones. */
  append(store: LogStore, bytes: number, replaced = 0): Promise<void> {
    const process = this.#process;
    const index = Math.max(1, store.lastIndex + 1 - replaced);
    const term = replaced > 0 ? ++this.#term : this.#term;
    const seed = 1e9 + this.rng.below(1e9);
    const payload = Buffer.from(`*1\r\n$${bytes}\r\n${''.padEnd(bytes, `${seed},`)}\r\n`);
    const runs = [{ node: 'n', incarnation: 1, firstSeq: 1, count: 1, watchIndex: 0, user: 0 }];
    const header = { index, term, kind: 'batch', time: 1, seed, outOfMemory: false } as const;
    const item = { index, term, bytes: encodeRecord({ ...header, runs, payload }, [payload]) };
    const count = this.#appended.push(item);
    return new Promise((resolve) =>
      store.append([item], () => {
        if (!process.alive) return;
        if (store.fsync === 'every') this.acknowledged = count;
        resolve();
      }),
    );
  }

  /** The log must be as it was after the last acknowledged append, or after a later one. */
  expectComplete(found: RecoveredLog | Error | null): void {
    expect(found !== null && !(found instanceof Error), `the log does not open: ${found}`);
    const { records } = found as RecoveredLog;
    const count = this.#appended.findIndex(({ bytes }) => records.at(-1)?.bytes.equals(bytes)) + 1;
    expect(count >= this.acknowledged, 'an acknowledged record is lost');
    const expected: AppendItem[] = [];
    for (const item of this.#appended.slice(0, count)) expected.splice(item.index - 1, count, item);
    const isEqual = records.every(({ bytes }, at) => bytes.equals(expected[at]!.bytes));
    expect(isEqual, 'the log has a record that was replaced');
    // A member votes with the log that it has recovered.
    this.acknowledged = count;
  }

  read(path: string): Buffer {
    return this.disk.inode(path)!.read(0, Infinity);
  }

  /** Replaces a file durably, as an operator's copy does. */
  write(path: string, bytes: Buffer): void {
    const inode = this.disk.inode(path)!;
    inode.truncate(0);
    inode.append([bytes]);
    inode.sync();
  }
}
