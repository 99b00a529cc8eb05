// The commands that comparisons send to a real server, in compared.txt. docs/reference/commands.md
// marks them. The real servers have counted them. This adds new ones, and with the variable
// HELIOS_REDIS_SERVER also those that only a newer server knows:
//   UPDATE_COMPARED=1 npx vitest run --no-file-parallelism test/compat

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { REPOSITORY } from '../harness/repository.js';
import { ask } from '../harness/resp-client.js';

const FILE = join(REPOSITORY, 'test/compat/compared.txt');

export function readCompared(): ReadonlySet<string> {
  return new Set(existsSync(FILE) ? readFileSync(FILE, 'latin1').trimEnd().split('\n') : []);
}

/** At the end of a comparison: `port` is that of the real server. */
export async function noteCompared(port: number): Promise<void> {
  if (process.env.UPDATE_COMPARED !== '1') return;
  const counted = (await ask(port, 'INFO commandstats')).matchAll(/^cmdstat_([^:]+):/gm);
  const names = new Set([...readCompared(), ...[...counted].map(([, name]) => name!)]);
  writeFileSync(FILE, `${[...names].sort().join('\n')}\n`);
}
