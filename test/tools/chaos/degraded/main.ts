// `npm run tool -- chaos-degraded`: runs drill.ts for each fault, on the leader and on a follower.

import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { type RunEnvironment, runIsolated } from '../isolated-program.js';
import { type DrillCase, runCase } from './drill.js';
import { MEMBER_FAULTS } from './faults.js';

const CASES = MEMBER_FAULTS.flatMap((fault) => {
  const roles: DrillCase['role'][] = fault.onlyFollower ? ['follower'] : ['leader', 'follower'];
  return roles.map((role): DrillCase => ({ name: `${fault.name}/${role}`, fault, role }));
});

function parse(args: readonly string[]): { cases: DrillCase[]; keep: boolean } {
  const { values } = parseArgs({
    args: [...args],
    options: { only: { type: 'string', default: '' }, keep: { type: 'boolean', default: false } },
  });
  const cases = values.only.split(',').flatMap((prefix) => {
    const found = CASES.filter(({ name }) => name.startsWith(prefix));
    if (found.length === 0) throw new Error(`unknown fault: ${prefix}`);
    return found;
  });
  return { cases, keep: values.keep };
}

async function runCases(cases: readonly DrillCase[], environment: RunEnvironment): Promise<number> {
  let exitCode = 0;
  for (const each of cases) {
    if (each.fault.cutsLinks && !environment.network.cuttable) {
      console.log(`skipped ${each.name}`);
      continue;
    }
    try {
      console.log(`ok ${each.name}: ${await runCase(each, environment)}`);
    } catch (error) {
      console.log(`FAILED ${each.name}, see ${environment.directory}`, error);
      exitCode = 1;
    }
  }
  return exitCode;
}

await runIsolated({
  file: fileURLToPath(import.meta.url),
  usage: `Options: --only FAULT[/leader|/follower],... --keep\nFaults: ${MEMBER_FAULTS.map(({ name }) => name).join(', ')}`,
  parse,
  argumentsOf: (_options, args) => args,
  title: ({ cases }) => `degraded members: ${cases.length} cases`,
  // The daemons exit with this process.
  work: ({ cases }, environment) => ({
    execute: () => runCases(cases, environment),
    stop: async () => {},
  }),
});
