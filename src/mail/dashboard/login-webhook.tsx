// The state of a login's webhook, and the forms that change it.

import type { Precondition } from '../../dashboard/as-shown.js';
import { Copyable } from '../../dashboard/components/advice.js';
import { Badge } from '../../dashboard/components/values.js';
import type { LoginSummary } from '../list-types.js';
import { confirmSealedChange } from './sealed-changes.js';

function pathOf(name: string): string {
  return `/logins/${encodeURIComponent(name)}/webhook`;
}

export function webhookCell({ webhook, webhookHealth: health }: LoginSummary) {
  if (!health?.needsAttention && !health?.failure) return webhook ?? '–';
  const dropped = health.dropped > 0 ? `, ${health.dropped} dropped` : '';
  return (
    <>
      {webhook} <Badge tone="odd">{`${health.waiting} waiting${dropped}`}</Badge> {health.failure}
    </>
  );
}

export function setWebhook({ name }: LoginSummary, requires: Precondition) {
  return confirmSealedChange({
    title: `Webhook of ${name}`,
    text: "The mail nodes post the events of this login's mail to the URL, in Resend's format.",
    verb: 'Save',
    requires,
    fields: [
      { name: 'url', label: 'URL', isRequired: true },
      { name: 'newSecret', label: 'Replace the signing secret', type: 'checkbox' },
    ],
    request: ({ url, newSecret }) => ({
      method: 'PUT',
      path: pathOf(name),
      body: { url, newSecret: newSecret !== undefined },
    }),
    show: ({ secret }: { secret: string | null }) =>
      secret && (
        <>
          <p>The signing secret is shown only once:</p>
          <Copyable text={secret} what="the signing secret" />
        </>
      ),
    done: `The webhook of ${name} is saved.`,
  });
}

export function testWebhook({ name }: LoginSummary) {
  return confirmSealedChange({
    title: `Test the webhook of ${name}`,
    text: 'A mail node posts a sample event.',
    verb: 'Test',
    request: () => ({ method: 'POST', path: `${pathOf(name)}/test`, body: {} }),
    done: `The webhook of ${name} has accepted the test event.`,
  });
}

export function removeWebhook({ name }: LoginSummary, requires: Precondition) {
  return confirmSealedChange({
    title: `Remove the webhook of ${name}`,
    text: 'Its signing secret and its waiting events are deleted.',
    verb: 'Remove',
    requires,
    isDestructive: true,
    request: () => ({ method: 'DELETE', path: pathOf(name), body: {} }),
    done: `The webhook of ${name} is removed.`,
  });
}
