// `npm run tool -- limiter-failover`: three processes send twice a quota while the leader fails. A
// cell is the number of allowed calls minus the quota. It is negative if calls were counted twice,
// or charged although they were refused. On Helios, a limiter that fails closed must have 0.
//
// --valkey FILE uses that server with Sentinel instead, and only reports. The drill needs root.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { REPOSITORY } from '../../harness/repository.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { examples } from '../client-failover/applications.js';
import { FAULTS } from '../client-failover/faults.js';
import {
  findLeader,
  issueCertificates,
  type Site,
  startHelios,
  startValkey,
  stopSite,
} from '../client-failover/sites.js';
import { formatNumber, linesOf } from '../performance-page/page.js';
import { LIMITERS } from './limiters.js';
import { FAULT_AFTER_MS, PROCESSES, QUOTA } from './load.js';

const CALLER = fileURLToPath(new URL('caller.js', import.meta.url));
const CHOSEN_FAULTS = ['crash', 'freeze', 'transfer', 'partition'];
const MUST_BE_EXACT = ['fixed window', 'sliding window', 'token bucket'];

const { valkey } = parseArgs({ options: { valkey: { type: 'string' } } }).values;
const directory = temporaryDirectory();
const connectionModule = join(directory, 'connection.mjs');

/** Resolves once the process has begun. */
async function startCaller({ applicationHost }: Site, task: 'quota' | 'rest' | 'speed') {
  const [program, ...args] = [...applicationHost.enter, process.execPath, CALLER];
  const child = spawn(program!, [...args, connectionModule, task], {
    cwd: directory,
    env: { ...process.env, REDIS_PASSWORD: 'PASSWORD' },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  assert.equal((await lines.next()).value, 'begun');
  return { figures: lines.next().then(({ value }): number[] => JSON.parse(value)) };
}

async function onNewSite<T>(measure: (site: Site) => Promise<T>): Promise<T> {
  const site = await (valkey ? startValkey(directory, valkey) : startHelios(directory, false));
  try {
    return await measure(site);
  } finally {
    await stopSite(site);
  }
}

async function excessUnder(fault: string, site: Site): Promise<number[]> {
  const leader = await eventually('there is a leader', () => findLeader(site.machines));
  const others = site.machines.filter((machine) => machine !== leader);
  const callers = await Promise.all(
    Array.from({ length: PROCESSES }, () => startCaller(site, 'quota')),
  );
  await sleep(FAULT_AFTER_MS);
  assert.equal(await findLeader(site.machines), leader, 'the leader changed before the fault');
  await FAULTS[fault]!(site, leader, others);
  const allowed = await Promise.all(callers.map(({ figures }) => figures));
  assert.ok(await findLeader(others), `${fault}: no other member has taken over`);
  // The callers may have stayed with the old leader, whose counts the new one lacks.
  await FAULTS.crash!(site, leader, others);
  allowed.push(await (await startCaller(site, 'rest')).figures);
  return allowed[0]!.map((_, at) => allowed.reduce((sum, counts) => sum + counts[at]!, -QUOTA));
}

issueCertificates(directory);
symlinkSync(join(REPOSITORY, 'node_modules'), join(directory, 'node_modules'));
const example = examples().find(({ name }) => name === 'ioredis')!;
writeFileSync(connectionModule, `${example.code}\nexport { redis };\n`);

const columns: number[][] = [];
for (const fault of CHOSEN_FAULTS) {
  console.error(fault);
  columns.push(await onNewSite((site) => excessUnder(fault, site)));
}
const speeds = await onNewSite(async (site) => (await startCaller(site, 'speed')).figures);
rmSync(directory, { recursive: true });

const names = Object.keys(LIMITERS);
const signed = (count: number): string => (count > 0 ? `+${count}` : String(count));
const rows = names.map((name, at) => [
  name,
  ...columns.map((column) => signed(column[at]!)),
  formatNumber(speeds[at]!),
]);
console.log(linesOf([['limiter', ...CHOSEN_FAULTS, 'checks per second'], ...rows]).join('\n'));
const isExact = MUST_BE_EXACT.every((name) =>
  columns.every((column) => column[names.indexOf(name)] === 0),
);
process.exit(valkey || isExact ? 0 : 1);
