// Prints the public interfaces of a built checkout:
//
//     npm run -s tool -- interfaces DIRECTORY

import { resolve } from 'node:path';
import { listInterfaces } from './list.js';

const lines = await listInterfaces(resolve(process.argv[2] ?? '.'));
process.stdout.write(`${lines.join('\n')}\n`);
process.exit(0);
