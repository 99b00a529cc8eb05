// Writes tables into a copy of the performance page, from made-up measurements, and checks that the
// chart and the README show the saved figures. `vitest -u` rewrites both.

import { expect, it } from 'vitest';
import { readPage } from '../../harness/manual.js';
import { drawChart, readChartData } from '../bench/chart.js';
import type { Figure } from '../bench/figure.js';
import { withHeadlines } from './headlines.js';
import type { Measurements } from './measurements.js';
import { formatNumber, REDISRAFT_TABLE, tableNames, withTable } from './page.js';
import { TABLES } from './tables.js';

const PAGE = readPage('docs/reference/performance.md');

function reporting(figures: Figure[], output = ''): Measurements {
  return { benchmark: async () => figures, program: async () => output, mailPackages: () => '' };
}

it("the tool measures every table but RedisRaft's, and each names its version", () => {
  const names = [REDISRAFT_TABLE, ...Object.keys(TABLES)];
  expect(tableNames(PAGE)).toEqual(names);
  const stamped = /^<!-- table: \S+ -->\n(?:\|.*\n)+\n\*Helios \d.*\*\n<!-- end -->$/gm;
  expect(PAGE.match(stamped)).toHaveLength(names.length);
  expect(PAGE.replace(stamped, '')).not.toMatch(/^\|/m);
});

it('replaces one table with its stamp, and nothing else', async () => {
  const output = [
    'SIGKILL         20 times    81 ms   300 ms   417 ms  errors 0  goal p99 <= 1000 ms: met',
    'SIGTERM         10 times    20 ms    40 ms    42 ms  errors 0  goal p99 <= 50 ms: met',
    'cut off         10 times   752 ms  1500 ms  1730 ms  errors 0  ',
    'cut off, busy   10 times   910 ms  1900 ms  2010 ms  errors 0  ',
  ].join('\n');
  const table = await TABLES.failover!(reporting([], output));
  const page = withTable(PAGE, 'failover', table, '*Helios 9.9.9.*');
  const block = /(?<=<!-- table: failover -->\n).*?(?=<!-- end -->)/s;
  expect(block.exec(page)![0]).toBe(`\
| event | runs | median | maximum |
|---|---|---|---|
| the leader's process is killed | 20 | 81 ms | 420 ms |
| the leader's machine is lost, idle cores | 10 | 750 ms | 1,700 ms |
| the leader's machine is lost, busy cores | 10 | 910 ms | 2,000 ms |
| the leader shuts down | 10 | 20 ms | 42 ms |

*Helios 9.9.9.*
`);
  expect(page.replace(block, '')).toBe(PAGE.replace(block, ''));
});

it('takes an indented figure from below its own row', async () => {
  const figures = ['sessions', 'jobs', 'counters', 'sorted-sets'].flatMap((shape, at) => [
    { what: `${shape}: after a restart`, unit: 'MB', ours: 10 + at, base: 20 + at },
    { what: '  peak', unit: 'MB', ours: 30 + at, base: 40 + at },
  ]);
  const table = await TABLES.memory!(reporting(figures));
  expect(table[2]).toEqual(['400,000 job hashes', '11 MB (21 MB)', '31 MB (41 MB)']);
});

it.each(Object.keys(TABLES))('writes no table "%s" without its figures', async (name) => {
  await expect(TABLES[name]!(reporting([]))).rejects.toThrow(/did not report|has no line/);
});

it('refuses a measurement that is not a number', () => {
  expect(() => formatNumber(Number.NaN)).toThrow('a measurement is NaN');
});

it('the chart and the README show the saved figures', async () => {
  const chart = readChartData();
  await expect(drawChart(chart)).toMatchFileSnapshot('../../../docs/performance.svg');
  const readme = withHeadlines(readPage('README.md'), chart, PAGE);
  await expect(readme).toMatchFileSnapshot('../../../README.md');
});

it('the headlines give the geometric mean of the CPU time', () => {
  const application = (what: string, rate: number, cost: number): Figure[] => [
    { what, unit: '/s', ours: rate, base: 100 },
    { what: '  CPU time per operation', unit: 'us', ours: cost, base: 10 },
  ];
  const apps = [...application('chat', 20, 20), ...application('shop', 80, 80)];
  const text = withHeadlines(
    readPage('README.md'),
    { ...readChartData(), figures: { apps } },
    PAGE,
  );
  expect(text).toMatch(/^\| CPU time per application operation \| 40 µs \| Valkey \S+: 10 µs \|$/m);
});

it('the headlines begin with the spread against RedisRaft, and skip unmeasured cells', () => {
  const table = [
    ['workload', 'zones', 'loopback'],
    ['SET', '3', '0.5'],
    ['GET', '', '1.2'],
    ['LPUSH', '2.1', '0.9'],
  ];
  const page = withTable(PAGE, REDISRAFT_TABLE, table, '*Helios 9.9.9.*');
  expect(withHeadlines(readPage('README.md'), readChartData(), page)).toContain(`|---|
| write throughput across three zones | 2.1 to 3.0 times | RedisRaft, with equal guarantees |
| throughput on loopback | 0.50 to 1.2 times | RedisRaft, with equal guarantees |`);
});
