// The README's headline figures. They follow from the chart's data and the performance page's
// tables, so they need no measurement of their own.

import {
  applicationCosts,
  applicationRates,
  byTimeRatio,
  type ChartData,
  geometricMean,
} from '../bench/chart.js';
import type { Figure } from '../bench/figure.js';
import { ZONE_LATENCY_MS } from '../bench/zones/deployment.js';
import { formatNumber, rowOf } from './page.js';
import { MEAN, WRITING_MEAN } from './zone-tables.js';

const BLOCK = /(?<=^<!-- headline figures -->\n).*?(?=^<!-- end -->$)/ms;

function percent({ ours, base }: Figure): string {
  return `${formatNumber((100 * ours) / base)}%`;
}

function times({ ours, base }: Figure): string {
  return `${formatNumber(ours / base)} times`;
}

/** Splits a cell such as `22,000 (18,000)`. */
function pairOf(cell: string): string[] {
  return cell.replace(')', '').split(' (');
}

function zoneHeadlines(page: string): string {
  const meansIn = (table: string): string => {
    const [, , always, , everysec] = rowOf(page, table, MEAN);
    const [, , writingAlways, , writingEverysec] = rowOf(page, table, WRITING_MEAN);
    return `${always} (${writingAlways}) | ${everysec} (${writingEverysec})`;
  };
  const [acceptTimes, rates] = rowOf(page, 'zone-mail', '10 KB').map(pairOf);
  return `\
These figures are from three zones that are emulated on one machine. A round trip between zones \
and a disk write each
take ${ZONE_LATENCY_MS} ms, about four times as long as in a cloud. The table gives Helios's \
throughput relative to Valkey's, as the
geometric mean of ten applications, and in parentheses without the three read-heavy ones.

| the application runs | against \`appendfsync always\` | against \`everysec\` |
|---|---|---|
| outside the primary's zone | ${meansIn('other-zone')} |
| inside the primary's zone | ${meansIn('same-zone')} |

A mail node accepts a message of 10 KB in ${acceptTimes![0]}, and relays ${rates![0]} per second. \
Postfix, with its queue on one such
disk, takes ${acceptTimes![1]} and relays ${rates![1]}.
`;
}

function loopbackHeadlines(
  { version, reference, machine, figures }: ChartData,
  page: string,
): string {
  const rates = applicationRates(figures.apps!).sort(byTimeRatio);
  const costs = applicationCosts(figures.apps!).sort(byTimeRatio);
  const slowest = rates.at(-1)!;
  const [sets, valkeySets] = pairOf(rowOf(page, 'throughput', 'durable SET, three nodes')[1]!);
  const [gets, valkeyGets] = pairOf(
    rowOf(page, 'throughput', 'linearizable GET, leader of three')[1]!,
  );
  const [, killed] = rowOf(page, 'failover', "the leader's process is killed");
  const [, lost] = rowOf(page, 'failover', "the leader's machine is lost");
  return `\
Without that latency, the CPU is the limit. Helios ${version}, ${reference} and the clients share
${machine}.

- **Applications** reach ${percent(geometricMean(rates))} of their throughput on Valkey with \
asynchronous replicas, as the geometric mean of
  ${rates.length} workloads. The worst ("${slowest.what}") reaches ${percent(slowest)}.
- **CPU time** for these applications is ${times(geometricMean(costs))} Valkey's, and \
${times(costs.at(-1)!)} at worst.
- **Pipelining clients** get ${sets} durable SETs per second, and ${valkeySets} from \
Valkey with fsync and \`WAIT 1\`.
  They get ${gets} linearizable GETs per second, and ${valkeyGets} plain GETs from Valkey.
- **Failover** takes a median of ${killed} if the leader's process is killed, and \
${lost} if its machine is lost.
`;
}

export function withHeadlines(readme: string, chart: ChartData, page: string): string {
  if (!BLOCK.test(readme)) throw new Error('the README has no markers for its headline figures');
  const text = `${zoneHeadlines(page)}\n${loopbackHeadlines(chart, page)}`;
  return readme.replace(BLOCK, () => text);
}
