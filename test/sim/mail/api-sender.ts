// An application that submits one message through the sending API, with an idempotency key.

import type { ApiRequest } from '../../../src/mail/api/sending-api.js';
import type { SimLoop } from '../runtime/loop.js';
import type { Submission } from './ledger.js';
import type { NodeRun } from './machine.js';
import { ConnectionLostError, callNode } from './node-call.js';
import { PASSWORD } from './settings.js';

const ORIGIN = { address: '203.0.113.7', isSecure: true };

/** Resolves with true if the request is to be repeated. With `hangsUp`, its response is lost. */
export async function postLetter(
  loop: SimLoop,
  { process, node, listener }: NodeRun,
  submission: Submission,
  { to, hangsUp }: { readonly to: readonly string[]; readonly hangsUp?: string },
): Promise<boolean> {
  const answer = async () => {
    const onClose: (() => void)[] = [];
    const request = requestOf(submission, to, (callback) => void onClose.push(callback));
    const response = await listener.serve(() => node.api.answer(request, ORIGIN));
    for (const callback of onClose) callback();
    return response;
  };
  submission.result = 'in doubt';
  submission.to = to;
  try {
    const response = await callNode(loop, process, answer);
    if (response === null || hangsUp) throw new ConnectionLostError('connection closed');
    const { status, body } = response;
    submission.reply = `HTTP ${status} ${String(body).trim()}`;
    submission.hasSender = status === 200;
    if (status === 200) submission.result = 'accepted';
    // After a 503, the store may have the message.
    else if (status !== 503) submission.result = 'refused';
    return status === 429 || status === 503;
  } catch (error) {
    if (!(error instanceof ConnectionLostError)) throw error;
    submission.reply = error.message;
    return true;
  } finally {
    submission.endedAt = loop.now;
  }
}

function requestOf(
  { tag, from, user, body }: Submission,
  to: readonly string[],
  onClose: ApiRequest['connection']['onClose'],
): ApiRequest {
  const email = {
    from,
    to,
    subject: tag,
    text: body,
    tags: [{ name: 'letter', value: tag }],
    headers: { 'Message-ID': `<${tag}@app.test>` },
  };
  const headers: Record<string, string> = {
    authorization: `Bearer ${user}:${PASSWORD}`,
    'idempotency-key': tag,
  };
  return {
    method: 'POST',
    path: '/emails',
    header: (name) => headers[name],
    body: async () => Buffer.from(JSON.stringify(email)),
    connection: { onClose },
  };
}
