// The suppressed recipients, and the forms that add and remove them.

import { Button } from '../../dashboard/components/controls.js';
import { confirmAction, showResult } from '../../dashboard/components/dialog.js';
import type { TableColumn } from '../../dashboard/components/table.js';
import { Time } from '../../dashboard/components/values.js';
import { api } from '../../dashboard/connection.js';
import { count } from '../../dashboard/format.js';
import { useUrl } from '../../dashboard/shell/navigation.js';
import { notify } from '../../dashboard/shell/notification.js';
import { useSession } from '../../dashboard/shell/session.js';
import type { Suppression } from '../list-types.js';
import { MAIL_ACTIONS } from './actions.js';
import { ADDRESS_HINT } from './queue-actions.js';
import { SharedList, timeOr, type Unchanged } from './shared-list.js';

const TITLE = 'Suppress addresses';

const suppressionColumns: readonly TableColumn<Suppression>[] = [
  { name: 'Address', cell: ({ address }) => address },
  { name: 'Login', cell: ({ login }) => login ?? 'everybody' },
  { name: 'Source', kind: 'short', cell: ({ source }) => source },
  { name: 'Added', kind: 'short', cell: ({ addedAt }) => <Time ms={addedAt} /> },
  { name: 'Expires', kind: 'short', cell: ({ expiresAt }) => timeOr('never', expiresAt) },
  { name: 'Reason', cell: ({ reason }) => reason || '–' },
];

async function add(shownLogin = ''): Promise<void> {
  let result: { changed: number; warnings?: string[] } = { changed: 0 };
  const isDone = await confirmAction({
    title: TITLE,
    text: 'The mail nodes refuse mail to these addresses permanently.',
    verb: 'Suppress',
    fields: [
      { name: 'addresses', label: 'Addresses, one per line', type: 'long', isRequired: true },
      {
        name: 'login',
        label: 'Only for this login',
        value: shownLogin,
        hint: 'Leave it empty for everybody. :none stands for mail without a login.',
      },
      { name: 'reason', label: 'Reason', hint: 'Refused senders see it.' },
    ],
    run: async ({ addresses = '', login, reason }) => {
      result = await api.change(MAIL_ACTIONS.addSuppressions, {
        addresses: addresses.split('\n').filter((line) => line.trim() !== ''),
        login: login?.trim() || undefined,
        reason: reason?.trim(),
      });
    },
  });
  if (!isDone) return;
  notify(`New suppressions: ${count(result.changed)}.`);
  await showResult(TITLE, null, result.warnings);
}

function removeButton({ address, login }: Suppression, unchanged: Unchanged<Suppression>) {
  const requires = unchanged(({ source, addedAt }) => [source, addedAt]);
  const whose = login === undefined ? 'for everybody' : `for the login ${login}`;
  const remove = (): Promise<boolean> =>
    confirmAction({
      title: `Remove ${address}`,
      text: `This removes its entry ${whose}. Any other entries of this address stay.`,
      verb: 'Remove',
      requires,
      run: () =>
        api.change(MAIL_ACTIONS.removeSuppression, { address, login: login ?? ':everybody' }),
      done: `The entry of ${address} is removed.`,
    });
  return (
    <Button about={`${address} ${whose}`} onClick={remove}>
      Remove
    </Button>
  );
}

export function Suppressions() {
  const { mayWrite } = useSession();
  const { login } = useUrl().params;
  return (
    <SharedList
      title="Suppressions"
      path="v1/mail/suppressions"
      setting="suppressions.enabled"
      searchLabel="Address or domain"
      searchHint={ADDRESS_HINT}
      hasLoginFilter
      columns={suppressionColumns}
      keyOf={(entry) => `${entry.address} ${entry.login ?? ''}`}
      add={mayWrite && <Button onClick={() => add(login)}>Add addresses</Button>}
      buttons={mayWrite && removeButton}
    >
      With <code>suppressions.enabled</code>, mail nodes stop sending to addresses that do not
      exist.
    </SharedList>
  );
}
