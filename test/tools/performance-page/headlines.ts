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
const WITH_INTERVAL = 6;

/** Splits a cell such as `22,000 (18,000)`. */
function pairOf(cell: string): string[] {
  return cell.replace(')', '').split(' (');
}

function zoneRows(page: string): Table {
  const throughput = (cell: number): string[] => {
    const ratios = ['other-zone', 'same-zone'].map((table) => rowOf(page, table, MEAN)[cell]);
    return [ratios.map((ratio) => `${formatNumber(100 * Number(ratio))}%`).join('; '), '100%'];
  };
  const [small, large] = ['10 KB', '1 MB'].map((size) =>
    pairOf(rowOf(page, 'zone-mail', size)[0]!),
  );
  return [
    ["application throughput outside; inside the primary's zone", ...throughput(AGAINST_ALWAYS)],
    ['the same, if Valkey syncs only once per second', ...throughput(AGAINST_EVERYSEC)],
    ['the same, if both sync only once per second', ...throughput(WITH_INTERVAL)],
    [
      'time to accept a message of 10 KB; 1 MB',
      `${small![0]}; ${large![0]}`,
      `Postfix: ${small![1]}; ${large![1]}`,
    ],
  ];
}

function loopbackRows({ figures }: ChartData, page: string): Table {
  const cost = geometricMean(applicationCosts(figures.apps!));
  const checks = ['Helios, three nodes', 'Valkey with two replicas'].map((store) => {
    const [median, , cpuTime] = rowOf(page, 'limits', store);
    return `${median}; ${cpuTime}`;
  });
  const failovers = ['process is killed', 'machine is lost, idle cores'].map(
    (event) => rowOf(page, 'failover', `the leader's ${event}`)[1],
  );
  const sets = pairOf(rowOf(page, 'throughput', 'durable SET, three nodes')[1]!);
  return [
    ['pipelined, replicated SETs per second', ...sets],
    ['CPU time per application operation', quantity(cost.ours, 'us'), quantity(cost.base, 'us')],
    ['rate limit check: median latency; CPU time', ...checks],
    [
      'median failover after a crash; after the loss of a machine',
      failovers.join('; '),
      'not measured',
    ],
  ];
}

export function withHeadlines(readme: string, chart: ChartData, page: string): string {
  if (!BLOCK.test(readme)) throw new Error('the README has no markers for its headline figures');
  const table = [
    ['measure', 'Helios', chart.reference],
    ...zoneRows(page),
    ...loopbackRows(chart, page),
  ];
  const text = `\
${linesOf(table).join('\n')}

Each store has three servers on one machine with two cores, and syncs every write unless the row \
says otherwise. Valkey
waits for a replica only in the row of SETs, and Postfix has none. The first four rows emulate \
three zones, where a
round trip and a disk write each take ${ZONE_LATENCY_MS} ms.
`;
  return readme.replace(BLOCK, () => text);
}
