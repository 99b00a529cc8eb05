// Turns each Node.js client of the manual into a module that exports it as `redis` or `store`.

import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { REPOSITORY } from '../../harness/repository.js';
import { type Example, examples } from '../client-failover/applications.js';

export type DrillClient = Pick<Example, 'name' | 'mode' | 'code'>;

const CONNECT_STORE = `
import { readFileSync } from 'node:fs';
import { connectStore } from '${pathToFileURL(join(REPOSITORY, 'dist/client/connection/connect-store.js'))}';

const pem = (name) => readFileSync('client-shop/' + name, 'utf8');
const tls = { ca: pem('ca.pem'), cert: pem('client.pem'), key: pem('client.key') };
const hosts = '10.0.0.1:6379,10.0.0.2:6379,10.0.0.3:6379';
export const store = await connectStore('valkeys://shop:PASSWORD@' + hosts, { tls });`;

/** An application of BullMQ gives its connection options to an ioredis client of its own. */
function withExport({ name, mode, code }: Example): DrillClient {
  const own = code
    .replace(/import .* from 'bullmq'/, "import { Redis } from 'ioredis'")
    .replace(/const queue = [\s\S]*/, "const redis = new Redis(connection).on('error', () => {});")
    .replace("redis.on('error', console.error)", "redis.on('error', () => {})");
  return { name, mode, code: `${own}\nexport { redis };\n` };
}

export function drillClients(): DrillClient[] {
  const listed = examples().filter(({ language }) => language.extension === 'mjs');
  return [
    ...listed.map(withExport),
    { name: 'connectStore', mode: 'sentinel', code: CONNECT_STORE },
  ];
}

/** Returns the path of the module. */
export function writeClient(directory: string, { name, code }: DrillClient): string {
  const folder = join(directory, name);
  const packages = name.startsWith('node-redis') ? 'test/tools/clients' : '';
  mkdirSync(folder);
  symlinkSync(join(REPOSITORY, packages, 'node_modules'), join(folder, 'node_modules'));
  writeFileSync(join(folder, 'connection.mjs'), code);
  return join(folder, 'connection.mjs');
}
