// The Cluster view: nodes, shards, events and the audit log.

import { Card, Empty, Loaded } from '../components/card.js';
import { Sections, type ViewSection } from '../components/controls.js';
import { Table, type TableColumn } from '../components/table.js';
import { Time } from '../components/values.js';
import type { EventLine } from '../shell/events.js';
import { useSession } from '../shell/session.js';
import { AuditLog } from './audit-log.js';
import { Nodes } from './nodes.js';
import { Shards } from './shards.js';

const SECTIONS: readonly ViewSection[] = [
  { name: '', title: 'Nodes', Page: Nodes },
  { name: 'shards', title: 'Shards', Page: Shards },
  { name: 'events', title: 'Events', Page: Events },
  { name: 'audit', title: 'Audit log', Page: AuditLog },
];

const eventColumns: readonly TableColumn<EventLine>[] = [
  { name: 'Time', kind: 'short', cell: ({ time }) => <Time ms={time} /> },
  { name: 'Event', cell: ({ text }) => text },
];

export function ClusterPage() {
  return <Sections sections={SECTIONS} />;
}

function Events() {
  const { overview, events } = useSession();
  const empty = (
    <Empty icon="activity" title="No events yet">
      Elections, membership changes and snapshots appear here as they happen.
    </Empty>
  );
  return (
    <Card title="Events">
      <Loaded from={{ ...overview, isStale: overview.isStale || events.isStale }}>
        {() => (
          <Table
            columns={eventColumns}
            items={events.lines}
            keyOf={({ key }) => key}
            empty={empty}
          />
        )}
      </Loaded>
    </Card>
  );
}
