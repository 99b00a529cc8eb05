// The table of the survey's worst paths.

import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import type { Result } from '../survey/results.js';
import { type Measurements, quantity } from './measurements.js';
import { formatNumber, type Table } from './page.js';

const PATHS_SHOWN = 5;

function peerOf(rowName: string): string {
  return rowName.startsWith('SMTP: ') ? 'Postfix' : 'Valkey';
}

/** `results` has the worst path first. */
export function worstPathsTable(results: readonly Result[]): Table {
  const rows = results
    .slice(0, PATHS_SHOWN)
    .map(({ name, input, largeMs, baseline, baselineMs, distance, waitMs }) => [
      name,
      input,
      quantity(largeMs, 'ms'),
      `${quantity(baselineMs, 'ms')} (${baseline === 'peer' ? peerOf(name) : baseline})`,
      formatNumber(distance),
      quantity(waitMs, 'ms'),
    ]);
  return [['path', 'input', 'time', 'baseline', 'ratio', 'others wait'], ...rows];
}

export async function worstPaths(measure: Measurements): Promise<Table> {
  const directory = temporaryDirectory();
  const file = join(directory, 'survey.json');
  try {
    await measure.program('survey/main', `--json=${file}`);
    if (!existsSync(file)) throw new Error('the survey did not report all of its rows');
    return worstPathsTable(JSON.parse(readFileSync(file, 'utf8')));
  } finally {
    rmSync(directory, { recursive: true });
  }
}
