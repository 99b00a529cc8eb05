// Makes hard states and entries durable, each in its own store, in the order of submission. A hard
// state is durable before the entries submitted after it are written: an entry must never be on
// disk with a term that the node does not know after a crash.

import { assert } from '../../../base/assert.js';
import { RingBuffer } from '../../../base/collections/ring-buffer.js';
import type { HardState } from '../../raft/types.js';

export interface DurableSinks {
  saveHardState(state: HardState): Promise<void>;
  /** `done`: the records are as durable as the fsync policy says. Completes in order. */
  appendRecords(records: readonly RecordBytes[], done: () => void): void;
  fatal(error: unknown): void;
}

export interface RecordBytes {
  readonly index: number;
  readonly bytes: Buffer;
  /** Rotate the log after this record, so that a snapshot here can replace the whole segment. */
  readonly endsSegment?: boolean;
  /** Sync this record under any fsync policy. */
  readonly mustSync?: boolean;
  /** Lets a large commit go through the commit ring. */
  readonly hasLargeValue?: boolean;
}

interface DiskWrite {
  readonly hardState: HardState | null;
  readonly records: readonly RecordBytes[];
  readonly done: () => void;
  finished: boolean;
}

export class DurableStream {
  readonly #sinks: DurableSinks;
  /** Submitted and not completed, in order. */
  readonly #jobs = new RingBuffer<DiskWrite>();
  /** Jobs that wait for a hard state that is being saved. */
  readonly #held = new RingBuffer<DiskWrite>();
  #saving = false;
  #startedJobs = 0;
  #endedJobs = 0;

  constructor(sinks: DurableSinks) {
    this.#sinks = sinks;
  }

  /** Changes when the oldest job ends; null if there is no job. */
  get oldest(): number | null {
    return this.#jobs.length === 0 ? null : this.#endedJobs;
  }

  /**
   * `done`: this and everything submitted before is durable. It is called inside this call only if
   * there is nothing to write and no other job.
   */
  submit(hardState: HardState | null, records: readonly RecordBytes[], done: () => void): void {
    const job: DiskWrite = { hardState, records, done, finished: false };
    this.#jobs.push(job);
    // A `done` callback may submit after a save has ended but before the held jobs have started.
    if (this.#saving || this.#held.length > 0) this.#held.push(job);
    else this.#start(job);
  }

  #start(job: DiskWrite): void {
    assert(
      this.#jobs.at(this.#startedJobs - this.#endedJobs) === job,
      'disk writes start in order',
    );
    assert(!this.#saving, 'no disk write overtakes a hard state');
    this.#startedJobs++;
    if (job.hardState === null) {
      this.#append(job);
      return;
    }
    this.#saving = true;
    this.#sinks.saveHardState(job.hardState).then(
      () => {
        this.#saving = false;
        this.#append(job);
        while (this.#held.length > 0 && !this.#saving) this.#start(this.#held.shift()!);
      },
      (error) => this.#sinks.fatal(error),
    );
  }

  #append(job: DiskWrite): void {
    if (job.records.length === 0) this.#finish(job);
    else this.#sinks.appendRecords(job.records, () => this.#finish(job));
  }

  #finish(job: DiskWrite): void {
    job.finished = true;
    while (this.#jobs.peek()?.finished === true) {
      this.#endedJobs++;
      this.#jobs.shift()!.done();
    }
  }
}
