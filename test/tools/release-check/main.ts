// `npm run tool -- release-check`: runs every check that a release needs. See CONTRIBUTING.md.

import { readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { REPOSITORY } from '../../harness/repository.js';
import { ReleaseCheck, selectSteps } from './check.js';
import { releaseSteps } from './steps.js';

const USAGE = `npm run tool -- release-check [options]
  --only A,B   run these steps, in this order; "chaos" selects every chaos-* step
  --skip A,B   do not run these steps
  --again      also run steps that already have a result for this commit
  --status     print the results so far, and run nothing
  --list       print the command and requirements of each step, and run nothing
The summary and the exit code always cover all steps: 0 all passed; 1 a step failed;
2 wrong arguments, a changed checkout or an interruption; 3 something has not run.`;

const CACHE = process.env.XDG_CACHE_HOME || join(homedir(), '.cache');

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      only: { type: 'string' },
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
  const check = new ReleaseCheck(REPOSITORY, join(CACHE, 'helios-release-check'));
  const manifest = readFileSync(join(REPOSITORY, 'package.json'), 'utf8');
  const all = releaseSteps((JSON.parse(manifest) as { version: string }).version);
  const skipped = selectSteps(all, values.skip?.split(',') ?? []);
  const wanted = values.only === undefined ? all : selectSteps(all, values.only.split(','));
  const steps = wanted.filter((step) => !skipped.includes(step));
  if (values.list) {
    for (const { name, minutes, needs = [], command } of steps) {
      const requirements = needs.map(({ what }) => `; needs ${what}`).join('');
      console.log(`${name}: about ${minutes} min${requirements}\n    ${command}`);
    }
    return 0;
  }
  if (!values.status) {
    await check.run(steps, { again: values.again, signal: interruption(), print: console.log });
  }
  const { exitCode, lines } = check.summarize(all);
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
