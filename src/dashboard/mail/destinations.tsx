// Where queued mail is going, and which destinations are throttled or paused.

import type { DestinationStatus, DomainPage, DomainSummary } from '../../mail/queue/mail-entry.js';
import { Command } from '../components/advice.js';
import { Card, Empty, Loaded } from '../components/card.js';
import { Button } from '../components/controls.js';
import { Pager, usePages } from '../components/pager.js';
import { Table, type TableColumn } from '../components/table.js';
import { count, relativeTime, sum } from '../format.js';
import { useApi } from '../shell/polling.js';
import { linkTo, withQuery } from '../shell/url.js';
import { SCAN_SIZE, SCAN_TIMEOUT_MS } from './mail-actions.js';

const DOMAINS_SHOWN = 50;

function stateText({ state, until }: DestinationStatus): string {
  return until === null || until <= Date.now()
    ? state
    : `${state}, next probe ${relativeTime(until)}`;
}

const columns: readonly TableColumn<DestinationStatus>[] = [
  { name: 'Destination', cell: ({ name }) => name },
  { name: 'State', kind: 'short', cell: stateText, odd: () => true },
  { name: 'Connections', kind: 'number', cell: ({ connections }) => count(connections) },
  { name: 'Reason', cell: ({ reason }) => reason },
];

const domainColumns: readonly TableColumn<DomainSummary>[] = [
  { name: 'Domain', cell: ({ domain }) => domain || 'notices' },
  { name: 'Messages', kind: 'number', cell: ({ total }) => count(total) },
  { name: 'Older than 40 min', kind: 'number', cell: ({ ages }) => count(sum(ages.slice(4))) },
  { name: 'Older than 5 h', kind: 'number', cell: ({ ages }) => count(sum(ages.slice(7))) },
];

export function Destinations() {
  const restricted = useApi<{ destinations: readonly DestinationStatus[] }>('v1/mail/destinations');
  const pages = usePages('domains');
  const query = { scan: String(SCAN_SIZE), cursor: pages.cursors.at(-1) };
  // The summary scans the queue, so it is not polled.
  const summary = useApi<DomainPage>(withQuery('v1/mail/summary', query), {
    everyMs: 0,
    timeoutMs: SCAN_TIMEOUT_MS,
  });
  const next = summary.data?.next ?? null;
  const isPartial = next !== null || pages.cursors.length > 0;
  const emptyText = isPartial
    ? 'No mail waits in this part of the queue'
    : 'The mail queue is empty';
  return (
    <>
      <Card title="Throttled and paused destinations">
        <Loaded from={restricted}>
          {({ destinations }) => (
            <Table
              id="destinations"
              columns={columns}
              items={destinations}
              keyOf={({ state, name }) => `${state} ${name}`}
              empty={<Empty icon="good" title="No destination is throttled or paused" />}
            />
          )}
        </Loaded>
      </Card>
      <Card title="Queued mail by domain" tools={<Button onClick={summary.reload}>Refresh</Button>}>
        {isPartial && (
          <p class="quiet">
            Partial result: each page counts about {count(SCAN_SIZE)} messages. For totals, run{' '}
            <Command text="helios-cli queue summary" />.
          </p>
        )}
        <Loaded from={summary}>
          {({ domains }) => (
            <Table
              id="mail-domains"
              columns={domainColumns}
              items={domains.slice(0, DOMAINS_SHOWN)}
              keyOf={({ domain }) => domain}
              link={({ domain }) => linkTo('mail/queue', { find: domain })}
              empty={<Empty icon="mail" title={emptyText} />}
            />
          )}
        </Loaded>
        <Pager pages={pages} next={next} />
      </Card>
    </>
  );
}
