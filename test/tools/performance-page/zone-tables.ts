// The tables of the performance page that are measured across three emulated zones.

import { APPLICATIONS } from '../bench/app-rows.js';
import { geometricMean } from '../bench/chart.js';
import type { Figure } from '../bench/figure.js';
import { type Placement, zoneApplications } from '../bench/zones/applications.js';
import { MAIL_LOADS, zoneMail } from '../bench/zones/mail.js';
import type { FileSystem } from '../bench/zones/network-volume.js';
import { figureOf, type Measurements, pair } from './measurements.js';
import { formatNumber, type Table } from './page.js';

export const MEAN = '**geometric mean**';
export const WRITING_MEAN = 'mean without the three read-heavy rows';
export const XFS_MEAN = 'mean of all rows on XFS';

const ROUNDS = 3;
const READ_HEAVY = ['reads-beside-writes', 'reads-at-third-member', 'connect-per-request'];
const ALL_ROWS = Object.keys(APPLICATIONS);
const WRITING_ROWS = ALL_ROWS.filter((name) => !READ_HEAVY.includes(name));
/** The offsets of the figures against `always`, against `everysec`, and with `interval`. */
const COMPARISONS = [0, 1, 2];

const ratio = ({ ours, base }: Figure): string => formatNumber(ours / base);

function measureApplications(
  measure: Measurements,
  fileSystem: FileSystem,
  placement: Placement,
  ...flags: string[]
) {
  return measure.benchmark(
    ({ rounds }) => zoneApplications(fileSystem, placement, rounds, flags),
    ROUNDS,
  );
}

function meanRow(label: string, figures: readonly Figure[], names: readonly string[]): string[] {
  const means = COMPARISONS.map((offset) =>
    geometricMean(names.map((name) => figureOf(figures, APPLICATIONS[name]!.what, offset))),
  );
  return [label, '', ...means.flatMap((mean) => ['', ratio(mean)])];
}

async function applicationTable(measure: Measurements, placement: Placement): Promise<Table> {
  const figures = await measureApplications(measure, 'ext4', placement);
  const rows = Object.values(APPLICATIONS).map(({ what }) => {
    const always = figureOf(figures, what);
    const everysec = figureOf(figures, what, 1);
    const interval = figureOf(figures, what, 2);
    return [
      what,
      formatNumber(always.ours),
      ...[always, everysec].flatMap((figure) => [formatNumber(figure.base), ratio(figure)]),
      formatNumber(interval.ours),
      ratio(interval),
    ];
  });
  return [
    [
      'operations per second',
      'Helios',
      'Valkey, `always`',
      'ratio',
      'Valkey, `everysec`',
      'ratio',
      'Helios, `interval`',
      'ratio to `everysec`',
    ],
    ...rows,
    meanRow(MEAN, figures, ALL_ROWS),
    meanRow(WRITING_MEAN, figures, WRITING_ROWS),
  ];
}

export async function otherZone(measure: Measurements): Promise<Table> {
  const table = await applicationTable(measure, 'outside');
  const onXfs = await measureApplications(measure, 'xfs', 'outside');
  return [...table, meanRow(XFS_MEAN, onXfs, ALL_ROWS)];
}

export async function sameZone(measure: Measurements): Promise<Table> {
  const table = await applicationTable(measure, 'inside');
  const withLeases = await measureApplications(measure, 'ext4', 'inside', '-raft-lease-reads=true');
  return [...table, meanRow('mean of all rows with lease reads', withLeases, ALL_ROWS)];
}

export async function mailAcrossZones(measure: Measurements): Promise<Table> {
  const packages = measure.mailPackages();
  const figures = await measure.benchmark(({ rounds }) => zoneMail(packages, rounds), ROUNDS);
  return [
    ['Helios (Postfix)', 'time to accept a message', 'messages per second'],
    ...MAIL_LOADS.map(({ name }) => [
      name,
      ...[0, 1].map((offset) => pair(figureOf(figures, name, offset))),
    ]),
  ];
}
