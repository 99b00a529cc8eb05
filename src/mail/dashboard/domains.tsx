// The sending domains that the mail nodes share, and the forms that change them.

import { Copyable } from '../../dashboard/components/advice.js';
import { Button } from '../../dashboard/components/controls.js';
import type { TableColumn } from '../../dashboard/components/table.js';
import { Badge } from '../../dashboard/components/values.js';
import type { Tone } from '../../dashboard/format.js';
import { useSession } from '../../dashboard/shell/session.js';
import type { CheckedDomain, DnsCheck } from '../list-types.js';
import { confirmSealedChange } from './sealed-changes.js';
import { SharedList, timeOr, type Unchanged } from './shared-list.js';

/** Longer than the mail nodes need to recheck a full list of domains. */
const REPORT_AGE_MS_MAX = 48 * 3_600_000;
const CHECK_TONES: Readonly<Record<DnsCheck['status'], Tone>> = {
  ok: 'good',
  missing: 'bad',
  wrong: 'bad',
  'dns-error': 'odd',
  unchecked: 'odd',
};
const KEY_TONES = { pending: 'odd', active: 'good', retired: undefined } as const;

function keysCell({ keys }: CheckedDomain) {
  return keys.map(({ selector, state }) => (
    <div key={selector}>
      <code>{selector}</code> <Badge tone={KEY_TONES[state]}>{state}</Badge>
    </div>
  ));
}

function dnsCell({ dns }: CheckedDomain) {
  if (dns === null) return 'not checked yet';
  const failed = dns.checks.filter(({ status }) => status !== 'ok');
  if (failed.length === 0) {
    const isOutdated = Date.now() - dns.at > REPORT_AGE_MS_MAX;
    return isOutdated ? <Badge tone="odd">outdated</Badge> : <Badge tone="good">ok</Badge>;
  }
  return failed.map(({ record, status, subject, detail, publish }) => (
    <div key={`${record} ${subject}`}>
      <Badge tone={CHECK_TONES[status]}>{`${record} ${status}`}</Badge> {subject}: {detail}
      {publish && (
        <details>
          <summary>Record to publish</summary>
          <Copyable text={publish} what={`the ${record} record`} />
        </details>
      )}
    </div>
  ));
}

const domainColumns: readonly TableColumn<CheckedDomain>[] = [
  { name: 'Domain', cell: ({ name }) => name },
  { name: 'DKIM keys', kind: 'short', cell: keysCell },
  { name: 'DNS', cell: dnsCell },
  { name: 'Checked', kind: 'short', cell: ({ dns }) => timeOr('–', dns?.at ?? null) },
];

function showInstructions({ instructions }: { instructions: readonly string[] }) {
  return <pre>{instructions.join('\n').trim()}</pre>;
}

function add() {
  return confirmSealedChange({
    title: 'Add a sending domain',
    text: 'A mail node generates a DKIM key, unless you import one.',
    verb: 'Add',
    fields: [
      { name: 'name', label: 'Domain', isRequired: true },
      { name: 'key', label: 'Private key to import (PEM)', type: 'long' },
      { name: 'selector', label: 'Selector of the imported key' },
    ],
    request: ({ name, key, selector }) => ({
      method: 'POST',
      path: '/domains',
      body: { name, key: key?.trim() || undefined, selector: selector?.trim() || undefined },
    }),
    show: showInstructions,
  });
}

function domainButtons({ name }: CheckedDomain, unchanged: Unchanged<CheckedDomain>) {
  const requires = unchanged(({ keys }) => keys.map(({ publicKey }) => publicKey));
  const path = `/domains/${encodeURIComponent(name)}`;
  const check = () =>
    confirmSealedChange<{ notes: readonly string[] }>({
      title: `Check the DNS records of ${name}`,
      text: 'A mail node looks them up. Its resolver may keep an old record until the TTL ends.',
      verb: 'Check',
      request: () => ({ method: 'POST', path: `${path}/check`, body: {} }),
      show: ({ notes }) => notes.join(' '),
      done: `${name} is checked.`,
    });
  const rotate = () =>
    confirmSealedChange({
      title: `New DKIM key for ${name}`,
      text: 'The nodes keep signing with the current key until DNS shows the new one.',
      verb: 'Rotate',
      requires,
      request: () => ({ method: 'POST', path: `${path}/rotate`, body: {} }),
      show: showInstructions,
    });
  const remove = () =>
    confirmSealedChange({
      title: `Remove ${name}`,
      text: 'This deletes its DKIM keys. The nodes stop signing its mail with them.',
      verb: 'Remove',
      isDestructive: true,
      requires,
      request: () => ({ method: 'DELETE', path, body: {} }),
      show: showInstructions,
    });
  return (
    <>
      <Button about={name} onClick={check}>
        Check now
      </Button>
      <Button about={name} onClick={rotate}>
        Rotate
      </Button>
      <Button about={name} onClick={remove}>
        Remove
      </Button>
    </>
  );
}

export function Domains() {
  const { mayWrite } = useSession();
  return (
    <SharedList
      title="Sending domains"
      path="v1/mail/domains"
      setting="lists.secret"
      searchLabel="Domain"
      columns={domainColumns}
      keyOf={({ name }) => name}
      add={mayWrite && <Button onClick={add}>Add domain</Button>}
      buttons={mayWrite && domainButtons}
    >
      Add a domain to sign its mail with DKIM.
    </SharedList>
  );
}
