// `npm run tool -- survey-growth [FILTER...]`: the survey's second axis. Runs the same small call
// through a follower beside some state and beside ten times as much, and compares what all servers
// together spend: CPU time and bytes written, per call and per idle second. A filter is a regular
// expression for the rows' names, which --list prints. If a row fails, the exit code is 1.

import { parseArgs } from 'node:util';
import { reportFailure } from '../failure.js';
import { costsBeside } from './measure.js';
import { type Comparison, comparisonText } from './results.js';
import { nameBeside, STATE_GROWTH, type State } from './state.js';
import { STATES } from './states.js';

function select(filters: readonly string[]): State[] {
  const pattern = new RegExp(filters.join('|'), 'i');
  return STATES.map((state) => ({
    ...state,
    rows: state.rows.filter((row) => pattern.test(nameBeside(state, row))),
  })).filter(({ rows }) => rows.length > 0);
}

async function compare(state: State): Promise<Comparison[]> {
  const size = state.size * STATE_GROWTH;
  const smallCosts = await costsBeside(state, state.size);
  const largeCosts = await costsBeside(state, size);
  const calls = state.rows.flatMap((row) => {
    const name = nameBeside(state, row);
    const small = smallCosts.rows.get(row)!;
    const large = largeCosts.rows.get(row)!;
    if (small instanceof Error || large instanceof Error) {
      reportFailure(name, small instanceof Error ? small : (large as Error));
      return [];
    }
    return [{ name, size, small, large }];
  });
  const name = `${state.unit}, an idle second`;
  return [{ name, size, small: smallCosts.idle, large: largeCosts.idle }, ...calls];
}

async function main(): Promise<void> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { list: { type: 'boolean' } },
  });
  const states = select(positionals);
  if (states.length === 0) throw new Error('no row matches; --list prints their names');
  if (values.list) {
    const names = states.flatMap((state) => state.rows.map((row) => nameBeside(state, row)));
    console.log(names.join('\n'));
    return;
  }
  const comparisons: Comparison[] = [];
  for (const state of states) {
    try {
      comparisons.push(...(await compare(state)));
    } catch (error) {
      reportFailure(`the cluster with ${state.unit}`, error as Error);
    }
  }
  console.log(comparisonText(comparisons));
}

await main().catch((error) => reportFailure('survey', error));
