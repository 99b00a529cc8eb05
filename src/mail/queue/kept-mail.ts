// Copies of failed own mail. A next hop that refuses a message often refuses its bounce too, so the
// message is kept until the bounce is delivered, and an operator can resend it (resend.ts).
//
// A copy is written before its failure is recorded, and counts only for the recipients that its job
// lists as failed. These keys all expire (<q> as in client/jobs/keys.ts):
//
//   <q>kept                    hash, job id -> KeptRecord
//   <q>job:kept:<message>:<n>  string, part n of the body; Helios keeps keys with this name on disk
//   <q>kept-bodies             hash, message id -> size and reference count; '' -> all kept bytes
//   <q>kept-expiry             zset, job id -> expiry
//   <q>kept-reviews            zset, job id -> when its queued bounce is looked up again; expiry
//                              plus FUTILE_OFFSET, which is never due, if all bounces are relayed
//   <q>kept-unreported         zset, job id -> expiry, if its bounce has failed; plus FUTILE_OFFSET
//                              if no resend can help
//   <q>kept-dropped            string, the number of resendable copies recently dropped early

import { scanHash } from '../../client/jobs/hash-scan.js';
import { queueScript, type Script } from '../../client/jobs/lua.js';
import { QueueSteps } from '../../client/jobs/steps.js';
import type { JobStore } from '../../client/jobs/store.js';
import type { Clock } from '../../platform/time/clock.js';
import { QueueLayout } from '../queue-layout.js';
import { messageIdOf } from './bodies.js';
import * as lua from './lua/texts.js';

/** Recipients that failed in one attempt, and that one bounce reports. */
export interface KeptBatch {
  /** The queue ID under which they are resent. */
  readonly id: string;
  /** How many recipients of the job had failed before. */
  readonly offset: number;
  /** Their Envelope, as JSON. */
  readonly envelope: string;
  /** The queue ID of the bounce; empty if none was requested. */
  readonly bounce: string;
  /**
   * `unknown`: the bounce has left the queue unnoticed, as when an operator deletes it.
   * `relayed`: the bounce counts as delivered, unless the next hop routes it back to the nodes.
   */
  readonly state: 'bouncing' | 'relayed' | 'unreported' | 'unknown' | 'no bounce';
  /** No resend can help, as with a mistyped address. Absent in the copies of 0.7.0. */
  readonly isFutile?: boolean;
  /** As in the facts of the bounce, which the batch may outlive. Absent in the copies of 0.8.0. */
  readonly awaitedEvents?: number | undefined;
}

export interface KeptCopy {
  readonly parts: number;
  readonly expiresAt: number;
  readonly batches: readonly KeptBatch[];
}

/** The stored form of a copy. */
interface KeptRecord extends KeptCopy {
  /** Without the body. */
  readonly bytes: number;
  /** Absent in the copies of 0.11.0. */
  readonly scope?: string;
}

/** What kept-room.ts needs to know of a copy. */
export interface KeptSize {
  readonly id: string;
  /** The digest of its login scope. */
  readonly scope: string;
  /** Includes its share of the body. */
  readonly bytes: number;
  readonly expiresAt: number;
  readonly use: 'none' | 'relayed' | 'needed';
}

interface KeepRequest {
  /** The job, and the token of its lease. */
  readonly id: string;
  readonly token: string;
  readonly batches: readonly KeptBatch[];
  readonly scope: string;
  readonly parts: number;
  readonly bytes: number;
  readonly retentionMs: number;
}

export interface KeptStatus {
  readonly bytes: number;
  /** Copies whose bounce has failed. */
  readonly unreported: number;
  /** Those of them that a resend may deliver. */
  readonly resendable: number;
  /** Resendable copies that were dropped early: ever, and since the last day without a drop. */
  readonly dropped: number;
  readonly recentlyDropped: number;
}

const LUA_CONSTANTS = {
  BATCH_SIZE: 50,
  /** The memory of a copy's record and index entries, without its envelopes. */
  RECORD_BYTES: 1_000,
  /** The indexes outlive the last copy, so that a node can still review it. */
  INDEX_GRACE_MS: 3_600_000,
  DROPS_SHOWN_MS: 86_400_000,
  /** Greater than any expiry, so that one index sorts both kinds of copy. */
  FUTILE_OFFSET: 10_000_000_000_000,
};
const SCAN_PAGE_SIZE = 500;

const keep = queueScript('kept_add', lua.keep, LUA_CONSTANTS);
const keepPart = queueScript('kept_part', lua.keepPart, LUA_CONSTANTS);
const releaseKept = queueScript('kept_release', lua.releaseKept, LUA_CONSTANTS);
const reviewKept = queueScript('kept_review', lua.reviewKept, LUA_CONSTANTS);
const splitKept = queueScript('kept_split', lua.splitKept, LUA_CONSTANTS);
const dropKept = queueScript('kept_drop', lua.dropKept, LUA_CONSTANTS);

/** lua/drop-kept.lua checks again that a copy is not needed, since it may change meanwhile. */
function useOf({ batches, expiresAt }: KeptCopy, now: number): KeptSize['use'] {
  if (expiresAt <= now || batches.every(({ isFutile }) => isFutile)) return 'none';
  return batches.every(({ state }) => state === 'relayed') ? 'relayed' : 'needed';
}

/** Every write runs exactly once, also in a full store. */
export class KeptMail {
  readonly #store: JobStore;
  readonly #prefix: string;
  readonly #clock: Clock;
  readonly #steps: QueueSteps;

  constructor(store: JobStore, namespace: string, clock: Clock) {
    this.#store = store;
    this.#prefix = new QueueLayout(namespace).prefix;
    this.#clock = clock;
    this.#steps = new QueueSteps(store, new QueueLayout(namespace).messages, clock, {});
  }

  /** Does nothing if the job has another owner. The jobs of a message share one body. */
  async keep(
    request: KeepRequest,
    body: Buffer | ((firstPart: number) => AsyncIterable<Buffer>),
  ): Promise<void> {
    const message = messageIdOf(request.id);
    const retentionMs = Math.ceil(request.retentionMs);
    const inline = Buffer.isBuffer(body) ? [body] : [];
    let part = Number(await this.#run(keep, { ...request, message, retentionMs }, ...inline));
    if (Buffer.isBuffer(body) || part < 0 || part === request.parts) return;
    for await (const bytes of body(part)) {
      await this.#run(keepPart, { message, part, retentionMs }, bytes);
      part += 1;
    }
  }

  /** Deletes what there is of a copy that could not be made. With `isLoss`, it counts as dropped. */
  async abandon(id: string, isLoss: boolean): Promise<void> {
    await this.#run(releaseKept, { ids: [id], isLoss });
  }

  /** `batch` is the ID of a batch that was resent, or of its bounce that was delivered. */
  async release(id: string, batch: string): Promise<void> {
    await this.#run(releaseKept, { ids: [id], batch });
  }

  /**
   * Moves refused recipients to a futile batch; without `parts`, all are refused. False if the
   * batch has changed meanwhile.
   */
  async split(
    id: string,
    { id: batch, envelope }: KeptBatch,
    parts?: { readonly admitted: string; readonly rest: string; readonly restId: string },
  ): Promise<boolean> {
    return (await this.#run(splitKept, { id, batch, envelope, ...parts })) === '1';
  }

  async delete(jobIds: readonly string[]): Promise<void> {
    const copies = await this.copiesOf(jobIds);
    const ids = jobIds.filter((_, at) => copies[at] !== null);
    while (ids.length > 0)
      await this.#run(releaseKept, { ids: ids.splice(0, LUA_CONSTANTS.BATCH_SIZE) });
  }

  /** Call after a bounce about this job has failed, or with the ID of one that nobody will read. */
  async review(id: string, droppedBounce?: string): Promise<void> {
    await this.#run(reviewKept, { id, droppedBounce });
  }

  /** Call after a next hop has accepted a bounce that it may route back to the nodes. */
  async noteRelayed(id: string, relayedBounce: string): Promise<void> {
    await this.#run(reviewKept, { id, relayedBounce });
  }

  /** Deletes expired copies, and finds the failed bounces that no node has reported. */
  async sweep(): Promise<void> {
    if ((await this.bytes()) === 0) return;
    const startedAt = this.#clock.monotonic();
    for (let hasMore = true; hasMore;) {
      // Reviews that become due during this sweep are left to the next one.
      const elapsedMs = Math.floor(this.#clock.monotonic() - startedAt);
      hasMore = (await this.#run(reviewKept, { elapsedMs })) === '1';
    }
  }

  /** Reads every record. */
  async sizes(): Promise<KeptSize[]> {
    const sizes = new Map<string, KeptSize>();
    for await (const page of scanHash(this.#store, `${this.#prefix}kept`, SCAN_PAGE_SIZE)) {
      const shares = await this.#sharesOfBodies(page.map(([id]) => id));
      for (const [at, [id, text]] of page.entries()) {
        const record = JSON.parse(text) as KeptRecord;
        const { scope = '', expiresAt } = record;
        const use = useOf(record, this.#clock.now());
        sizes.set(id, { id, scope, bytes: record.bytes + shares[at]!, expiresAt, use });
      }
    }
    return [...sizes.values()];
  }

  /** The jobs that have a copy, but have not failed as a whole. */
  async waitingJobs(): Promise<string[]> {
    const waiting = new Set<string>();
    for await (const page of scanHash(this.#store, `${this.#prefix}kept`, SCAN_PAGE_SIZE)) {
      const ids = page.map(([id]) => id);
      const deaths = (await this.#store.command(
        'zmscore',
        `${this.#prefix}dead`,
        ...ids,
      )) as unknown[];
      for (const id of ids.filter((_, at) => deaths[at] === null)) waiting.add(id);
    }
    return [...waiting];
  }

  /** Drops these copies in order until kept mail fits, and yields their job IDs. */
  async *drop(
    candidates: readonly string[],
    bound: { readonly maxBytes: number; readonly mayLose: boolean },
  ): AsyncGenerator<string[]> {
    for (let at = 0; at < candidates.length;) {
      const ids = candidates.slice(at, at + LUA_CONSTANTS.BATCH_SIZE);
      const [handled, ...dropped] = (await this.#run(dropKept, { ids, ...bound }))
        .trim()
        .split(' ');
      if (handled === '0') return;
      at += Number(handled);
      if (dropped.length > 0) yield dropped;
    }
  }

  async copiesOf(ids: readonly string[]): Promise<(KeptCopy | null)[]> {
    if (ids.length === 0) return [];
    const texts = await this.#store.command('hmget', `${this.#prefix}kept`, ...ids);
    return (texts as (string | null)[]).map((text) => {
      const copy = text === null ? null : (JSON.parse(text) as KeptCopy);
      return copy !== null && copy.expiresAt > this.#clock.now() ? copy : null;
    });
  }

  /** Stops early if the copy is deleted meanwhile. */
  async *body(id: string, { parts }: KeptCopy): AsyncGenerator<Buffer> {
    for (let part = 0; part < parts; part += 1) {
      const bytes = await this.#store.bytes(`${this.#prefix}job:kept:${messageIdOf(id)}:${part}`);
      if (bytes === null) return;
      yield bytes;
    }
  }

  bytes(): Promise<number> {
    return this.#number('hget', 'kept-bodies', '');
  }

  async status(): Promise<KeptStatus> {
    const now = this.#clock.now();
    const { FUTILE_OFFSET } = LUA_CONSTANTS;
    const [bytes, resendable, futile, dropped, recentlyDropped] = await Promise.all([
      this.bytes(),
      this.#number('zcount', 'kept-unreported', String(now), String(FUTILE_OFFSET)),
      this.#number('zcount', 'kept-unreported', String(FUTILE_OFFSET + now), '+inf'),
      this.#number('hget', 'counts', 'kept-dropped'),
      this.#number('get', 'kept-dropped'),
    ]);
    return { bytes, unreported: resendable + futile, resendable, dropped, recentlyDropped };
  }

  async #sharesOfBodies(ids: readonly string[]): Promise<number[]> {
    const key = `${this.#prefix}kept-bodies`;
    const texts = await this.#store.command('hmget', key, ...ids.map(messageIdOf));
    return (texts as (string | null)[]).map((text) => {
      if (text === null) return 0;
      const { bytes, jobs } = JSON.parse(text) as { bytes: number; jobs: number };
      return bytes / jobs;
    });
  }

  async #number(command: string, key: string, ...args: string[]): Promise<number> {
    return Number(await this.#store.command(command, this.#prefix + key, ...args));
  }

  #run(script: Script, request: object, ...more: Buffer[]): Promise<string> {
    return this.#steps.run(script, [JSON.stringify(request), ...more]);
  }
}
