// How mail stands with each destination, and where queued mail is going.

import { Command } from '../../dashboard/components/advice.js';
import { Card, Empty, Loaded } from '../../dashboard/components/card.js';
import { Button } from '../../dashboard/components/controls.js';
import { Pager, usePages } from '../../dashboard/components/pager.js';
import { Table, type TableColumn } from '../../dashboard/components/table.js';
import { Badge } from '../../dashboard/components/values.js';
import { age, count, pluralize, relativeTime, sum } from '../../dashboard/format.js';
import { useApi } from '../../dashboard/shell/polling.js';
import { linkTo, withQuery } from '../../dashboard/shell/url.js';
import type {
  DestinationPage,
  DestinationReport,
  DestinationStatus,
  DomainPage,
  DomainSummary,
  OutcomeCounts,
  WarmUpBudget,
} from '../queue/mail-entry.js';
import { SCAN_SIZE, SCAN_TIMEOUT_MS } from './queue-actions.js';

const DESTINATIONS_SHOWN = 25;
const POLL_MS = 3000;
const DOMAINS_SHOWN = 50;

function restrictionText(status: DestinationStatus): string {
  const { name, destination, state, cause, connections, nodes, addresses } = status;
  const path = name === destination ? '' : ` (${name})`;
  if (cause === 'pace') return `Throttled${path}`;
  if (state === 'throttled') return `Throttled to ${pluralize(connections, 'connection')}${path}`;
  return name === destination && !nodes && !addresses ? 'All mail is paused' : `Paused (${name})`;
}

function destinationCell({ name, refusal, restrictions }: DestinationReport) {
  return (
    <>
      <strong>{name}</strong>
      {refusal && (
        <p>
          <span class="quiet">
            Last refusal{refusal.at !== null && ` ${relativeTime(refusal.at)}`}
            {refusal.domain !== '' && ` for ${refusal.domain}`}:
          </span>{' '}
          {refusal.reply}
        </p>
      )}
      {restrictions.map((status) => (
        <p key={`${status.state} ${status.name}`} class="quiet">
          {restrictionText(status)}
          {status.reason !== refusal?.reply && `: ${status.reason}`}
        </p>
      ))}
    </>
  );
}

function stateCell({ state, until, stalled }: DestinationReport) {
  return (
    <>
      {stalled > 0 && <Badge tone="bad">{count(stalled)} stalled</Badge>}
      {state !== 'open' && <Badge tone={state === 'rejecting' ? 'bad' : 'odd'}>{state}</Badge>}
      {state === 'open' && stalled === 0 && <Badge>open</Badge>}
      {until !== null && until > Date.now() && <p class="quiet">probe {relativeTime(until)}</p>}
    </>
  );
}

function waitingCell({ waiting, oldestAt }: DestinationReport) {
  return (
    <>
      {count(waiting)}
      {oldestAt !== null && <p class="quiet">oldest {age(oldestAt)}</p>}
    </>
  );
}

function outcomeColumn(name: string, outcome: keyof OutcomeCounts): TableColumn<DestinationReport> {
  return {
    name,
    kind: 'number',
    cell: ({ hour, day }) => (
      <>
        {count(hour[outcome])} <span class="quiet">/ {count(day[outcome])}</span>
      </>
    ),
  };
}

const columns: readonly TableColumn<DestinationReport>[] = [
  { name: 'Destination', cell: destinationCell },
  { name: 'State', kind: 'short', cell: stateCell },
  { name: 'Waiting', kind: 'number', cell: waitingCell },
  outcomeColumn('Delivered', 'delivered'),
  outcomeColumn('Deferred', 'deferred'),
  outcomeColumn('Failed', 'failed'),
  outcomeColumn('Complaints', 'complaints'),
  {
    name: 'Last delivery',
    kind: 'short',
    cell: ({ deliveredAt }) => (deliveredAt === null ? 'none' : relativeTime(deliveredAt)),
  },
];

const budgetColumns: readonly TableColumn<WarmUpBudget>[] = [
  { name: 'Address', cell: ({ address }) => address },
  { name: 'Provider', cell: ({ provider }) => provider },
  { name: 'Warm-up', kind: 'short', cell: ({ state }) => <Badge>{state}</Badge> },
  { name: 'Used today', kind: 'number', cell: ({ used }) => count(used) },
  {
    name: 'Budget',
    kind: 'number',
    cell: ({ state, limit }) => (state === 'warm' ? 'none' : count(limit)),
  },
];

function Overview() {
  const page = useApi<DestinationPage>(
    withQuery('v1/mail/destinations', { limit: String(DESTINATIONS_SHOWN) }),
    { everyMs: POLL_MS, timeoutMs: SCAN_TIMEOUT_MS },
  );
  return (
    <Card title="Destinations, worst first">
      <Loaded from={page}>
        {({ overview, total, budgets }) => (
          <>
            <Table
              id="destinations"
              columns={columns}
              items={overview}
              keyOf={({ name }) => name}
              empty={<Empty icon="mail" title="No mail waits, and none was sent in the last day" />}
            />
            {total > 0 && (
              <p class="quiet">
                Counts are recipients in the last hour / day.
                {total > overview.length &&
                  ` These are the worst ${overview.length} of ${count(total)} destinations.`}
              </p>
            )}
            {budgets.length > 0 && (
              <Table
                id="warm-up"
                columns={budgetColumns}
                items={budgets}
                keyOf={({ address, provider }) => `${address} ${provider}`}
                empty={null}
              />
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}

const domainColumns: readonly TableColumn<DomainSummary>[] = [
  { name: 'Domain', cell: ({ domain }) => domain || 'notices' },
  { name: 'Messages', kind: 'number', cell: ({ total }) => count(total) },
  { name: 'Older than 40 min', kind: 'number', cell: ({ ages }) => count(sum(ages.slice(4))) },
  { name: 'Older than 5 h', kind: 'number', cell: ({ ages }) => count(sum(ages.slice(7))) },
];

export function Destinations() {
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
      <Overview />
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
