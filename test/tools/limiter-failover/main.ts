// `npm run tool -- limiter-failover`: three processes send twice a quota through each Node.js
// client of the manual, while the leader fails. A cell is the number of allowed calls minus the
// quota, for the client that is furthest off. It is negative if calls were counted twice, or
// charged although they were refused. On Helios, our limiters must have 0, and must never decide
// without the store.
//
// --fault NAME and --only REGEXP select a fault and clients, and skip the measurement of speed.
// --valkey FILE uses that server with Sentinel instead, and only reports. The drill needs root.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { rmSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually, sleep } from '../../harness/waiting.js';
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
import type { CallerReport } from './caller.js';
import { drillClients, writeClient } from './clients.js';
import { LIMITERS } from './limiters.js';
import { FAULT_AFTER_MS, PROCESSES, QUOTA } from './load.js';

const CALLER = fileURLToPath(new URL('caller.js', import.meta.url));
const THEIRS = 'rate-limiter-flexible';

const { values } = parseArgs({
  options: { valkey: { type: 'string' }, fault: { type: 'string' }, only: { type: 'string' } },
});
const { valkey } = values;
const directory = temporaryDirectory();
const problems: string[] = [];

/** Resolves once the process has begun. */
async function startCaller(
  site: Site,
  task: 'quota' | 'rest' | 'speed',
  modules: readonly string[],
) {
  const [program, ...args] = [...site.applicationHost.enter, process.execPath, CALLER];
  const child = spawn(program!, [...args, task, ...modules], {
    cwd: directory,
    env: { ...process.env, REDIS_PASSWORD: 'PASSWORD' },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  assert.equal((await lines.next()).value, 'begun');
  return { report: lines.next().then(({ value }): CallerReport => JSON.parse(value!)) };
}

async function onNewSite<T>(isCluster: boolean, measure: (site: Site) => Promise<T>): Promise<T> {
  const site = await (valkey ? startValkey(directory, valkey) : startHelios(directory, isCluster));
  try {
    return await measure(site);
  } finally {
    await stopSite(site);
  }
}

async function excessUnder(
  fault: string,
  site: Site,
  modules: readonly string[],
): Promise<CallerReport['figures']> {
  const leader = await eventually('there is a leader', () => findLeader(site.machines));
  const others = site.machines.filter((machine) => machine !== leader);
  const callers = await Promise.all(
    Array.from({ length: PROCESSES }, () => startCaller(site, 'quota', modules)),
  );
  await sleep(FAULT_AFTER_MS);
  assert.equal(await findLeader(site.machines), leader, 'the leader changed before the fault');
  await FAULTS[fault]!(site, leader, others);
  const reports = await Promise.all(callers.map(({ report }) => report));
  assert.ok(await findLeader(others), `${fault}: no other member has taken over`);
  // The callers may have stayed with the old leader, whose counts the new one lacks.
  await FAULTS.crash!(site, leader, others);
  reports.push(await (await startCaller(site, 'rest', modules)).report);
  problems.push(...reports.flatMap(({ warnings }) => warnings.map((text) => `${fault}: ${text}`)));
  return reports[0]!.figures.map((subject, at) => ({
    ...subject,
    figure: reports.reduce((sum, { figures }) => sum + figures[at]!.figure, -QUOTA),
  }));
}

issueCertificates(directory);
const clients = drillClients()
  .filter(({ name }) => new RegExp(values.only ?? '').test(name))
  .filter(({ name, mode }) => !valkey || (mode === 'sentinel' && name !== 'connectStore'))
  .map((client) => ({ ...client, module: writeClient(directory, client) }));
const faults = Object.keys(FAULTS).filter(
  (name) => name === (values.fault ?? name) && !(valkey && name === 'removal'),
);
assert.ok(faults.length > 0, `the faults are: ${Object.keys(FAULTS).join(', ')}`);

const rows = new Map(Object.keys(LIMITERS).map((name) => [name, [name]]));
for (const fault of faults) {
  const worst = new Map<string, number>();
  for (const mode of new Set(clients.map((client) => client.mode))) {
    console.error(`${fault}, ${mode} mode`);
    const modules = clients.filter((client) => client.mode === mode).map(({ module }) => module);
    const figures = await onNewSite(mode === 'cluster', (site) =>
      excessUnder(fault, site, modules),
    );
    for (const { client, limiter, figure } of figures) {
      if (Math.abs(figure) >= Math.abs(worst.get(limiter) ?? 0)) worst.set(limiter, figure);
      if (figure !== 0 && limiter !== THEIRS)
        problems.push(`${fault}: ${client}, ${limiter}: ${figure}`);
    }
  }
  for (const [name, row] of rows) {
    const figure = worst.get(name) ?? '';
    row.push(Number(figure) > 0 ? `+${figure}` : String(figure));
  }
}
const heading = ['limiter', ...faults];
if (values.fault === undefined && values.only === undefined) {
  const { module } = clients.find(({ name }) => name === 'ioredis')!;
  const { figures } = await onNewSite(
    false,
    async (site) => (await startCaller(site, 'speed', [module])).report,
  );
  heading.push('checks per second');
  for (const { limiter, figure } of figures) rows.get(limiter)!.push(formatNumber(figure));
}
rmSync(directory, { recursive: true });

console.log(linesOf([heading, ...rows.values()]).join('\n'));
for (const problem of valkey ? [] : problems) console.error(problem);
process.exit(valkey || problems.length === 0 ? 0 : 1);
