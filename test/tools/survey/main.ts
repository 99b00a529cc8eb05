// `npm run tool -- survey [FILTER...]`: times each feature through each interface, on a small input
// and on one a hundred times larger, and ranks the rows by their distance from a baseline. A filter
// is a regular expression for the rows' names. --list prints the names, and --json FILE saves the
// ranking. If a row fails, nothing is saved, and the exit code is 1.

import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { type FixedCosts, measureFixedCosts } from './baseline.js';
import { DATA_SETS } from './data-sets.js';
import { reportFailure } from './failure.js';
import { timeOnHelios, timeOnPeer } from './measure.js';
import { type Result, ranked, rankingText, resultOf } from './results.js';
import { type DataSet, nameOf } from './row.js';

function select(filters: readonly string[]): DataSet[] {
  const pattern = new RegExp(filters.join('|'), 'i');
  return DATA_SETS.map((set) => ({
    ...set,
    rows: set.rows.filter((row) => pattern.test(nameOf(row))),
  })).filter(({ rows }) => rows.length > 0);
}

async function survey(set: DataSet, costs: FixedCosts): Promise<Result[]> {
  const startedAt = performance.now();
  const [smallTimings, largeTimings] = await timeOnHelios(set);
  const peerTimings = await timeOnPeer(set);
  const seconds = ((performance.now() - startedAt) / 1000).toFixed(1);
  console.error(`${set.rows.length} rows on ${set.unit} took ${seconds} s`);
  return set.rows.flatMap((row) => {
    const small = smallTimings.get(row)!;
    const large = largeTimings.get(row)!;
    if (small instanceof Error || large instanceof Error) {
      reportFailure(nameOf(row), small instanceof Error ? small : (large as Error));
      return [];
    }
    let peer = peerTimings.get(row) ?? null;
    if (peer instanceof Error) {
      if (!/unknown (?:sub)?command/i.test(peer.message)) {
        reportFailure(`${nameOf(row)} on the peer`, peer);
      }
      peer = null;
    }
    return [resultOf(set, row, { small, large, peer }, costs)];
  });
}

async function main(): Promise<void> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { list: { type: 'boolean' }, json: { type: 'string' } },
  });
  const sets = select(positionals);
  if (sets.length === 0) throw new Error('no row matches; --list prints their names');
  if (values.list) {
    console.log(sets.flatMap(({ rows }) => rows.map(nameOf)).join('\n'));
    return;
  }
  const costs = await measureFixedCosts();
  const results: Result[] = [];
  for (const set of sets) {
    try {
      results.push(...(await survey(set, costs)));
    } catch (error) {
      reportFailure(`the cluster with ${set.unit}`, error as Error);
    }
  }
  console.log(rankingText(results));
  console.log(`CLI rows leave out ${costs.cliStartMs.toFixed(0)} ms for starting and connecting.`);
  if (values.json !== undefined && !process.exitCode) {
    writeFileSync(values.json, JSON.stringify(ranked(results)));
  }
}

await main().catch((error) => reportFailure('survey', error));
