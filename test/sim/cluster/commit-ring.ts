// The profile `ring`: power fails at every disk operation of commits, wraps, truncations, rotations
// and the recovery itself. Then syncs fail, files are damaged, and copies are mixed.

import type { RecoveredLog } from '../../../src/store/storage/log-recovery.js';
import { incrName } from '../../../src/store/storage/manifest.js';
import {
  BLOCK_SECTORS,
  decodeSector,
  SECTOR_BYTES,
} from '../../../src/store/storage/ring/frame.js';
import { BaseRun } from './base-run.js';
import { type EpisodeContext, expect, failureOf } from './episode.js';
import { isCorruptionError } from './log-failures.js';
import { LOG_DIRECTORY, LoneLog, RING_PATH } from './lone-log.js';
import { configOf, nodeAddresses } from './node-config.js';
import { checkRingLifecycle } from './ring-lifecycle.js';

const SEGMENT_PATH = `${LOG_DIRECTORY}/${incrName(1)}`;
const BLOCK_BYTES = BLOCK_SECTORS * SECTOR_BYTES;
const STEPS = 24;

const reopen = (log: LoneLog) => log.run((recovered) => recovered);

export class CommitRingRun extends BaseRun {
  readonly #context: EpisodeContext = {
    events: this.events,
    net: this.net,
    runFor: (ms, done) => this.runFor(ms, done),
  };
  readonly #ringBytes = this.options.limits.ringBytes;

  protected async play(): Promise<void> {
    const failure = await failureOf(async () => {
      await this.#crashAtEveryOperation();
      for (let i = 0; i < 20; i++) await this.#failSync();
      for (let i = 0; i < 40; i++) await this.#damage();
      await this.#loseBothCopies();
      await this.#recoverUnsyncedFrame();
      await this.#frameSteadily();
      await this.#mixCopies();
      const place = nodeAddresses('10.0.0', 1)[0]!;
      const config = configOf(place, [place], this.options);
      await checkRingLifecycle(this.#context, this.makeHost(place), config);
    });
    if (failure !== '') this.fail(failure);
  }

  #newLog(seed = this.rng.uint32()): LoneLog {
    return new LoneLog(this.#context, this.options.disk, seed);
  }

  /** The log's seed decides the steps. */
  async #work(log: LoneLog, { store }: RecoveredLog, onStep = (_step: number) => {}) {
    const { rng } = log;
    const append = (replaced = 0) => log.append(store, rng.below(2 << rng.below(13)), replaced);
    await Promise.all([append(), store.createRing(this.#ringBytes)]);
    for (let step = 0; step < STEPS; step++) {
      onStep(step);
      const kind = rng.below(16);
      if (kind === 0) await Promise.all([append(), store.rotate()]);
      else if (kind === 1) await append(1 + rng.below(3));
      else if (kind === 2) await log.append(store, this.#ringBytes / 4);
      else if (kind === 3) await Promise.all([append(), append(), append()]);
      else if (kind === 4) await store.rotate();
      else {
        store.fsync = kind === 5 ? 'none' : 'every';
        await append();
        store.fsync = 'every';
      }
      this.count('acknowledged');
    }
    await store.close();
  }

  async #crashAtEveryOperation(): Promise<void> {
    const seed = this.rng.uint32();
    for (let operation = 1, isDone = false; !isDone; operation++) {
      const log = this.#newLog(seed);
      log.disk.faultState.operationsUntilCrash = operation;
      const outcome = await log.run((recovered) => this.#work(log, recovered));
      expect(!(outcome instanceof Error), `the log fails: ${outcome}`);
      isDone = outcome !== null;
      if (isDone) expect(!log.disk.inode(RING_PATH), 'a clean shutdown leaves the ring');
      this.count('fault crash at a disk operation');
      await this.#recover(log, this.rng.below(8) === 0);
    }
  }

  /** Power fails at every operation of the recovery, or at a random one. */
  async #recover(log: LoneLog, isExhaustive: boolean): Promise<void> {
    if (this.pick(true, false)) log.disk.loseUnsynced();
    let found: Awaited<ReturnType<typeof reopen>> = null;
    for (let operation = isExhaustive ? 1 : 20 + this.rng.below(40); found === null;) {
      log.disk.faultState.operationsUntilCrash = operation;
      found = await reopen(log);
      log.disk.loseUnsynced();
      operation += isExhaustive ? 1 : Infinity;
    }
    log.expectComplete(found);
    log.expectComplete(await reopen(log));
    expect(!log.disk.inode(RING_PATH), 'the frames of an earlier run stay');
  }

  async #failSync(): Promise<void> {
    const log = this.#newLog();
    const failingStep = this.rng.below(STEPS - 1);
    const outcome = await log.run((recovered) =>
      this.#work(log, recovered, (step) => {
        if (step === failingStep) log.disk.faultState.failSyncs = 1;
      }),
    );
    expect(outcome instanceof Error || log.disk.faults === 0, 'a failed sync is not fatal');
    if (log.disk.faults > 0) this.count('fault failed sync');
    await this.#recover(log, false);
  }

  /** Appends records with pauses, in which a background sync can finish. */
  async #appendSlowly(log: LoneLog, count: number, onAppend = (_at: number) => {}): Promise<void> {
    await log.run(async ({ store }) => {
      await store.createRing(this.#ringBytes);
      for (let at = 0; at < count; at++) {
        await log.append(store, 1000);
        await new Promise<void>((resolve) => this.later(200, resolve));
        onAppend(at);
      }
    });
  }

  async #frameSteadily(): Promise<void> {
    const log = this.#newLog();
    await this.#appendSlowly(log, 41);
    const ring = log.read(RING_PATH);
    const length = ring.length / SECTOR_BYTES;
    const seqs = Array.from({ length }, (_, sector) => decodeSector(ring, sector)!.seq);
    expect(Math.max(...seqs) === 40, 'a small commit waits for a sync of the segment');
  }

  async #damage(): Promise<void> {
    const log = this.#newLog();
    await this.#appendSlowly(log, 2 + this.rng.below(12));
    const segment = log.disk.inode(SEGMENT_PATH)!;
    const ring = log.disk.inode(RING_PATH)!;
    const { syncedSize } = segment;
    const isPowerCut = this.pick(true, true, false);
    if (isPowerCut) log.disk.loseUnsynced();
    const kind = this.pick('segment', 'ring', 'block', 'sector');
    const at = this.rng.below(kind === 'segment' ? segment.size : ring.size);
    const block = at - (at % BLOCK_BYTES);
    const isObsolete = (decodeSector(ring.read(block, SECTOR_BYTES), 0)?.offset ?? 0) < syncedSize;
    if (kind === 'block') ring.overwrite(block, Buffer.alloc(BLOCK_BYTES));
    else if (kind === 'sector')
      ring.overwrite(block + SECTOR_BYTES, ring.read(block, SECTOR_BYTES));
    else (kind === 'ring' ? ring : segment).rot(at, this.rng.below(8));
    this.count(`fault damaged ${kind}`);
    const image = (): Buffer => Buffer.concat(log.disk.files().map((path) => log.read(path)));
    const before = image();
    const found = await log.run((recovered) => recovered, { onDetachedRing: () => {} });
    const hasOtherCopy = kind === 'segment' ? at >= syncedSize : isObsolete || !isPowerCut;
    if (!isCorruptionError(found) || (hasOtherCopy && kind !== 'block')) log.expectComplete(found);
    else expect(image().equals(before), 'recovery changes a damaged log');
  }

  /** Zeros at the end of a segment look like a torn write, unless the ring contradicts that. */
  async #loseBothCopies(): Promise<void> {
    const log = this.#newLog();
    await this.#appendSlowly(log, 2);
    const segment = log.disk.inode(SEGMENT_PATH)!;
    segment.overwrite(segment.syncedSize, Buffer.alloc(segment.unsyncedBytes));
    log.disk.inode(RING_PATH)!.rot(SECTOR_BYTES - 1, 0);
    expect(isCorruptionError(await reopen(log)), 'a damaged last frame counts as torn');
  }

  /** The process dies before it has synced a frame, and power fails during the next start. */
  async #recoverUnsyncedFrame(): Promise<void> {
    for (let operation = 1, isDone = false; !isDone; operation++) {
      const log = this.#newLog();
      await log.run(async ({ store }) => {
        await log.append(store, 10);
        await store.createRing(this.#ringBytes);
        await log.append(store, 10);
        void log.append(store, 3000);
      });
      log.disk.faultState.operationsUntilCrash = operation;
      isDone = (await reopen(log)) !== null;
      log.disk.loseUnsynced();
      log.expectComplete(await reopen(log));
    }
  }

  /** Puts an older segment, or that of another log, beside a ring. */
  async #mixCopies(): Promise<void> {
    const other = this.#newLog();
    await this.#appendSlowly(other, 41);
    for (const kind of ['older', 'gap', 'other', 'no ring', 'deleted']) {
      const log = this.#newLog();
      await this.#appendSlowly(log, 3);
      let copy = kind === 'other' ? other.read(SEGMENT_PATH) : log.read(SEGMENT_PATH);
      await this.#appendSlowly(log, 2, (at) => {
        if (kind === 'gap' && at === 0) copy = log.read(SEGMENT_PATH).subarray(0, -1);
      });
      log.write(SEGMENT_PATH, copy);
      this.count('fault mixed copies');
      if (kind === 'no ring') log.disk.lose((path) => path === RING_PATH);
      if (kind === 'deleted') {
        log.disk.lose((path) => path !== RING_PATH);
        await reopen(log);
        expect(!((await reopen(log)) instanceof Error), 'a new log keeps an old ring');
        continue;
      }
      expect(isCorruptionError(await reopen(log)), 'a member accepts a detached ring');
      let warnings = 0;
      const onDetachedRing = () => void warnings++;
      const lastIndex = await log.run(({ store }) => store.lastIndex, { onDetachedRing });
      expect(warnings === 1, 'a detached ring gives no warning');
      expect(lastIndex === (kind === 'other' ? 41 : 3), `a detached ring is used: ${lastIndex}`);
    }
  }
}
