// The SMTP logins that the mail nodes share, and the forms that change them.

import type { Precondition } from '../../dashboard/as-shown.js';
import { Copyable } from '../../dashboard/components/advice.js';
import { Button } from '../../dashboard/components/controls.js';
import type { Field } from '../../dashboard/components/dialog.js';
import type { TableColumn } from '../../dashboard/components/table.js';
import { Badge } from '../../dashboard/components/values.js';
import { shortList } from '../../dashboard/format.js';
import { useSession } from '../../dashboard/shell/session.js';
import type { LoginSummary } from '../list-types.js';
import { removeWebhook, setWebhook, testWebhook, webhookCell } from './login-webhook.js';
import { confirmSealedChange } from './sealed-changes.js';
import { SharedList, timeOr, type Unchanged } from './shared-list.js';

const SENDERS_SHOWN = 5;
const PURGED = 'its mail, history, suppressions, statistics and limits';
const SENDERS: Field = {
  name: 'senders',
  label: 'Allowed senders',
  isRequired: true,
  hint: 'Addresses and domains. "any" lets it send signed mail as every domain.',
};

const loginColumns: readonly TableColumn<LoginSummary>[] = [
  { name: 'Login', cell: ({ name }) => name },
  {
    name: 'State',
    kind: 'short',
    cell: ({ state }) => <Badge tone={state === 'enabled' ? 'good' : 'odd'}>{state}</Badge>,
  },
  { name: 'Senders', cell: ({ senders }) => shortList(senders, SENDERS_SHOWN) || 'any' },
  { name: 'Password set', kind: 'short', cell: (login) => timeOr('in files', login.passwordSetAt) },
  { name: 'Overlap until', kind: 'short', cell: (login) => timeOr('–', login.overlapUntil) },
  { name: 'Webhook', cell: webhookCell },
];

function pathOf(name: string, action = ''): string {
  return `/logins/${encodeURIComponent(name)}${action}`;
}

function showPassword({ name, password }: { name: string; password: string }) {
  return (
    <>
      <p>The password of {name} is shown only once:</p>
      <Copyable text={password} what="the password" />
    </>
  );
}

function add() {
  return confirmSealedChange({
    title: 'Add a login',
    text: 'A mail node generates the password.',
    verb: 'Add',
    fields: [{ name: 'name', label: 'Name', isRequired: true }, SENDERS],
    request: (body) => ({ method: 'POST', path: '/logins', body }),
    show: showPassword,
  });
}

function setSenders({ name, senders }: LoginSummary, requires: Precondition) {
  return confirmSealedChange({
    title: `Senders of ${name}`,
    text: 'The mail nodes refuse mail from other senders.',
    verb: 'Save',
    requires,
    fields: [{ ...SENDERS, value: senders.join(', ') || 'any' }],
    request: (body) => ({ method: 'PUT', path: pathOf(name, '/senders'), body }),
    done: `The senders of ${name} are saved.`,
  });
}

function rotate({ name }: LoginSummary, requires: Precondition) {
  const hint = 'How long the old password works, such as 0 or 2h. Default: 24h, or 0 if disabled.';
  return confirmSealedChange({
    title: `New password for ${name}`,
    text: 'A mail node generates the password.',
    verb: 'Rotate',
    requires,
    fields: [{ name: 'overlap', label: 'Overlap', hint }],
    request: ({ overlap }) => ({
      method: 'POST',
      path: pathOf(name, '/rotate'),
      body: { overlap: overlap?.trim() || undefined },
    }),
    show: showPassword,
  });
}

function disable({ name }: LoginSummary, requires: Precondition) {
  return confirmSealedChange({
    title: `Disable ${name}`,
    text: 'The login stops working, even in open sessions.',
    verb: 'Disable',
    requires,
    isDestructive: true,
    fields: [{ name: 'hold', label: 'Put its queued mail on hold', type: 'checkbox' }],
    request: ({ hold }) => ({
      method: 'POST',
      path: pathOf(name, '/disable'),
      body: { hold: hold !== undefined },
    }),
    done: `${name} is disabled.`,
  });
}

function enable({ name }: LoginSummary, requires: Precondition) {
  return confirmSealedChange({
    title: `Enable ${name}`,
    text: 'Its password works again. Mail on hold stays on hold.',
    verb: 'Enable',
    requires,
    request: () => ({ method: 'POST', path: pathOf(name, '/enable'), body: {} }),
    done: `${name} is enabled.`,
  });
}

function remove({ name }: LoginSummary, requires: Precondition) {
  return confirmSealedChange({
    title: `Remove ${name}`,
    text:
      "Its password stops working. If the nodes' files have this name, it can still log in. " +
      'Without a purge, its queued mail, overrides and suppressions stay, and a new login of ' +
      'this name inherits them. You can also purge it later.',
    verb: 'Remove',
    requires,
    isDestructive: true,
    fields: [
      {
        name: 'purge',
        label: `Purge: also delete ${PURGED} (about 15 seconds)`,
        type: 'checkbox',
      },
    ],
    request: ({ purge }) => ({
      method: 'DELETE',
      path: pathOf(name),
      body: { purge: purge !== undefined },
    }),
    show: ({ remains }: { remains?: string }) => remains && <p>{remains}</p>,
    done: `${name} is removed.`,
  });
}

function purgeRemoved() {
  return confirmSealedChange({
    title: 'Purge a removed login',
    text: `This permanently deletes ${PURGED}. It takes about 15 seconds.`,
    verb: 'Purge',
    isDestructive: true,
    fields: [{ name: 'name', label: 'Name', isRequired: true }],
    request: ({ name = '' }) => ({ method: 'POST', path: pathOf(name.trim(), '/purge'), body: {} }),
    show: ({ remains }: { remains: string }) => <p>{remains}</p>,
    done: 'The login is purged.',
  });
}

function loginButtons(login: LoginSummary, unchanged: Unchanged<LoginSummary>) {
  const button = (label: string, open: typeof remove, ...fields: (keyof LoginSummary)[]) => {
    const requires = unchanged((each) => fields.map((field) => each[field]));
    return (
      <Button about={login.name} onClick={() => open(login, requires)}>
        {label}
      </Button>
    );
  };
  const isStored = login.passwordSetAt !== null;
  return (
    <>
      {isStored && button('Senders', setSenders, 'senders')}
      {isStored && button('Rotate', rotate, 'passwordSetAt', 'state')}
      {isStored && button('Webhook', setWebhook, 'webhookVersion')}
      {login.webhook && button('Test webhook', testWebhook)}
      {login.webhook && button('Remove webhook', removeWebhook, 'webhookVersion')}
      {login.state === 'enabled'
        ? button('Disable', disable, 'state')
        : button('Enable', enable, 'state', 'senders', 'passwordSetAt')}
      {button('Remove', remove, 'state', 'senders', 'passwordSetAt', 'webhookVersion')}
    </>
  );
}

export function Logins() {
  const { mayWrite } = useSession();
  return (
    <SharedList
      title="Shared logins"
      path="v1/mail/logins"
      setting="lists.secret"
      searchLabel="Name"
      columns={loginColumns}
      keyOf={({ name }) => name}
      add={
        mayWrite && (
          <>
            <Button onClick={add}>Add login</Button>
            <Button onClick={purgeRemoved}>Purge a removed login</Button>
          </>
        )
      }
      buttons={mayWrite && loginButtons}
    >
      Give each application or customer its own login.
    </SharedList>
  );
}
