// Prints the public interfaces of a built checkout:
//
//     npm run -s tool -- interfaces DIRECTORY

import { resolve } from 'node:path';
import { linesOf } from './list.js';

const lines = await linesOf(resolve(process.argv[2] ?? '.'));
process.stdout.write(`${lines.join('\n')}\n`);
process.exit(0);
