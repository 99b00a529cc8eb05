// Imports from primaries that are in use: copies their snapshots, replicates their writes, and
// finishes with the cutover.

import { rmSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { OperationalError } from '../../base/errors.js';
import type { ImportStatus } from '../../store/commands/spec.js';
import { CliError } from '../frame/errors.js';
import { type CutoverReport, cutOver } from './cutover.js';
import { DataSurvey } from './data-survey.js';
import { Feed } from './feed.js';
import type { ImportJob } from './job.js';
import { ActiveWriterError, type BatchObserver, PartCutover } from './part-cutover.js';
import { readInBatches, sendRdb } from './rdb-keys.js';
import type { SyncStart } from './replica-link.js';
import { tempFileError } from './spool.js';
import { type KeyCommand, UnfollowableError } from './stream-parser.js';
import { WriteFence } from './write-fence.js';

const LAG_CHECK_MS = 250;
const INPUT_WAIT_MS = 20;
/** The cutover waits until the replication lag is below this. */
const LAG_BYTES_MAX = 1024 * 1024;
/** Stored instead of a replication ID for several primaries, whose offsets are added up. */
const CLUSTER_REPLICATION_ID = 'cluster';
const FENCED_MESSAGE = 'The source still refuses writes because of an earlier cutover.';
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

export interface CutoverTrigger {
  /** Polled until it is true. */
  readonly isSet: boolean;
  /** Throws if the trigger can no longer be set. */
  checkReachable?(): void;
  /** Asks the operator again after a cancelled cutover. Returns false if nobody can be asked. */
  rearm(reason: string): boolean;
}

export class LiveImport {
  readonly #job: ImportJob;
  readonly #feeds: Feed[] = [];
  /** Undo hints for the sources that an earlier attempt left fenced. */
  readonly #undoHints: string[] = [];
  #appliedSinceReport = 0;
  #isCuttingOver = false;

  constructor(job: ImportJob) {
    this.#job = job;
  }

  /** Downloads the snapshots and checks them. */
  rehearse(): Promise<void> {
    return this.#withFeeds(async () => {
      await this.#startFeeds(null);
      await this.#surveySnapshots();
    });
  }

  async run(trigger: CutoverTrigger): Promise<CutoverReport> {
    const { primaries, target } = this.#job;
    for (const source of target.part === null ? primaries.sources : []) {
      const fence = await WriteFence.of(source);
      if (fence.wasClosed) this.#undoHints.push(fence.undoHint);
    }
    try {
      return await this.#withFeeds(() => this.#run(trigger));
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      // A resumed import would meet the same command again.
      if (error instanceof UnfollowableError) await target.markDiverged();
      const hints = this.#undoHints.filter((hint) => !error.message.includes(hint));
      if (hints.length > 0) error.message = [error.message, FENCED_MESSAGE, ...hints].join('\n');
      throw error;
    }
  }

  async #run(trigger: CutoverTrigger): Promise<CutoverReport> {
    trigger.checkReachable?.();
    await this.#synchronize();
    for (;;) {
      await this.#replicate(trigger);
      this.#isCuttingOver = true;
      try {
        return await this.#cutOver();
      } catch (error) {
        if (!(error instanceof ActiveWriterError && trigger.rearm(error.message))) throw error;
        this.#isCuttingOver = false;
      }
    }
  }

  #cutOver(): Promise<CutoverReport> {
    const { primaries, target } = this.#job;
    const feeds = this.#feeds;
    const catchUp = (observe?: BatchObserver): Promise<void> =>
      this.#untilCaughtUp(() => this.#applyNextBatch(observe));
    if (target.part === null) return cutOver({ primaries, target, feeds, catchUp });
    const skip = (observe: BatchObserver): Promise<void> =>
      this.#untilCaughtUp(async () => observe(await this.#readNextBatch()));
    return new PartCutover(this.#job, target.part, { feeds, catchUp, skip }).run();
  }

  async #withFeeds<Result>(work: () => Promise<Result>): Promise<Result> {
    const { sources } = this.#job.primaries;
    const prefix = join(tmpdir(), 'helios-import-');
    const directory = await mkdtemp(prefix).catch((error: Error) => {
      throw tempFileError(prefix, error);
    });
    const onSignal = (signal: NodeJS.Signals): void => {
      // An interrupted cutover could leave both sides read-only. A second signal still exits,
      // except for SIGHUP, which a closing terminal can send twice.
      if (!this.#isCuttingOver || signal !== 'SIGHUP') process.off(signal, onSignal);
      if (this.#isCuttingOver) return;
      rmSync(directory, { recursive: true, force: true });
      process.kill(process.pid, signal);
    };
    for (const signal of SIGNALS) process.on(signal, onSignal);
    try {
      for (const [at, source] of sources.entries()) {
        const role = sources.length === 1 ? 'only' : at === 0 ? 'first' : 'further';
        this.#feeds.push(await Feed.open(source, role, join(directory, String(at))));
      }
      return await work();
    } finally {
      for (const signal of SIGNALS) process.off(signal, onSignal);
      await Promise.all(this.#feeds.map((feed) => feed.close()));
      await rm(directory, { recursive: true, force: true, maxRetries: 2 });
    }
  }

  #startFeeds(known: ImportStatus | null): Promise<SyncStart[]> {
    const { target, progress } = this.#job;
    let received = 0;
    const onBytes = (bytes: number): void => {
      received += bytes;
      progress(`${Math.floor(received / 2 ** 20)} MB of the snapshot received`);
    };
    progress('waiting for the source');
    return Promise.all(this.#feeds.map((feed) => feed.start(known, target.part, onBytes)));
  }

  get #totalOffset(): number {
    return sum(this.#feeds.map(({ offset }) => offset));
  }

  /** Resumes the previous import if possible, and otherwise copies all keys. */
  async #synchronize(): Promise<void> {
    const { previous, target, beforeCopy } = this.#job;
    const isSingle = this.#feeds.length === 1;
    const known = isSingle && previous !== null && canResume(previous) ? previous : null;
    const [start] = await this.#startFeeds(known);
    if (start!.isFull) {
      await this.#copySnapshots();
    } else {
      target.resume(known!);
      await beforeCopy();
      // The replication ID changes only after a failover.
      if (start!.stream === known!.stream) return;
    }
    await target.follow(isSingle ? start!.stream : CLUSTER_REPLICATION_ID, this.#totalOffset);
  }

  async #surveySnapshots(): Promise<{ survey: DataSurvey; libraries: readonly string[] }> {
    const { part } = this.#job.target;
    const survey = new DataSurvey(this.#job);
    const libraries: string[] = [];
    for (const { rdbPath, source } of this.#feeds) {
      const reading = readInBatches(rdbPath, part, survey.unsupported, (keys) => survey.add(keys));
      const codes = await reading.catch((error: unknown) => {
        if (!(error instanceof OperationalError)) throw error;
        throw new CliError(error.message.replace(rdbPath, source.address));
      });
      libraries.push(...codes);
      if (survey.unsupported.isEnd) break;
    }
    await survey.conclude();
    return { survey, libraries: [...new Set(libraries)] };
  }

  /** The target is not changed until every snapshot has passed its checks. */
  async #copySnapshots(): Promise<void> {
    const { name, previous, primaries, target, progress, beforeCopy } = this.#job;
    const { survey, libraries } = await this.#surveySnapshots();
    await beforeCopy();
    await target.begin(name, [...(await primaries.keyCounts()).keys()]);
    if (previous !== null) await target.checkMemory(survey.size, false);
    if (target.part === null) await target.loadLibraries(libraries);
    let copied = 0;
    for (const { rdbPath } of this.#feeds) {
      await sendRdb(rdbPath, target, (sent) => {
        copied += sent;
        progress(`${copied} of ${survey.keys} keys copied`);
      });
      await rm(rdbPath);
    }
  }

  /** The commands that have arrived. Waits briefly if there are none. */
  async #readNextBatch(): Promise<readonly KeyCommand[]> {
    const { databases } = this.#job.target;
    const waitMs = this.#feeds.some(({ hasBacklog }) => hasBacklog) ? 0 : INPUT_WAIT_MS;
    return (await Promise.all(this.#feeds.map((feed) => feed.read(waitMs, databases)))).flat();
  }

  async #applyNextBatch(observe?: BatchObserver): Promise<void> {
    const { target } = this.#job;
    const feeds = this.#feeds;
    const commands = await this.#readNextBatch();
    if (this.#totalOffset === target.offset) return;
    await observe?.(commands);
    await target.apply(commands, this.#totalOffset, feeds[0]!.db);
    this.#appliedSinceReport += commands.length;
    for (const feed of feeds) feed.acknowledge();
  }

  #sourceOffsets(): Promise<number[]> {
    return Promise.all(this.#feeds.map(({ source }) => source.offset()));
  }

  async #untilCaughtUp(step: () => Promise<void>): Promise<void> {
    const ends = await this.#sourceOffsets();
    while (this.#feeds.some(({ offset }, at) => offset < ends[at]!)) await step();
  }

  async #replicate(trigger: CutoverTrigger): Promise<void> {
    for (let checkedAt = 0; ;) {
      await this.#applyNextBatch();
      const now = Date.now();
      if (now - checkedAt < LAG_CHECK_MS) continue;
      const lag = sum(await this.#sourceOffsets()) - this.#totalOffset;
      const rate = Math.round((1000 * this.#appliedSinceReport) / (now - checkedAt));
      this.#job.progress(`replicating: ${lag} bytes behind, ${rate} commands per second`);
      checkedAt = now;
      this.#appliedSinceReport = 0;
      if (lag < LAG_BYTES_MAX && trigger.isSet) return;
      trigger.checkReachable?.();
    }
  }
}

function canResume({ stream, offset, fault }: ImportStatus): boolean {
  return /^[0-9a-f]{40}$/.test(stream) && offset >= 0 && fault === '';
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0);
}
