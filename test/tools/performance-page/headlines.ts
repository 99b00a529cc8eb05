// The README's table of headline figures. They follow from the chart's data and the performance
// page's tables, so they need no measurement of their own.

import { applicationCosts, type ChartData, geometricMean } from '../bench/chart.js';
import { ZONE_LATENCY_MS } from '../bench/zones/deployment.js';
import { quantity } from './measurements.js';
import { formatNumber, linesOf, rowOf, type Table } from './page.js';
import { MEAN } from './zone-tables.js';

const BLOCK = /(?<=^<!-- headline figures -->\n).*?(?=^<!-- end -->$)/ms;

/** The cells of a zone table's mean that hold a ratio. */
const AGAINST_ALWAYS = 2;
const AGAINST_EVERYSEC = 4;

/** The cell of a crash in the client tables. Valkey's has no column for a removal. */
const CRASH = { clients: 3, 'clients-of-valkey': 2 };

/** Splits a cell such as `22,000 (18,000)`. */
function pairOf(cell: string): string[] {
  return cell.replace(')', '').split(' (');
}

function throughputRows(page: string): Table {
  const row = (table: string, where: string, cell: number, valkey: string): string[] => [
    `application throughput ${where} the primary's zone, with Valkey syncing ${valkey}`,
    `${formatNumber(100 * Number(rowOf(page, table, MEAN)[cell]))}%`,
    '100%',
  ];
  return [
    row('other-zone', 'outside', AGAINST_ALWAYS, 'every write'),
    row('same-zone', 'inside', AGAINST_ALWAYS, 'every write'),
    row('other-zone', 'outside', AGAINST_EVERYSEC, 'once per second'),
    row('same-zone', 'inside', AGAINST_EVERYSEC, 'once per second'),
  ];
}

function costRows({ figures }: ChartData, page: string): Table {
  const cost = geometricMean(applicationCosts(figures.apps!));
  const [helios, postfix] = pairOf(rowOf(page, 'zone-mail', '1 MB')[0]!);
  return [
    ['CPU time per application operation', quantity(cost.ours, 'us'), quantity(cost.base, 'us')],
    ['time to accept an email of 1 MB', helios!, `Postfix: ${postfix}`],
  ];
}

function failoverRows(page: string): Table {
  const clients = Object.entries(CRASH).map(([table, crash]) => {
    const cells = rowOf(page, table, 'ioredis');
    return { crash: `${cells[crash]} s`, freeze: `${cells.at(-1)} s` };
  });
  return [
    ['time until ioredis writes again after the primary crashes', ...clients.map((c) => c.crash)],
    ['time until ioredis writes again after the primary freezes', ...clients.map((c) => c.freeze)],
  ];
}

export function withHeadlines(readme: string, chart: ChartData, page: string): string {
  if (!BLOCK.test(readme)) throw new Error('the README has no markers for its headline figures');
  const table = [
    ['measure', 'Helios', chart.reference],
    ...throughputRows(page),
    ...costRows(chart, page),
    ...failoverRows(page),
  ];
  const text = `\
${linesOf(table).join('\n')}

Each store has three servers on one machine with two cores. Helios syncs every write on a quorum. \
Valkey waits for no
replica and fails over with Sentinel, and Postfix has no replica. The throughput and email rows \
emulate three zones,
where a round trip and a disk write each take ${ZONE_LATENCY_MS} ms.
`;
  return readme.replace(BLOCK, () => text);
}
