// Maintains compared.txt, the commands that these tests send to a real server, according to its
// commandstats. docs/reference/commands.md marks the others. To add new ones (set
// HELIOS_REDIS_SERVER for commands that need a newer server):
//   UPDATE_COMPARED=1 npx vitest run --no-file-parallelism test/compat

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { REPOSITORY } from '../harness/repository.js';
import { ask } from '../harness/resp-client.js';

const FILE = join(REPOSITORY, 'test/compat/compared.txt');

export function readCompared(): ReadonlySet<string> {
  return new Set(existsSync(FILE) ? readFileSync(FILE, 'latin1').trimEnd().split('\n') : []);
}

/** Records the commands that the real server on `port` has run. Call it after a comparison. */
export async function recordComparedCommands(port: number): Promise<void> {
  if (process.env.UPDATE_COMPARED !== '1') return;
  const counted = (await ask(port, 'INFO commandstats')).matchAll(/^cmdstat_([^:]+):/gm);
  const names = new Set([...readCompared(), ...[...counted].map(([, name]) => name!)]);
  writeFileSync(FILE, `${[...names].sort().join('\n')}\n`);
}
