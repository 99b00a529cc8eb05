// `npm run tool -- release-check`: runs the checks that a release needs. See CONTRIBUTING.md.

import { readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { REPOSITORY } from '../../harness/repository.js';
import { ReleaseCheck } from './check.js';
import { drills } from './drills.js';
import { chooseSteps } from './selection.js';
import { requiredSteps, seedOf } from './steps.js';

const USAGE = `npm run tool -- release-check [options]
Runs the required steps. After a fix, it repeats the steps that failed and CI, and after a fix in
the store also sim-1 and the upgrade. A drill that has failed is required too.
  --only A,B        run these steps or drills, in this order; "chaos" selects every chaos-*
  --changed COMMIT  run the drills whose area has changed since COMMIT
  --skip A,B        do not run these steps
  --again           also run steps that already have a result
  --status          print the results so far, and run nothing
  --list            print the command and requirements of each step and drill, and run nothing
The exit code always covers all required steps: 0 all passed; 1 a step failed;
2 wrong arguments, a changed checkout or an interruption; 3 something has not run.`;

const CACHE = process.env.XDG_CACHE_HOME || join(homedir(), '.cache');

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      only: { type: 'string' },
      changed: { type: 'string' },
      skip: { type: 'string' },
      again: { type: 'boolean', default: false },
      status: { type: 'boolean', default: false },
      list: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) {
    console.log(USAGE);
    return 0;
  }
  const manifest = readFileSync(join(REPOSITORY, 'package.json'), 'utf8');
  const { version } = JSON.parse(manifest) as { version: string };
  const check = new ReleaseCheck(REPOSITORY, join(CACHE, 'helios-release-check', version));
  const plan = { required: requiredSteps(seedOf(version)), drills: drills(seedOf(version)) };
  const steps = chooseSteps(check, plan, values);
  if (values.list) {
    for (const step of steps) {
      const requirements = (step.needs ?? []).map(({ what }) => `; needs ${what}`).join('');
      const kind = plan.required.includes(step) ? 'required' : 'drill';
      console.log(`${step.name}: ${kind}, about ${step.minutes} min${requirements}`);
      console.log(`    ${step.command}`);
    }
    return 0;
  }
  if (!values.status) {
    await check.run(steps, { again: values.again, signal: interruption(), print: console.log });
  }
  const failed = check.withFailures(plan.drills);
  const optional = plan.drills.filter((drill) => !failed.includes(drill));
  const { exitCode, lines } = check.summarize([...plan.required, ...failed], optional);
  console.log(lines.join('\n'));
  return exitCode;
}

function interruption(): AbortSignal {
  const controller = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
    process.on(signal, () => controller.abort(new Error('interrupted; run it again to resume')));
  }
  return controller.signal;
}

try {
  process.exitCode = await main();
} catch (error) {
  console.error(`release-check: ${(error as Error).message}`);
  process.exitCode = 2;
}
