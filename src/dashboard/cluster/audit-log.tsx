// The audit log of administrative actions, one page at a time.

import type { AuditAction } from '../../gateway/api-types.js';
import { Card, Empty, Loaded } from '../components/card.js';
import { Button } from '../components/controls.js';
import { Table, type TableColumn } from '../components/table.js';
import { Time } from '../components/values.js';
import { setParams, useUrl } from '../shell/navigation.js';
import { useApi } from '../shell/polling.js';
import { withQuery } from '../shell/url.js';

const PAGE_SIZE = 50;

const columns: readonly TableColumn<AuditAction>[] = [
  { name: 'Time', kind: 'short', cell: ({ time }) => <Time ms={time} /> },
  { name: 'User', kind: 'short', cell: ({ user }) => user },
  { name: 'Action', kind: 'code', cell: ({ action }) => action },
  { name: 'Result', cell: ({ result }) => result },
  { name: 'Client', kind: 'short', cell: ({ from }) => from },
  { name: 'Node', kind: 'short', cell: ({ node }) => node },
];

export function AuditLog() {
  const { before } = useUrl().params;
  // The extra entry shows whether there is another page.
  const path = withQuery('admin/audit', { count: String(PAGE_SIZE + 1), before });
  const log = useApi<{ actions: readonly AuditAction[] }>(path);
  const all = log.data?.actions ?? [];
  const page = all.slice(0, PAGE_SIZE);
  const tools = (
    <>
      {before && <Button onClick={() => setParams({ before: '' })}>Newest</Button>}
      {all.length > PAGE_SIZE && (
        <Button onClick={() => setParams({ before: page.at(-1)?.id })}>Older</Button>
      )}
    </>
  );
  const empty = (
    <Empty icon="lock" title="No administrative actions yet">
      Changes to members, users, settings and queues are recorded here.
    </Empty>
  );
  return (
    <Card title="Audit log" tools={tools}>
      <Loaded from={log}>
        {() => <Table columns={columns} items={page} keyOf={({ id }) => id} empty={empty} />}
      </Loaded>
    </Card>
  );
}
