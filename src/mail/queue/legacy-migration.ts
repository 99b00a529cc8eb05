// Migrates the mail that version 0.1.0 stored, once, when a node starts to deliver. A lock lets one
// node migrate at a time. Each message moves atomically, so it is always in exactly one queue.

import { nextBackoffMs } from '../../base/async/backoff.js';
import { reasonOf } from '../../base/errors.js';
import { StoreUnavailableError } from '../../client/connection/store.js';
import { batchesOf } from '../../client/jobs/batches.js';
import { writeEvenIfFull } from '../../client/jobs/full-store.js';
import { PARTS_MAX, prepare } from '../../client/jobs/job.js';
import type { QueueKeys } from '../../client/jobs/keys.js';
import { FIRST_KEY, queueScript, script } from '../../client/jobs/lua.js';
import { entropyOf, type JobStore } from '../../client/jobs/store.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock, Timer } from '../../platform/time/clock.js';
import { settledWithin } from '../../platform/time/deadline.js';
import * as lua from '../lua/texts.js';
import { MESSAGE_QUEUE, QueueLayout } from '../queue-layout.js';
import { type LegacyMessage, LegacyQueue } from './legacy-queue.js';
import {
  JOBS_MAX,
  type MailJob,
  MailQueue,
  PART_BYTES,
  RECIPIENTS_MAX,
  type RecipientFailure,
} from './queue.js';

export interface LegacyMigrationOptions {
  readonly store: JobStore;
  readonly namespace: string;
  readonly destinationOf: (recipient: string) => string;
  /** `next_hop.host`. */
  readonly nextHopHost: unknown;
  readonly clock: Clock;
  readonly log: Logger;
}

/** A legacy message converted to jobs, ready for the atomic move. */
interface PreparedMessage {
  readonly message: LegacyMessage;
  readonly jobs: readonly MailJob[];
  /** True if the body was copied to separate keys instead of being inline. */
  readonly isCopied: boolean;
}

const prolongMigration = script('mail_former_prolong', lua.prolongMigration);
const takeOver = queueScript('mail_take_over', lua.takeOver, {
  LOCK_KEY: FIRST_KEY + 6,
  MESSAGE_KEY: FIRST_KEY + 7,
});

const RETRY_MS_MIN = 1_000;
const RETRY_MS_MAX = 30_000;
const LOCK_TTL_MS = 30_000;
const SCRIPT_TIMEOUT_MS = 10_000;
const STOP_WAIT_MS = 2_000;
/** Upper bound on the time between preparing a message and moving it. */
const MOVE_DEADLINE_MS = 300_000;
const ORPHAN_BODY_TTL_MS = 3_600_000;
const BATCH_BYTES = 1024 * 1024;
const REASON_LENGTH_MAX = 300;

export class LegacyMigration {
  readonly #options: LegacyMigrationOptions;
  readonly #legacy: LegacyQueue;
  readonly #queue: MailQueue;
  readonly #keys: QueueKeys;
  /** The lock's value, and the caller id that deduplicates script calls. */
  readonly #token: string;
  #callSequence = 0;
  #timer: Timer | null = null;
  #currentPass: Promise<boolean> | null = null;
  #isStopping = false;
  #hasWarned = false;

  constructor(options: LegacyMigrationOptions) {
    const { store, namespace, destinationOf, log } = options;
    this.#options = options;
    this.#token = entropyOf(store).uuid();
    this.#legacy = new LegacyQueue(store, namespace);
    this.#keys = new QueueLayout(namespace).messages;
    this.#queue = new MailQueue(store, namespace, {
      destinationOf,
      commitTimeoutMs: SCRIPT_TIMEOUT_MS,
      orphanTtlMs: ORPHAN_BODY_TTL_MS,
      failedRetentionMs: 0,
      onDamage: (id, reason) => log.error('Foreign data in the store', { id, reason }),
    });
  }

  /** Repeats the migration until the old queue is empty. */
  start(): void {
    void this.#migrateOrRetry(RETRY_MS_MIN);
  }

  async #migrateOrRetry(retryMs: number): Promise<void> {
    if ((await this.runPass()) || this.#isStopping) return;
    const nextMs = nextBackoffMs(retryMs, RETRY_MS_MIN, RETRY_MS_MAX);
    this.#timer = this.#options.clock.after(retryMs, () => void this.#migrateOrRetry(nextMs));
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    this.#timer?.cancel();
    if (this.#currentPass !== null)
      await settledWithin(this.#options.clock, this.#currentPass, STOP_WAIT_MS);
    this.#queue.close();
  }

  /** Resolves with whether the old queue is empty afterwards. Never rejects. */
  runPass(): Promise<boolean> {
    this.#currentPass = this.#migrateUnlessEmpty().catch((error: unknown) => {
      const level = error instanceof StoreUnavailableError ? 'debug' : 'warn';
      const reason = reasonOf(error);
      this.#options.log[level]('Mail of version 0.1.0 not migrated yet', { reason });
      return false;
    });
    return this.#currentPass;
  }

  async #migrateUnlessEmpty(): Promise<boolean> {
    if (await this.#legacy.isEmpty()) return true;
    await this.#migrateAll();
    return this.#legacy.isEmpty();
  }

  async #migrateAll(): Promise<void> {
    const { store, namespace, log, clock } = this.#options;
    const lock = this.#legacy.key('lock');
    const locked = await writeEvenIfFull(store, 'set', lock, this.#token, 'PX', LOCK_TTL_MS, 'NX');
    if (locked === null) return;
    const holdFor = (ms: number): Promise<unknown> =>
      store.script(prolongMigration, [lock], [this.#token, ms]).catch(() => {});
    const timer = clock.every(LOCK_TTL_MS / 3, () => void holdFor(LOCK_TTL_MS));
    const counts = { waiting: 0, failed: 0 };
    try {
      await writeEvenIfFull(store, 'sadd', `${namespace}queues`, MESSAGE_QUEUE);
      for await (const page of this.#legacy.pages()) {
        for (const batch of batchesOf(page, bytesOf, BATCH_BYTES))
          await this.#migrate(batch, counts);
        if (this.#isStopping) return;
      }
    } finally {
      if (counts.waiting + counts.failed > 0) {
        log.info('Migrated the mail queue of version 0.1.0', counts);
        this.#warnAboutNextHop();
      }
      timer.cancel();
      await holdFor(0);
    }
  }

  async #migrate(
    messages: readonly LegacyMessage[],
    counts: { waiting: number; failed: number },
  ): Promise<void> {
    const { log } = this.#options;
    const found = await Promise.all(messages.map((message) => this.#prepare(message)));
    const prepared = found.filter((each) => each !== null);
    const haveBodies = await this.#bodiesOutlastMove(prepared);
    const ready = prepared.filter((_, at) => haveBodies[at]);
    for (const batch of batchesOf(ready, ({ jobs }) => jobs.length, JOBS_MAX)) {
      const letters = await this.#move(batch);
      for (const [at, { message }] of batch.entries()) {
        if (letters[at] === '1') counts[message.place === 'dead' ? 'failed' : 'waiting'] += 1;
        if (letters[at] !== 'x') continue;
        log.error('Message lost', { id: message.id, reason: 'its data is not in the store' });
      }
    }
  }

  /** Null if the message must be retried in the next pass. */
  async #prepare(message: LegacyMessage): Promise<PreparedMessage | null> {
    const { id, content, place, tries, at } = message;
    if (content === null) return { message, jobs: [], isCopied: false };
    const isDeferred = place === 'delayed' && tries > 0;
    const facts = isDeferred
      ? { ...content.facts, progress: { dueAt: at ?? 0, early: 0 } }
      : content.facts;
    try {
      const body = place === 'dead' ? null : await this.#readOrCopyBody(message);
      const jobs = await this.#queue.jobsOf(id, facts, body);
      const isCopied = body !== null && jobs[0]?.payload.large !== undefined;
      return { message, jobs: withFailures(jobs, content.failures), isCopied };
    } catch (error) {
      if (error instanceof StoreUnavailableError) throw error;
      this.#options.log.warn('Message not migrated yet', { id, reason: reasonOf(error) });
      return null;
    }
  }

  /** A body copied by an earlier pass might expire before its message is moved. */
  async #bodiesOutlastMove(prepared: readonly PreparedMessage[]): Promise<boolean[]> {
    const until = (await this.#legacy.now()) + MOVE_DEADLINE_MS;
    return Promise.all(
      prepared.map(({ message, isCopied }) =>
        isCopied ? this.#queue.bodies.isKept(message.id, until) : true,
      ),
    );
  }

  /** Returns a single-part body, or copies the parts and returns their count. Null if lost. */
  async #readOrCopyBody(message: LegacyMessage): Promise<Buffer | number | null> {
    const { id, parts } = message;
    const joined = Math.ceil(parts / PARTS_MAX);
    let count = 0;
    for (let from = 0; from < parts; from += joined) {
      const batch = Array.from({ length: Math.min(joined, parts - from) }, (_, at) =>
        this.#legacy.part(id, from + at),
      );
      const found = (await Promise.all(batch)).filter((bytes) => bytes !== null);
      if (found.length < batch.length) return null;
      if (parts === 1) return found[0]!;
      await this.#queue.putPart(id, count, Buffer.concat(found));
      count += 1;
    }
    return count;
  }

  /** Returns one status character per message; see take-over.lua. */
  async #move(prepared: readonly PreparedMessage[]): Promise<string> {
    const { store, clock } = this.#options;
    const now = clock.now();
    const names = ['pending', 'failed', 'done', 'owners', 'attempts', 'fence', 'lock'] as const;
    const keys = [...this.#keys.all, this.#keys.step(this.#token)];
    keys.push(...names.map((name) => this.#legacy.key(name)));
    this.#callSequence += 1;
    const args: (string | number)[] = [this.#callSequence, this.#token];
    for (const { message, jobs } of prepared) {
      const own = this.#legacy.keysOf(message);
      const { id, score, tries, reason, place } = message;
      const added = jobs.map((job) => prepare(job, now, { tries, reason }));
      keys.push(...own, ...added.flatMap((job) => this.#keys.of(job)));
      args.push(id, score, place === 'dead' ? 'd' : 'w', own.length, added.length);
      args.push(...added.flatMap((job) => job.args));
    }
    const letters = String(await store.script(takeOver, keys, args));
    if (letters === '') throw new Error('another node holds the migration lock');
    return letters;
  }

  #warnAboutNextHop(): void {
    if (this.#hasWarned || this.#options.nextHopHost !== null) return;
    this.#hasWarned = true;
    this.#options.log.warn(
      'Mail now goes to the mail exchangers (MX) of its recipients, since next_hop.host is empty. ' +
        'For version 0.1.0 that meant 127.0.0.1; set next_hop.host: 127.0.0.1 to keep it',
    );
  }
}

function bytesOf({ content }: LegacyMessage): number {
  return Math.min(content?.facts.sizeBytes ?? 0, PART_BYTES) + 1_000;
}

/** Distributes earlier failures over the jobs, at most RECIPIENTS_MAX per job. */
function withFailures(jobs: readonly MailJob[], failures: readonly RecipientFailure[]): MailJob[] {
  return jobs.map((job, at) => {
    const own = failures
      .slice(at * RECIPIENTS_MAX, (at + 1) * RECIPIENTS_MAX)
      .map((failure) => ({ ...failure, reason: failure.reason.slice(0, REASON_LENGTH_MAX) }));
    return { ...job, payload: { ...job.payload, failures: own } };
  });
}
