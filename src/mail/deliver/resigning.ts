// Signs own mail at delivery: a resent message, because `queue resend` has no DKIM keys, and a
// message whose author had no key when it was accepted.

import type { Job } from '../../client/jobs/job.js';
import { agentFieldsOf, type DkimKeys, type Signature } from '../message/dkim.js';
import { headerOf } from '../message/message-head.js';
import { messageIdOf } from '../queue/bodies.js';
import type { MailPayload, MailQueue } from '../queue/queue.js';
import type { QueueOrders } from '../queue/queue-orders.js';

interface SigningParts {
  readonly queue: Pick<MailQueue, 'body'>;
  readonly dkim: DkimKeys;
  readonly orders: Pick<QueueOrders, 'allowsAgents'>;
}

/** As MailQueue.body(). Only a resend fails if its key cannot be read. */
export async function* signedBody(
  leased: Job,
  field: Buffer | undefined,
  { queue, dkim, orders }: SigningParts,
): AsyncGenerator<Buffer> {
  const { facts } = leased.payload as MailPayload;
  const kept = facts.isResent ? undefined : facts.signature;
  const job = withSignature(leased, kept);
  const begin = (header: Buffer): Signature | null => {
    const isDue =
      facts.isResent ||
      (dkim.hasNewKeyFor(header, kept) && orders.allowsAgents(facts.user, agentFieldsOf(header)));
    return isDue ? dkim.begin(header, () => ({ id: messageIdOf(job.id), facts })) : null;
  };
  let signer: Signature | null | undefined;
  for await (const part of queue.body(job, field)) {
    let text = part;
    if (signer === undefined) {
      const header = headerOf(part);
      // As at intake, a header that fills the first part is not signed.
      signer = header.length < part.length ? begin(header) : null;
      text = part.subarray(header.length + '\r\n\r\n'.length);
    }
    if (signer === null) yield part;
    else await signer.add(text);
  }
  if (signer) yield* queue.body(withSignature(job, (await signer.end()) + (kept ?? '')), field);
}

function withSignature(job: Job, signature: string | undefined): Job {
  const payload = job.payload as MailPayload;
  return { ...job, payload: { ...payload, facts: { ...payload.facts, signature } } };
}
