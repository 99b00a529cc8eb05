// Adds the queued mail of a backup to the running queue, on hold and under its old IDs.

import { pluralize } from '../../../base/text/quantities.js';
import { JOURNAL } from '../../../client/jobs/journal.js';
import type { QueueKeys } from '../../../client/jobs/keys.js';
import { HELD_UNTIL } from '../../../client/jobs/lua.js';
import { JobQueue } from '../../../client/jobs/queue.js';
import { readState } from '../../../client/jobs/records.js';
import type { JobStore } from '../../../client/jobs/store.js';
import type { Database } from '../../../store/keyspace/database.js';
import { HashValue } from '../../../store/keyspace/hash.js';
import { SortedSetValue } from '../../../store/keyspace/sorted-set.js';
import { encodeEvent } from '../../history/events.js';
import { BodyStore, type LargeBody } from '../../queue/bodies.js';
import { acceptedEvents, baseEvent } from '../../queue/entry-events.js';
import { buildJob, type MailPayload } from '../../queue/queue.js';
import { freshFacts } from '../../queue/resend.js';
import { MESSAGE_QUEUE, QueueLayout } from '../../queue-layout.js';
import { savedValue, utf8 } from './saved-values.js';

interface SavedJob {
  readonly id: string;
  readonly group: string;
  readonly payload: unknown;
}

/** A body whose messages were not restored is collected after this time. */
const ORPHAN_TTL_MS = 6 * 3_600_000;
/** For this long, repeating the command does not restore a message again. */
const IDEMPOTENCY_MS = 8 * 86_400_000;
const BATCH_SIZE = 100;

export class MailQueueRestore {
  readonly #layout: QueueLayout;
  readonly #jobs: JobQueue;
  readonly #bodies: BodyStore;
  readonly #copiedBodies = new Set<string>();
  /** The messages in the backup, and those of them that are now in the queue. */
  found = 0;
  restored = 0;
  /** The IDs of failed messages whose senders were never told. They are not restored. */
  unreported: string[] = [];
  /** The IDs of those that an operator or a filter had put on hold before. */
  readonly wereHeld: string[] = [];

  constructor(store: JobStore, namespace: string) {
    this.#layout = new QueueLayout(namespace);
    this.#jobs = new JobQueue(store, MESSAGE_QUEUE, {
      prefix: namespace,
      idempotencyMs: IDEMPOTENCY_MS,
    });
    this.#bodies = new BodyStore(store, { prefix: namespace });
  }

  get lines(): string[] {
    const lines = [`  ${pluralize(this.restored, 'message')}, on hold`];
    if (this.wereHeld.length > 0)
      lines.push(`These were already on hold before the flush: ${this.wereHeld.join(' ')}`);
    if (this.unreported.length > 0)
      lines.push(
        `Not restored, and their failure was never reported: ${this.unreported.join(' ')}`,
      );
    return lines;
  }

  async copyBodies(backup: Database): Promise<void> {
    for (const { id, payload } of this.#savedJobs(backup, this.#layout.bodies)) {
      const body = payload as LargeBody;
      for (let part = 0; part < body.parts; part += 1) {
        const bytes = this.#bytesOf(backup, this.#layout.bodies.part(id, part));
        await this.#bodies.put(id, part, bytes, ORPHAN_TTL_MS);
      }
      await this.#bodies.keep(body, ORPHAN_TTL_MS);
      this.#copiedBodies.add(id);
    }
  }

  async copyMessages(backup: Database, isPartial: boolean): Promise<void> {
    const delayed = savedValue(backup, this.#layout.messages.named('delayed'));
    const held = new Set(
      Array.from(delayed instanceof SortedSetValue ? delayed : []).flatMap(([id, dueAt]) =>
        dueAt >= HELD_UNTIL ? id : [],
      ),
    );
    const failed = savedValue(backup, this.#layout.key('kept-unreported'));
    this.unreported = Array.from(failed instanceof SortedSetValue ? failed : [], ([id]) => id);
    let batch: SavedJob[] = [];
    const addBatch = async (): Promise<void> => {
      await Promise.all(batch.map((job) => this.#add(job)));
      const queued = await this.#jobs.admin.outlines(batch.map(({ id }) => id));
      const ids = queued.filter(({ place }) => place === 'held').map(({ id }) => id);
      this.found += batch.length;
      this.restored += ids.length;
      this.wereHeld.push(...ids.filter((id) => held.has(id)));
      batch = [];
    };
    for (const job of this.#savedJobs(backup, this.#layout.messages)) {
      // The backup of the bodies' shard may end earlier. A later run restores these messages.
      const { large } = job.payload as MailPayload;
      if (isPartial && large !== undefined && !this.#copiedBodies.has(large.id)) continue;
      if (batch.push(job) === BATCH_SIZE) await addBatch();
    }
    if (batch.length > 0) await addBatch();
  }

  async #add({ id, group, payload }: SavedJob): Promise<void> {
    const { facts: saved, failures: _, ...body } = payload as MailPayload;
    const facts = freshFacts(saved, saved.envelope, saved.receivedAt);
    const held = facts.envelope.to.map((to) => baseEvent('held', id, facts, to));
    const events = facts.isInHistory ? [...acceptedEvents(id, facts), ...held] : [];
    const job = {
      ...buildJob(id, group, facts, body),
      held: true,
      idempotencyKey: `recover:${id}`,
      [JOURNAL]: events.map(encodeEvent),
    };
    await this.#jobs.enqueue(job);
  }

  /** The jobs of a queue that have not failed. */
  *#savedJobs(backup: Database, keys: QueueKeys): Generator<SavedJob> {
    const states = savedValue(backup, keys.named('state'));
    for (const [id, text] of states instanceof HashValue ? states : []) {
      const record = readState(utf8(text));
      if (record === null || record.isDead) continue;
      const data = record.data ?? this.#bytesOf(backup, keys.job(id)).toString();
      if (data !== '') yield { id, group: record.job.group, payload: JSON.parse(data).payload };
    }
  }

  #bytesOf(backup: Database, key: string): Buffer {
    return Buffer.from(String(savedValue(backup, key) ?? ''), 'latin1');
  }
}
