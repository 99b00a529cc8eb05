// The Activity view: the slow log, CPU use and clients of all nodes.

import type {
  ClientSummary,
  ClientsReport,
  SlowCommand,
  SlowlogReport,
} from '../../base/reports/inspection.js';
import { Card, Empty } from '../components/card.js';
import { Sections, type ViewSection } from '../components/controls.js';
import { InternalSwitch, useInternal } from '../components/internal-switch.js';
import { LoadedReport, REPORT_TIMEOUT_MS } from '../components/report.js';
import { Table, type TableColumn } from '../components/table.js';
import { Badge, Time } from '../components/values.js';
import { bytes, count, duration, latency, pluralize } from '../format.js';
import { KeyDrawer } from '../keys/key-drawer.js';
import { SLOW_INTERVAL_MS, useApi } from '../shell/polling.js';
import { withQuery } from '../shell/url.js';
import { CpuSample } from './cpu-usage.js';

const POLLING = { everyMs: SLOW_INTERVAL_MS, timeoutMs: REPORT_TIMEOUT_MS };

const SECTIONS: readonly ViewSection[] = [
  { name: '', title: 'Slow log', Page: Slowlog },
  { name: 'cpu', title: 'CPU and hot keys', Page: CpuSample },
  { name: 'clients', title: 'Clients', Page: Clients },
];

const slowlogColumns: readonly TableColumn<SlowCommand>[] = [
  {
    name: 'Command',
    kind: 'code',
    cell: ({ args, redacted }) => (
      <>
        {args.join(' ')} {redacted && <Badge>arguments hidden</Badge>}
      </>
    ),
  },
  { name: 'Duration', kind: 'number', cell: ({ micros }) => latency(micros) },
  { name: 'Time', kind: 'short', cell: ({ time }) => <Time ms={time} /> },
  { name: 'Node', kind: 'short', cell: ({ node }) => node },
  { name: 'User', kind: 'short', cell: ({ user }) => user },
  { name: 'Client', cell: ({ client_name, address }) => `${client_name} ${address}` },
];

const clientColumns: readonly TableColumn<ClientSummary>[] = [
  { name: 'Client', cell: ({ name, address }) => `${name} ${address}` },
  { name: 'Node', kind: 'short', cell: ({ node }) => node },
  { name: 'User', kind: 'short', cell: ({ user }) => user },
  {
    name: 'Last command',
    kind: 'short',
    cell: ({ last_command }) => last_command.replace('|', ' ').toUpperCase(),
  },
  { name: 'Commands', kind: 'number', cell: ({ commands }) => count(commands) },
  { name: 'Idle', kind: 'number', cell: ({ idle_ms }) => duration(idle_ms / 1000) },
  { name: 'Buffers', kind: 'number', cell: (client) => bytes(client.bytes) },
];

export function ActivityPage() {
  return (
    <>
      <Sections sections={SECTIONS} />
      <KeyDrawer />
    </>
  );
}

function Slowlog() {
  const path = withQuery('v1/activity/slowlog', { internal: useInternal() });
  const slowlog = useApi<SlowlogReport>(path, POLLING);
  const empty = (
    <Empty icon="activity" title="No slow commands">
      Commands that exceed <code>slowlog-log-slower-than</code> (10 ms by default) on any node
      appear here.
    </Empty>
  );
  return (
    <Card title="Slow log" tools={<InternalSwitch what="commands" />}>
      <LoadedReport from={slowlog}>
        {({ entries }) => (
          <Table
            columns={slowlogColumns}
            items={entries}
            keyOf={(entry) => String(entries.indexOf(entry))}
            empty={empty}
          />
        )}
      </LoadedReport>
    </Card>
  );
}

function Clients() {
  const report = useApi<ClientsReport>('v1/activity/clients', POLLING);
  const empty = (
    <Empty icon="activity" title="No clients">
      Connect to any node with a Redis client, such as <code>redis-cli</code>.
    </Empty>
  );
  return (
    <Card title="Clients">
      <LoadedReport from={report}>
        {({ total, clients }) => (
          <>
            {total > clients.length && (
              <p class="quiet">
                The busiest {clients.length} of {pluralize(total, 'client')}.
              </p>
            )}
            <Table
              columns={clientColumns}
              items={clients}
              keyOf={(client) => String(clients.indexOf(client))}
              empty={empty}
            />
          </>
        )}
      </LoadedReport>
    </Card>
  );
}
