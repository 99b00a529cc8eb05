// All shards with their slots, memory and load, and the slot migrations in progress.

import type {
  RebalanceStatus,
  RunningTransfer,
  ShardSummary,
} from '../../base/reports/rebalance-status.js';
import { Command } from '../components/advice.js';
import { Card, Empty, Loaded } from '../components/card.js';
import { Table, type TableColumn } from '../components/table.js';
import { bytes, count, shortId } from '../format.js';
import { useApi } from '../shell/polling.js';
import { useSession } from '../shell/session.js';

interface ShardRow extends ShardSummary {
  readonly migrations: readonly RunningTransfer[];
}

/** The node waits three seconds for a shard that does not answer. */
const TIMEOUT_MS = 6000;
const NO_VALUE = '–';
/** Memory use above this share of the limit is highlighted. */
const WARNING_RATIO = 0.9;

const columns: readonly TableColumn<ShardRow>[] = [
  { name: 'Shard', kind: 'short', cell: ({ id }) => shortId(id) },
  { name: 'State', kind: 'short', cell: stateText, odd: ({ usage }) => usage === null },
  {
    name: 'Leader',
    kind: 'short',
    cell: ({ nodes }) => nodes.find(({ leader }) => leader)?.address ?? NO_VALUE,
  },
  {
    name: 'Nodes up',
    kind: 'short',
    cell: ({ nodes, usage }) =>
      usage === null ? NO_VALUE : `${nodes.filter(({ alive }) => alive).length} of ${nodes.length}`,
    odd: ({ nodes }) => nodes.some(({ alive }) => alive === false),
  },
  { name: 'Slots', kind: 'number', cell: (shard) => count(shard.count) },
  {
    name: 'Keys',
    kind: 'number',
    cell: ({ usage }) => (usage === null ? NO_VALUE : count(usage.keys)),
  },
  { name: 'Memory', kind: 'short', cell: memoryText, odd: isNearlyFull },
  {
    name: 'Ops/s',
    kind: 'number',
    cell: ({ usage }) => (usage === null ? NO_VALUE : count(usage.ops_per_second)),
  },
  {
    name: 'Migrations',
    cell: ({ id, migrations }) =>
      migrations.map((each) => migrationText(each, id)).join('; ') || NO_VALUE,
    odd: ({ migrations }) => migrations.some(({ problem }) => problem !== ''),
  },
];

export function Shards() {
  const { overview } = useSession();
  const unsharded = (
    <Empty icon="cluster" title="This cluster is not sharded">
      Every node holds all keys. To spread the keys, start a second cluster and run{' '}
      <Command text="helios-cli shards add" />.
    </Empty>
  );
  return (
    <Card title="Shards and migrations">
      <Loaded from={overview}>
        {({ groups = [] }) => (groups.length > 0 ? <ShardTable /> : unsharded)}
      </Loaded>
    </Card>
  );
}

function ShardTable() {
  const polled = useApi<RebalanceStatus>('v1/cluster/shards', { timeoutMs: TIMEOUT_MS });
  return (
    <Loaded from={polled}>
      {(status) => (
        <>
          <p id="rebalance" class={status.state === 'blocked' ? 'problem' : 'quiet'}>
            {progressText(status)} Automatic rebalancing is {status.auto ? 'on' : 'off'}.
          </p>
          <Table id="shards" columns={columns} items={rowsOf(status)} keyOf={({ id }) => id} />
        </>
      )}
    </Loaded>
  );
}

function rowsOf({ shards, migrations }: RebalanceStatus): ShardRow[] {
  return shards.map((shard) => ({
    ...shard,
    migrations: migrations.filter(({ from, to }) => from === shard.id || to === shard.id),
  }));
}

function slotsText(slots: number): string {
  return slots === 1 ? '1 slot' : `${count(slots)} slots`;
}

function stateText({ state, usage }: ShardRow): string {
  if (usage === null) return 'unavailable';
  return state === 'drained' ? 'ready for removal' : state;
}

function memoryText({ usage }: ShardRow): string {
  if (usage === null) return NO_VALUE;
  const { memory, memory_limit: limit } = usage;
  return limit === 0 ? bytes(memory) : `${bytes(memory)} of ${bytes(limit)}`;
}

function isNearlyFull({ usage }: ShardRow): boolean {
  return (
    usage !== null && usage.memory_limit > 0 && usage.memory > WARNING_RATIO * usage.memory_limit
  );
}

function migrationText(
  { from, to, count: slots, problem }: RunningTransfer,
  shard: string,
): string {
  const other = from === shard ? `to ${shortId(to)}` : `from ${shortId(from)}`;
  return `${slotsText(slots)} ${other}${problem === '' ? '' : ', stalled'}`;
}

function progressText({ state, problem, remaining_slots, plan }: RebalanceStatus): string {
  const left = `${slotsText(remaining_slots)} left`;
  switch (state) {
    case 'idle': {
      const slots = plan.reduce((sum, each) => sum + each.count, 0);
      return slots === 0
        ? 'The shards are balanced.'
        : `A rebalance would move ${slotsText(slots)}.`;
    }
    case 'running':
      return `Rebalancing: ${left}.`;
    case 'paused':
      return `Rebalancing is paused with ${left}.`;
    case 'blocked':
      return `Rebalancing is blocked with ${left}: ${problem}.`;
  }
}
