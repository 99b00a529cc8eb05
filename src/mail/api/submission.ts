// Submits the messages of one request. All of them pass validation, MAIL and RCPT before the first
// is queued, so that a strict batch with a refused message queues nothing. Each message has its own
// idempotency key, so the retry of a batch that was interrupted queues only the rest.

import { AssertionError } from '../../base/assert.js';
import type { IdempotencyKeys, SubmissionKey } from '../queue/idempotency-keys.js';
import type { InboundSession } from '../receive/inbound-session.js';
import { QUEUE_UNAVAILABLE } from '../receive/intake.js';
import type { ReceptionOptions } from '../receive/reception.js';
import { SmtpReply } from '../smtp-reply.js';
import { parseEmail } from './email.js';
import { errorOfReply, SendingError } from './errors.js';
import { ApiTransaction } from './transaction.js';

/** A message's queue ID or its error; null if the error of another message has stopped it. */
export type SubmissionResult = string | SendingError | null;

export interface SubmissionRequest {
  readonly messages: readonly unknown[];
  /** The first error stops the other messages. */
  readonly isStrict: boolean;
  /** Its `content` covers the whole request. */
  readonly key: SubmissionKey | null;
  /** The size of the body. */
  readonly bytes: number;
}

/** The messages of one batch whose store calls overlap. */
const CONCURRENCY = 25;
/** Fewer large messages overlap, because each is in memory several times while it is stored. */
const CONCURRENT_BYTES = 1_024 * 1_024;

export async function submitMessages(
  { config, intake }: ReceptionOptions,
  login: InboundSession,
  { messages, isStrict, key, bytes }: SubmissionRequest,
): Promise<SubmissionResult[]> {
  const keys = key === null ? [] : messages.map((_, index) => keyOfMessage(key, index));
  const earlierIds = await findEarlier(intake.queue.keys, keys);
  const results: SubmissionResult[] = messages.map((_, index) => earlierIds[index] ?? null);
  const transactions = new Map<number, ApiTransaction>();
  for (const [index, message] of messages.entries()) {
    if (results[index] !== null) continue;
    const email = parseEmail(message, config.maxRecipients);
    if (email instanceof SendingError) results[index] = email;
    else transactions.set(index, new ApiTransaction(login, email));
  }
  // A leaky bucket would refuse simultaneous charges that it only delays when they take turns.
  const isPaced = config.limits.some(({ algorithm }) => algorithm === 'leaky-bucket');
  const isStopped = (): boolean => isStrict && results.some((one) => one instanceof SendingError);
  const runStage = async (
    step: (one: ApiTransaction, index: number) => Promise<SubmissionResult>,
  ) => {
    const remaining = transactions.entries();
    const work = async (): Promise<void> => {
      for (const [index, transaction] of remaining) {
        if (isStopped()) return;
        results[index] = await step(transaction, index);
        if (results[index] !== null) transactions.delete(index);
      }
    };
    const fitting = Math.ceil((CONCURRENT_BYTES * messages.length) / bytes);
    const workers = isPaced ? 1 : Math.min(CONCURRENCY, fitting, transactions.size);
    await Promise.all(Array.from({ length: workers }, work));
  };
  await runStage((transaction) => transaction.open());
  await runStage((transaction, index) => transaction.send(intake, keys[index]));
  for (const transaction of transactions.values()) transaction.cancel();
  return results;
}

/** No client's key contains a line break. */
function keyOfMessage(request: SubmissionKey, index: number): SubmissionKey {
  return index === 0 ? request : { ...request, key: `${request.key}\n${index}` };
}

/** Precedes all checks, so that no quota or later suppression refuses a repeat. */
async function findEarlier(store: IdempotencyKeys, keys: readonly SubmissionKey[]) {
  try {
    return await Promise.all(keys.map((key) => store.find(key)));
  } catch (error) {
    if (error instanceof AssertionError) throw error;
    throw errorOfReply(error instanceof SmtpReply ? error : QUEUE_UNAVAILABLE);
  }
}
