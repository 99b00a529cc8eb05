// Queues the failed recipients of a kept message again, as a new message with a new queue ID.

import { JOURNAL } from '../../client/jobs/journal.js';
import { JobQueue, type QueueOptions } from '../../client/jobs/queue.js';
import { entropyOf, type JobStore } from '../../client/jobs/store.js';
import type { Entropy } from '../../platform/crypto/entropy.js';
import { encodeEvent } from '../history/events.js';
import type { Envelope } from '../message/envelope.js';
import { MESSAGE_QUEUE } from '../queue-layout.js';
import type { BodyStore } from './bodies.js';
import { acceptedEvents } from './entry-events.js';
import type { KeptBatch, KeptCopy, KeptMail } from './kept-mail.js';
import { buildJob, factsFor, type MailPayload, type MessageFacts, newQueueId } from './queue.js';
import { ResendAdmission } from './resend-admission.js';

export interface ResendRefusal {
  readonly id: string;
  readonly to: string;
  readonly reason: string;
}

export type OnResendRefused = (refusal: ResendRefusal) => void;

export function describeRefusal({ id, to, reason }: ResendRefusal): string {
  return `${id} was not resent to ${to}: ${reason}`;
}

/** The body of an interrupted resend is collected after this time. */
const ORPHAN_TTL_MS = 1_800_000;

/** How an operator has chosen the mail. `resendable` is the filter of that name. */
export type ResendChoice = 'id' | 'filter' | 'resendable';

/**
 * The batches whose failure was recorded. After a crash, the others may have been delivered. The
 * sender has probably read a relayed bounce, so only a resend by ID includes its batch.
 */
export function resendableBatches(
  copy: KeptCopy | null | undefined,
  content: MailPayload | null | undefined,
  choice: ResendChoice,
): KeptBatch[] {
  if (!copy || !content) return [];
  const failed = new Set(content.failures.map(({ to }) => to));
  return copy.batches
    .filter(({ state }) => choice === 'id' || state !== 'relayed')
    .filter(
      ({ state, isFutile }) => choice !== 'resendable' || (state === 'unreported' && !isFutile),
    )
    .filter((batch) => envelopeOf(batch).to.every((to) => failed.has(to)));
}

export function envelopeOf(batch: KeptBatch): Envelope {
  return JSON.parse(batch.envelope) as Envelope;
}

export class MailResender {
  readonly #jobs: JobQueue;
  readonly #bodies: BodyStore;
  readonly #kept: KeptMail;
  readonly #admission: ResendAdmission;
  readonly #entropy: Entropy;
  /** By job ID. Two enqueues in one batch would both write their history events. */
  readonly #running = new Map<string, Promise<boolean>>();

  constructor(
    store: JobStore,
    options: Partial<QueueOptions> & { readonly prefix: string },
    bodies: BodyStore,
    kept: KeptMail,
  ) {
    // Longer than the default of queue.failed_retention.
    this.#jobs = new JobQueue(store, MESSAGE_QUEUE, { ...options, idempotencyMs: 8 * 86_400_000 });
    this.#bodies = bodies;
    this.#kept = kept;
    this.#admission = new ResendAdmission(store, options.prefix, this.#jobs.clock);
    this.#entropy = entropyOf(store);
  }

  /**
   * False if nothing was resent. Refused recipients stay kept. Repeated and concurrent calls send
   * the message once.
   */
  resend(id: string, choice: ResendChoice, onRefused?: OnResendRefused): Promise<boolean> {
    const running =
      this.#running.get(id) ??
      this.#resend(id, choice, onRefused).finally(() => this.#running.delete(id));
    this.#running.set(id, running);
    return running;
  }

  async #resend(id: string, choice: ResendChoice, onRefused?: OnResendRefused): Promise<boolean> {
    const [job, [copy]] = await Promise.all([this.#jobs.admin.get(id), this.#kept.copiesOf([id])]);
    if (job === null || !copy) return false;
    const content = job.payload as MailPayload;
    const isById = choice === 'id';
    let isResent = false;
    for (const batch of resendableBatches(copy, content, choice)) {
      const refusals = await this.#admission.refusals(content, envelopeOf(batch).to, isById);
      for (const [to, reason] of refusals) onRefused?.({ id, to, reason });
      const envelope = await this.#setAside(id, content.facts, batch, refusals);
      if (envelope === null) continue;
      const large = { id: batch.id, parts: copy.parts, jobs: 1, bytes: content.facts.sizeBytes };
      let copied = 0;
      for await (const bytes of this.#kept.body(id, copy)) {
        await this.#bodies.put(batch.id, copied, bytes, ORPHAN_TTL_MS);
        copied += 1;
      }
      if (copied < copy.parts) return false;
      await this.#bodies.keep(large, ORPHAN_TTL_MS);
      const facts = {
        ...freshFacts(content.facts, envelope, this.#jobs.clock.now()),
        isResent: true,
      };
      const events = facts.isInHistory ? acceptedEvents(batch.id, { ...facts, node: '' }) : [];
      const resent = {
        ...buildJob(batch.id, job.group, facts, { large }),
        idempotencyKey: `resend:${batch.id}`,
        [JOURNAL]: events.map(encodeEvent),
      };
      await this.#jobs.enqueue(resent);
      await this.#kept.release(id, batch.id);
      isResent = true;
    }
    return isResent;
  }

  /** Gives the refused recipients a batch of their own. Returns the envelope of any others. */
  async #setAside(
    id: string,
    facts: MessageFacts,
    batch: KeptBatch,
    refusals: ReadonlyMap<string, string>,
  ): Promise<Envelope | null> {
    const envelope = envelopeOf(batch);
    if (refusals.size === 0) return envelope;
    const partOf = (to: readonly string[]): Envelope =>
      factsFor({ ...facts, envelope }, to).envelope;
    const admitted = partOf(envelope.to.filter((to) => !refusals.has(to)));
    if (admitted.to.length === 0) {
      await this.#kept.split(id, batch);
      return null;
    }
    const isSplit = await this.#kept.split(id, batch, {
      admitted: JSON.stringify(admitted),
      rest: JSON.stringify(partOf([...refusals.keys()])),
      restId: newQueueId(this.#jobs.clock.now(), this.#entropy),
    });
    return isSplit ? admitted : null;
  }
}

/** The facts without the state of earlier attempts. */
export function freshFacts(
  facts: MessageFacts,
  envelope: Envelope,
  receivedAt: number,
): MessageFacts {
  const {
    progress,
    isDelayTold,
    lastDeferral,
    fullMailboxes,
    refusedFrom,
    sickSources,
    refusals,
    handoverRule,
    owner,
    wasReached,
    ...lasting
  } = facts;
  return { ...lasting, envelope, receivedAt };
}
