// The README's table of headline figures. They follow from the chart's data and the performance
// page's tables, so they need no measurement of their own.

import { applicationCosts, type ChartData, geometricMean } from '../bench/chart.js';
import { ZONE_LATENCY_MS } from '../bench/zones/deployment.js';
import { quantity } from './measurements.js';
import { linesOf, REDISRAFT_TABLE, rowOf, rowsOf, type Table } from './page.js';
import { MEAN, WRITING_MEAN, XFS_MEAN } from './zone-tables.js';

const BLOCK = /(?<=^<!-- headline figures -->\n).*?(?=^<!-- end -->$)/ms;

/** The cells of a zone table's mean that hold a ratio. */
const AGAINST_ALWAYS = 2;
const AGAINST_EVERYSEC = 4;

/** The cell of a crash in the client tables. Valkey's has no column for a removal. */
const CRASH = { helios: 3, valkey: 2 };

/** Splits a cell such as `22,000 (18,000)`. */
function pairOf(cell: string): string[] {
  return cell.replace(')', '').split(' (');
}

/** The lowest and the highest of the ratios. Empty cells were not measured. */
function spreadOf(cells: readonly string[]): string {
  const ratios = cells.filter((cell) => cell !== '').map(Number);
  return `${Math.min(...ratios).toPrecision(2)} to ${Math.max(...ratios).toPrecision(2)} times`;
}

function redisRaftRows(page: string): Table {
  const rows = rowsOf(page, REDISRAFT_TABLE);
  const row = (measure: string, cell: number): string[] => [
    measure,
    spreadOf(rows.map((cells) => cells[cell]!)),
    'RedisRaft, with equal guarantees',
  ];
  return [row('write throughput across three zones', 1), row('throughput on loopback', 2)];
}

function throughputRows({ reference }: ChartData, page: string): Table {
  const places = [
    { where: 'outside', table: 'other-zone', means: [MEAN, WRITING_MEAN, XFS_MEAN] },
    { where: 'inside', table: 'same-zone', means: [MEAN, WRITING_MEAN] },
  ];
  const rows = (cell: number, sync: string): Table =>
    places.map(({ where, table, means }) => [
      `application throughput ${where} the primary's zone`,
      spreadOf(means.map((mean) => rowOf(page, table, mean)[cell]!)),
      `${reference}, syncing ${sync}`,
    ]);
  return [...rows(AGAINST_ALWAYS, 'every write'), ...rows(AGAINST_EVERYSEC, 'once per second')];
}

function costRows({ figures, reference }: ChartData, page: string): Table {
  const { ours, base } = geometricMean(applicationCosts(figures.apps!));
  const valkey = `${reference}: ${quantity(base, 'us')}`;
  const [helios, postfix] = pairOf(rowOf(page, 'zone-mail', '1 MB')[0]!);
  return [
    ['CPU time per application operation', quantity(ours, 'us'), valkey],
    ['time to accept an email of 1 MB', helios!, `Postfix: ${postfix}`],
  ];
}

function failoverRows({ reference }: ChartData, page: string): Table {
  const helios = rowOf(page, 'clients', 'ioredis');
  const valkey = rowOf(page, 'clients-of-valkey', 'ioredis');
  const row = (event: string, ours: string, base: string): string[] => [
    `time until ioredis writes again after the primary ${event}`,
    `${ours} s`,
    `${reference}: ${base} s`,
  ];
  return [
    row('crashes', helios[CRASH.helios]!, valkey[CRASH.valkey]!),
    row('freezes', helios.at(-1)!, valkey.at(-1)!),
  ];
}

export function withHeadlines(readme: string, chart: ChartData, page: string): string {
  if (!BLOCK.test(readme)) throw new Error('the README has no markers for its headline figures');
  const table = [
    ['measure', 'Helios', 'compared with'],
    ...redisRaftRows(page),
    ...throughputRows(chart, page),
    ...costRows(chart, page),
    ...failoverRows(chart, page),
  ];
  const text = `\
${linesOf(table).join('\n')}

Each store has three servers on one machine with two cores. Helios and RedisRaft sync every write \
on a quorum. Valkey
waits for no replica and fails over with Sentinel, and Postfix has no replica. Zones are emulated, \
also for the email: a
round trip and a disk write each take ${ZONE_LATENCY_MS} ms. The ranges against RedisRaft span the \
workloads. Those against Valkey span
the means with and without read-heavy applications, and outside the primary's zone also the file \
systems ext4 and XFS.
`;
  return readme.replace(BLOCK, () => text);
}
