// Where queued mail is going, and which destinations are throttled or paused.

import type { DestinationStatus, DomainSummary } from '../../mail/queue/mail-entry.js';
import { Card, Empty, Loaded } from '../components/card.js';
import { Button } from '../components/controls.js';
import { Table, type TableColumn } from '../components/table.js';
import { count, relativeTime, sum } from '../format.js';
import { useApi } from '../shell/polling.js';
import { linkTo } from '../shell/url.js';
import { SCAN_TIMEOUT_MS } from './mail-actions.js';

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
  // The summary scans the queue, so it is not polled.
  const summary = useApi<{ domains: readonly DomainSummary[] }>('v1/mail/summary', {
    everyMs: 0,
    timeoutMs: SCAN_TIMEOUT_MS,
  });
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
        <Loaded from={summary}>
          {({ domains }) => (
            <Table
              id="mail-domains"
              columns={domainColumns}
              items={domains.slice(0, DOMAINS_SHOWN)}
              keyOf={({ domain }) => domain}
              link={({ domain }) => linkTo('mail', { find: domain })}
              empty={<Empty icon="mail" title="The mail queue is empty" />}
            />
          )}
        </Loaded>
      </Card>
    </>
  );
}
