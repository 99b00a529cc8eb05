// Signs a resent message with today's DKIM keys. Only nodes have them, so `queue resend` cannot.

import type { Job } from '../../client/jobs/job.js';
import type { DkimKeys, Signature } from '../message/dkim.js';
import { headerOf } from '../message/message-head.js';
import { messageIdOf } from '../queue/bodies.js';
import type { MailPayload, MailQueue } from '../queue/queue.js';

/** A copy of the job for MailQueue.body(). Rejects if the body or a key cannot be read. */
export async function resigned(job: Job, queue: MailQueue, dkim: DkimKeys): Promise<Job> {
  const payload = job.payload as MailPayload;
  const { signature: _, ...facts } = payload.facts;
  const unsigned = { ...job, payload: { ...payload, facts } };
  const id = messageIdOf(job.id);
  let signer: Signature | null = null;
  for await (const part of queue.body(unsigned)) {
    if (signer !== null) {
      await signer.add(part);
      continue;
    }
    const header = headerOf(part);
    // As at intake, a header that fills the first part is not signed.
    signer = header.length < part.length ? dkim.begin(header, () => ({ id, facts })) : null;
    if (signer === null) return unsigned;
    await signer.add(part.subarray(header.length + '\r\n\r\n'.length));
  }
  return { ...job, payload: { ...payload, facts: { ...facts, signature: await signer?.end() } } };
}
