// Keeps failed own mail until its bounce is delivered (queue/kept-mail.ts).

import { reasonOf } from '../../base/errors.js';
import { StoreUnavailableError } from '../../client/connection/store.js';
import type { Job } from '../../client/jobs/job.js';
import type { Logger } from '../../observe/logger.js';
import type { Entropy } from '../../platform/crypto/entropy.js';
import type { Clock } from '../../platform/time/clock.js';
import { wantsNotice } from '../message/dsn.js';
import type { KeptBatch } from '../queue/kept-mail.js';
import {
  factsFor,
  type MailQueue,
  type NewMessage,
  newQueueId,
  type QueuedMessage,
} from '../queue/queue.js';
import type { DeliveryOutcome } from './outcome.js';
import { isResendFutile } from './resend-prospect.js';

/** What becomes of a bounce that a next hop accepts. Nobody reads one that comes back to the nodes. */
export type BounceFate = 'read' | 'may come back' | 'dropped';

export interface LastCopyParts {
  readonly bounceFate: (address: string) => BounceFate;
  readonly queue: MailQueue;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly log: Logger;
}

/**
 * Call before the outcome is recorded. Rejects only if the store is unavailable, since any other
 * error would recur, and the other recipients would get the message again and again.
 */
export async function keepFailed(
  { queue, clock, entropy, log }: LastCopyParts,
  job: Job,
  outcome: DeliveryOutcome,
  bounce: NewMessage | null,
): Promise<void> {
  const { facts, failures } = queue.message(job);
  if (!facts.isOwn) return;
  const futile = new Set(outcome.failed.filter(isResendFutile).map(({ to }) => to));
  const batchOf = (to: readonly string[], bounceId: string): KeptBatch => ({
    id: newQueueId(clock.now(), entropy),
    offset: failures.length,
    envelope: JSON.stringify(factsFor(facts, to).envelope),
    bounce: bounceId,
    state: bounceId === '' ? 'no bounce' : 'bouncing',
    isFutile: to.every((address) => futile.has(address)),
    awaitedEvents: bounce?.facts.awaitedEvents,
  });
  const failed = outcome.failed.map(({ to }) => to);
  const silent = failed.filter(
    (to) => bounce === null || !wantsNotice(facts.envelope.dsn ?? {}, to, 'FAILURE'),
  );
  const reported = failed.filter((to) => !silent.includes(to));
  // Futile recipients get a batch of their own, so that a resend can skip them.
  const hopeful = reported.filter((to) => !futile.has(to));
  const hopeless = reported.filter((to) => futile.has(to));
  try {
    await queue.keep(job, [
      ...[hopeful, hopeless].flatMap((to) => (to.length > 0 ? [batchOf(to, bounce!.id)] : [])),
      ...(silent.length > 0 ? [batchOf(silent, '')] : []),
    ]);
  } catch (error) {
    if (error instanceof StoreUnavailableError) throw error;
    log.error('Cannot keep a copy of a failed message', { id: job.id, reason: reasonOf(error) });
    const isLoss = failed.some((address) => !futile.has(address));
    await queue.kept.abandon(job.id, isLoss).catch(() => {});
  }
}

/**
 * Call before the outcome of a bounce is recorded, because a delivered job leaves no trace for the
 * sweep. Never rejects.
 */
export async function noteDroppedBounce(
  { queue, log, bounceFate }: LastCopyParts,
  { id, facts: { bounceOf } }: QueuedMessage,
  { delivered, deferred }: DeliveryOutcome,
): Promise<void> {
  const isDropped =
    delivered.length > 0 &&
    deferred.length === 0 &&
    delivered.every((to) => bounceFate(to) === 'dropped');
  if (bounceOf === undefined || !isDropped) return;
  log.warn('Bounce sent to a return address without a mailbox; see helios-cli queue --unreported', {
    original: bounceOf,
    bounce: id,
  });
  try {
    await queue.kept.review(bounceOf, id);
  } catch (error) {
    log.warn('Failed to update a kept message', { id: bounceOf, reason: reasonOf(error) });
  }
}

/** Call after an attempt to deliver a bounce. Never rejects: the sweep catches up on failures. */
export async function settleKept(
  { queue, log, bounceFate }: LastCopyParts,
  { id, facts: { bounceOf } }: QueuedMessage,
  { delivered, deferred }: DeliveryOutcome,
): Promise<void> {
  if (bounceOf === undefined) return;
  const fates = delivered.map(bounceFate);
  try {
    if (fates.includes('read')) await queue.kept.release(bounceOf, id);
    else if (fates.includes('may come back')) await queue.kept.noteRelayed(bounceOf, id);
    else if (delivered.length === 0 && deferred.length === 0) {
      log.warn('Bounce undeliverable; see helios-cli queue --unreported', {
        original: bounceOf,
        bounce: id,
      });
      await queue.kept.review(bounceOf);
    }
  } catch (error) {
    log.warn('Failed to update a kept message', { id: bounceOf, reason: reasonOf(error) });
  }
}
