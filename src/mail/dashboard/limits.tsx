// Recent rate limit rejections by mail nodes, Postfix servers and job queues.

import { Card, Empty, Loaded } from '../../dashboard/components/card.js';
import { Table, type TableColumn } from '../../dashboard/components/table.js';
import { count } from '../../dashboard/format.js';
import { useApi } from '../../dashboard/shell/polling.js';
import type { Refusals } from '../base/node-types.js';

const SOURCE_LABELS = { mail: 'Mail nodes', postfix: 'Postfix', jobs: 'Job queue' } as const;

const columns: readonly TableColumn<Refusals>[] = [
  { name: 'Limit', cell: ({ name }) => name },
  { name: 'Source', kind: 'short', cell: ({ of }) => SOURCE_LABELS[of] },
  { name: 'Refused', kind: 'number', cell: ({ refused }) => count(refused) },
];

export function Limits() {
  const recent = useApi<{ minutes: number; limits: readonly Refusals[] }>('v1/limits');
  const period = recent.data && <span class="quiet">Last {recent.data.minutes} minutes</span>;
  const empty = (
    <Empty icon="good" title="No rate limit has refused anything">
      To set up limits, see <code>docs/mail/rate-limits.md</code>.
    </Empty>
  );
  return (
    <Card title="Refused by rate limits" tools={period}>
      <Loaded from={recent}>
        {({ limits }) => (
          <Table
            columns={columns}
            items={limits}
            keyOf={({ of, name }) => `${of} ${name}`}
            empty={empty}
          />
        )}
      </Loaded>
    </Card>
  );
}
