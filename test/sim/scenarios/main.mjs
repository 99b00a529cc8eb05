// `npm run tool -- scenarios` runs all scenario and table files. --update rewrites the expected traces:
// review the diff, since a trace states what the core must do. --only NAME runs the files whose
// name contains NAME.

import { spawn } from 'node:child_process';
import { parseArgs } from 'node:util';

let values;
try {
  ({ values } = parseArgs({
    options: {
      update: { type: 'boolean', default: false },
      only: { type: 'string', default: '' },
    },
  }));
} catch (error) {
  console.error(`scenarios: ${error.message}; the options are --update and --only NAME`);
  process.exit(2);
}
const args = ['vitest', 'run', 'test/sim/scenarios'];
if (values.only !== '') args.push('--testNamePattern', values.only.replaceAll('.', '\\.'));
const env = { ...process.env, ...(values.update ? { UPDATE_SCENARIOS: '1' } : {}) };
const child = spawn('npx', args, { stdio: 'inherit', env });
child.on('exit', (code) => process.exit(code ?? 1));
