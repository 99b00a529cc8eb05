// The logins, sending domains and suppressions that the mail nodes share.

import type { ComponentChildren } from 'preact';
import type {
  CheckedDomain,
  DnsCheck,
  ListPage,
  LoginSummary,
  Suppression,
} from '../../mail/list-types.js';
import { Command } from '../components/advice.js';
import { Card, Empty, Loaded } from '../components/card.js';
import { Button, SearchForm, SearchInput } from '../components/controls.js';
import { confirmAction } from '../components/dialog.js';
import { Pager, usePages } from '../components/pager.js';
import { Table, type TableColumn } from '../components/table.js';
import { Badge, Time } from '../components/values.js';
import { api } from '../connection.js';
import { count, shortList, type Tone } from '../format.js';
import { useUrl } from '../shell/navigation.js';
import { useApi } from '../shell/polling.js';
import { useSession } from '../shell/session.js';
import { withQuery } from '../shell/url.js';

interface ListProps<Item> {
  readonly title: string;
  readonly path: string;
  readonly searchLabel: string;
  readonly columns: readonly TableColumn<Item>[];
  readonly keyOf: (item: Item) => string;
  readonly buttons?: ((item: Item) => ComponentChildren) | false;
  /** Explains how to add the first item. */
  readonly children: ComponentChildren;
}

const POLLING = { everyMs: 10_000, timeoutMs: 10_000 };
const SENDERS_SHOWN = 5;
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

function SharedList<Item>(props: ListProps<Item>) {
  const { title, path, searchLabel, columns, keyOf, buttons = false, children } = props;
  const find = useUrl().params.find?.trim();
  const pages = usePages(withQuery(path, { find }));
  const list = useApi<ListPage<Item>>(
    withQuery(path, { find, cursor: pages.cursors.at(-1) }),
    POLLING,
  );
  const search = (
    <SearchForm>
      <SearchInput name="find" label={searchLabel} />
    </SearchForm>
  );
  const empty = list.data?.total ? (
    <Empty title="Nothing matches." />
  ) : (
    <Empty icon="mail" title={`No ${title.toLowerCase()} yet`}>
      {children}
    </Empty>
  );
  return (
    <Card title={title} tools={search}>
      <Loaded from={list}>
        {({ total, items, next }) => (
          <>
            {total > 0 && <p class="quiet">{count(total)} in total</p>}
            <Table columns={columns} items={items} keyOf={keyOf} buttons={buttons} empty={empty} />
            <Pager pages={pages} next={next} />
          </>
        )}
      </Loaded>
    </Card>
  );
}

function timeOr(otherwise: string, ms: number | null) {
  return ms === null ? otherwise : <Time ms={ms} />;
}

const loginColumns: readonly TableColumn<LoginSummary>[] = [
  { name: 'Login', cell: ({ name }) => name },
  {
    name: 'State',
    kind: 'short',
    cell: ({ state }) => <Badge tone={state === 'enabled' ? 'good' : 'odd'}>{state}</Badge>,
  },
  { name: 'Senders', cell: ({ senders }) => shortList(senders, SENDERS_SHOWN) || 'any' },
  { name: 'Password set', kind: 'short', cell: (login) => timeOr('in files', login.passwordSetAt) },
  { name: 'Old password expiry', kind: 'short', cell: (login) => timeOr('–', login.overlapUntil) },
];

export function Logins() {
  return (
    <SharedList
      title="Shared logins"
      path="v1/mail/logins"
      searchLabel="Name"
      columns={loginColumns}
      keyOf={({ name }) => name}
    >
      To add one, run <Command text="helios-cli smtp logins add NAME --senders DOMAIN" />.
    </SharedList>
  );
}

function keysCell({ keys }: CheckedDomain) {
  return keys.map(({ selector, state }) => (
    <div key={selector}>
      <code>{selector}</code> <Badge tone={KEY_TONES[state]}>{state}</Badge>
    </div>
  ));
}

function dnsCell({ dns }: CheckedDomain) {
  if (dns === null)
    return (
      <>
        Run <Command text="helios-cli smtp domains check" />.
      </>
    );
  const failed = dns.checks.filter(({ status }) => status !== 'ok');
  if (failed.length === 0) {
    const isOutdated = Date.now() - dns.at > REPORT_AGE_MS_MAX;
    return isOutdated ? <Badge tone="odd">outdated</Badge> : <Badge tone="good">ok</Badge>;
  }
  return failed.map(({ record, status, subject, detail }) => (
    <div key={`${record} ${subject}`}>
      <Badge tone={CHECK_TONES[status]}>{`${record} ${status}`}</Badge> {subject}: {detail}
    </div>
  ));
}

const domainColumns: readonly TableColumn<CheckedDomain>[] = [
  { name: 'Domain', cell: ({ name }) => name },
  { name: 'DKIM keys', kind: 'short', cell: keysCell },
  { name: 'DNS', cell: dnsCell },
  { name: 'Checked', kind: 'short', cell: ({ dns }) => timeOr('–', dns?.at ?? null) },
];

export function Domains() {
  return (
    <SharedList
      title="Sending domains"
      path="v1/mail/domains"
      searchLabel="Domain"
      columns={domainColumns}
      keyOf={({ name }) => name}
    >
      To create a DKIM key, run <Command text="helios-cli smtp domains add DOMAIN" />.
    </SharedList>
  );
}

const suppressionColumns: readonly TableColumn<Suppression>[] = [
  { name: 'Address', cell: ({ address }) => address },
  { name: 'Source', kind: 'short', cell: ({ source }) => source },
  { name: 'Added', kind: 'short', cell: ({ addedAt }) => <Time ms={addedAt} /> },
  { name: 'Expires', kind: 'short', cell: ({ expiresAt }) => timeOr('never', expiresAt) },
  { name: 'Reason', cell: ({ reason }) => reason || '–' },
];

function removeButton({ address }: Suppression) {
  const remove = (): Promise<boolean> =>
    confirmAction({
      title: `Remove ${address}`,
      text: 'The mail nodes accept mail to this address again.',
      verb: 'Remove',
      run: () => api.change('removeSuppression', { address }),
      done: `${address} is no longer suppressed.`,
    });
  return (
    <Button about={address} onClick={remove}>
      Remove
    </Button>
  );
}

export function Suppressions() {
  const { mayWrite } = useSession();
  return (
    <SharedList
      title="Suppressions"
      path="v1/mail/suppressions"
      searchLabel="Address or domain"
      columns={suppressionColumns}
      keyOf={({ address }) => address}
      buttons={mayWrite && removeButton}
    >
      With <code>suppressions.enabled</code>, mail nodes stop sending to addresses that do not
      exist.
    </SharedList>
  );
}
