// All shards with their slots, memory and load, and the slot migrations in progress.

import type { RebalanceStatus, RunningTransfer, ShardSummary } from '../base/rebalance-status.js';
import type { ApiConnection } from './connection.js';
import { byId, setText } from './element.js';
import { bytes, count } from './format.js';
import { ItemTable, type TableColumn } from './item-table.js';

interface ShardRow extends ShardSummary {
  readonly migrations: readonly RunningTransfer[];
}

/** The node waits three seconds for a shard that does not answer. */
const TIMEOUT_MS = 6000;
const NO_VALUE = '–';
/** Memory use above this share of the limit is highlighted. */
const WARNING_RATIO = 0.9;

const columns: readonly TableColumn<ShardRow>[] = [
  { name: 'Shard', text: ({ id }) => shortId(id) },
  { name: 'State', text: stateText, odd: ({ usage }) => usage === null },
  {
    name: 'Leader',
    isShort: true,
    text: ({ nodes }) => nodes.find(({ leader }) => leader)?.address ?? NO_VALUE,
  },
  {
    name: 'Nodes up',
    isShort: true,
    text: ({ nodes, usage }) =>
      usage === null ? NO_VALUE : `${nodes.filter(({ alive }) => alive).length} of ${nodes.length}`,
    odd: ({ nodes }) => nodes.some(({ alive }) => alive === false),
  },
  { name: 'Slots', text: (shard) => count(shard.count) },
  { name: 'Keys', text: ({ usage }) => (usage === null ? NO_VALUE : count(usage.keys)) },
  { name: 'Memory', isShort: true, text: memoryText, odd: isNearlyFull },
  { name: 'Ops/s', text: ({ usage }) => (usage === null ? NO_VALUE : count(usage.ops_per_second)) },
  {
    name: 'Migrations',
    text: ({ id, migrations }) =>
      migrations.map((each) => migrationText(each, id)).join('; ') || NO_VALUE,
    odd: ({ migrations }) => migrations.some(({ problem }) => problem !== ''),
  },
];

export class ShardsPanel {
  readonly #connection: ApiConnection;
  readonly #isSharded: () => boolean;
  readonly #table = new ItemTable(byId('shards'), { columns, key: ({ id }: ShardRow) => id });

  constructor(connection: ApiConnection, isSharded: () => boolean) {
    this.#connection = connection;
    this.#isSharded = isSharded;
  }

  async refresh(): Promise<void> {
    byId('shards-panel').hidden = !this.#isSharded();
    if (!this.#isSharded()) return;
    const status = await this.#connection.get<RebalanceStatus>('v1/cluster/shards', TIMEOUT_MS);
    const rows = status.shards.map((shard) => ({
      ...shard,
      migrations: status.migrations.filter(({ from, to }) => from === shard.id || to === shard.id),
    }));
    this.#table.show(rows);
    const auto = `Automatic rebalancing is ${status.auto ? 'on' : 'off'}.`;
    setText(byId('rebalance'), `${progressText(status)} ${auto}`);
    byId('rebalance').classList.toggle('problem', status.state === 'blocked');
  }
}

function shortId(id: string): string {
  return id.slice(0, 8);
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
