// Sets, tests and removes the webhook of a stored login.

import { RefusedChangeError } from '../../base/refused-change.js';
import { storeTime } from '../../client/jobs/store.js';
import { foldCase } from '../access/auth.js';
import { LoginOutboxes } from '../history/login-outboxes.js';
import { resendTarget } from '../history/resend-event.js';
import { parseWebhookUrl, postEvent, WEBHOOK_URL } from '../history/webhook-request.js';
import { generateWebhookKey } from '../lists/login-record.js';
import { newQueueId } from '../queue/queue.js';
import { noSuchRecord, type SealedAccess } from './list-access.js';
import { updateLogin } from './logins.js';

const URL_LENGTH_MAX = 2_000;

/** A change keeps the waiting events, and by default the secret. Only a new secret is returned. */
export async function setWebhook(
  access: SealedAccess,
  name: string,
  given: { readonly url: string; readonly newSecret: boolean },
): Promise<{ name: string; secret: string | null }> {
  const url = parseWebhookUrl(given.url.trim());
  if (url === null || url.length > URL_LENGTH_MAX)
    throw new RefusedChangeError('invalid', `the URL is not valid; expected ${WEBHOOK_URL}`);
  const newKey = generateWebhookKey();
  const now = await storeTime(access.store);
  let key = newKey;
  await updateLogin(access, name, (login) => {
    if (!login?.password) throw noSuchRecord('login', name);
    key = given.newSecret ? newKey : (login.webhook?.key ?? newKey);
    return { ...login, webhook: { url, key, since: login.webhook?.since ?? now } };
  });
  await outboxesOf(access).resume(foldCase(name));
  return { name, secret: key === newKey ? `whsec_${key}` : null };
}

export async function removeWebhook(access: SealedAccess, name: string): Promise<{ name: string }> {
  await updateLogin(access, name, (login) => {
    if (login?.webhook === undefined) throw noWebhook(name);
    return { ...login, webhook: undefined };
  });
  await outboxesOf(access).delete(foldCase(name));
  return { name };
}

/** Posts an `email.sent` event about no real message. A success ends the endpoint's pause. */
export async function testWebhook(access: SealedAccess, name: string): Promise<{ name: string }> {
  const { sealed, clock } = access;
  const login = (await sealed.read('login', [`login:${foldCase(name)}`])).get(foldCase(name));
  if (login === 'unreadable')
    throw new RefusedChangeError('conflict', `this lists.secret cannot decrypt the login ${name}`);
  if (login?.webhook === undefined) throw noWebhook(name);
  const at = Math.floor(clock.now());
  const queueId = newQueueId(at);
  const event = {
    id: `${at}-0`,
    at,
    type: 'accepted',
    queueId,
    messageId: `${queueId}@helios.invalid`,
    from: 'test@helios.invalid',
    to: 'test@helios.invalid',
    subject: 'Webhook test',
  } as const;
  const { is, reason } = await postEvent(resendTarget(login.webhook), event, clock);
  if (is !== 'sent')
    throw new RefusedChangeError('conflict', `the webhook of ${name} has failed: ${reason}`);
  await outboxesOf(access).resume(foldCase(name));
  return { name };
}

function outboxesOf({ store, namespace }: SealedAccess): LoginOutboxes {
  return new LoginOutboxes(store, namespace);
}

function noWebhook(name: string): RefusedChangeError {
  return new RefusedChangeError('missing', `there is no stored login ${name} with a webhook`);
}
