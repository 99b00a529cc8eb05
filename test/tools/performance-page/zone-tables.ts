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

const ROUNDS = 3;
const READ_HEAVY = ['reads-beside-writes', 'reads-at-third-member', 'connect-per-request'];
const ALL_ROWS = Object.keys(APPLICATIONS);
const WRITING_ROWS = ALL_ROWS.filter((name) => !READ_HEAVY.includes(name));
/** The offsets of the figures against `always` and `everysec`. */
const BASELINES = [0, 1];

const ratio = ({ ours, base }: Figure): string => formatNumber(ours / base);

function measureApplications(measure: Measurements, fileSystem: FileSystem, placement: Placement) {
  return measure.benchmark(({ rounds }) => zoneApplications(fileSystem, placement, rounds), ROUNDS);
}

function meanRow(label: string, figures: readonly Figure[], names: readonly string[]): string[] {
  const means = BASELINES.map((offset) =>
    geometricMean(names.map((name) => figureOf(figures, APPLICATIONS[name]!.what, offset))),
  );
  return [label, '', ...means.flatMap((mean) => ['', ratio(mean)])];
}

async function applicationTable(measure: Measurements, placement: Placement): Promise<Table> {
  const figures = await measureApplications(measure, 'ext4', placement);
  const rows = Object.values(APPLICATIONS).map(({ what }) => {
    const baselines = BASELINES.map((offset) => figureOf(figures, what, offset));
    const cells = baselines.flatMap((figure) => [formatNumber(figure.base), ratio(figure)]);
    return [what, formatNumber(baselines[0]!.ours), ...cells];
  });
  return [
    ['operations per second', 'Helios', 'Valkey, `always`', 'ratio', 'Valkey, `everysec`', 'ratio'],
    ...rows,
    meanRow(MEAN, figures, ALL_ROWS),
    meanRow(WRITING_MEAN, figures, WRITING_ROWS),
  ];
}

export async function otherZone(measure: Measurements): Promise<Table> {
  const table = await applicationTable(measure, 'outside');
  const onXfs = await measureApplications(measure, 'xfs', 'outside');
  return [...table, meanRow('mean of all rows on XFS', onXfs, ALL_ROWS)];
}

export function sameZone(measure: Measurements): Promise<Table> {
  return applicationTable(measure, 'inside');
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
