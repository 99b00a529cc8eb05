// `npm run tool -- chaos`.

import { fileURLToPath } from 'node:url';
import { runIsolated } from './isolated-program.js';
import { parseOptions, USAGE } from './options.js';
import { Run } from './run.js';

await runIsolated({
  file: fileURLToPath(import.meta.url),
  usage: USAGE,
  parse: parseOptions,
  argumentsOf: ({ seed }, args) => [...args, '--seed', String(seed)],
  title: ({ nodes, minutes, seed }) => `chaos: ${nodes} nodes, ${minutes} minutes, seed ${seed}`,
  work: (options, environment) => new Run(options, environment),
});
