// `npm run tool -- client-failover`: runs the examples of docs/use/client-examples.md while the
// leader fails, and prints for how long each one could not write. With Helios, every example must
// recover within five seconds and lose no write, and a planned handover must repeat none. BullMQ's
// Worker and QueueEvents have longer timeouts, and must resume within 25 seconds.
//
// --fault NAME and --only PATTERN select faults and examples. --valkey FILE runs the Sentinel
// examples against that server instead, and only reports. The drill needs root.

import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually, sleep } from '../../harness/waiting.js';
import {
  Application,
  type Example,
  examples,
  longestGapSince,
  obstacleTo,
} from './applications.js';
import { FAULTS } from './faults.js';
import {
  ask,
  findLeader,
  issueCertificates,
  type Site,
  startHelios,
  startValkey,
  stopSite,
} from './sites.js';

const RECOVERY_MS_MAX = 5000;
const CONSUMER_RECOVERY_MS_MAX = 25_000;
const WATCH_MS = 12_000;
const PLANNED = ['stop', 'transfer', 'removal'];

interface Result {
  /** The example, or one of its consumers. */
  readonly name: string;
  readonly fault: string;
  readonly gapMs: number;
  readonly gapMsMax: number;
  readonly lost: number;
  readonly repeated: number;
  readonly lastError: string;
}

const { values } = parseArgs({
  options: { fault: { type: 'string' }, only: { type: 'string' }, valkey: { type: 'string' } },
});
const { valkey } = values;
const directory = temporaryDirectory();

/** Each example runs twice: with the leader first in its list of addresses, and with it last. */
async function measure(fault: string, site: Site, chosen: readonly Example[]): Promise<Result[]> {
  const leader = await eventually('there is a leader', () => findLeader(site.machines));
  const others = site.machines.filter((machine) => machine !== leader);
  const applications = chosen.flatMap((example) =>
    [
      [leader, ...others],
      [...others, leader],
    ].map((order) => {
      const addresses = order.map(({ address }) => address);
      return new Application(example, { host: site.applicationHost, directory, addresses });
    }),
  );
  try {
    for (const application of applications) {
      const { example, times, consumers } = application;
      const isRunning = () => [times, ...consumers.values()].every(({ length }) => length >= 20);
      await eventually(`${example.name} writes`, isRunning, 60_000).catch(() =>
        assert.fail(`${example.name} does not start: ${application.lastError}`),
      );
    }
    assert.equal(await findLeader(site.machines), leader, 'the leader changed before the fault');
    const start = performance.now();
    await Promise.all([FAULTS[fault]!(site, leader, others), sleep(WATCH_MS)]);
    const gaps = applications.map(({ times }) => longestGapSince(start, times));
    const successor = await findLeader(others);
    assert.ok(successor, `${fault}: no other member has taken over`);
    const results: Result[] = [];
    for (const [i, { example, key, count, lost, repeated, lastError }] of applications.entries()) {
      // A client may still be writing to a primary whose data will be discarded.
      const missing = Math.max(0, count - Number(await ask(successor, `GET ${key}`)));
      results.push({
        name: example.name,
        fault,
        gapMs: gaps[i]!,
        gapMsMax: RECOVERY_MS_MAX,
        lost: lost + missing,
        repeated,
        lastError,
      });
    }
    return [...results, ...(await measureConsumers(fault, start, applications))];
  } finally {
    for (const application of applications) application.stop();
    await stopSite(site);
  }
}

async function measureConsumers(
  fault: string,
  start: number,
  applications: readonly Application[],
): Promise<Result[]> {
  const gapMsMax = CONSUMER_RECOVERY_MS_MAX;
  const results = (): Result[] =>
    applications.flatMap(({ consumers, lastError }) =>
      [...consumers].map(([name, times]) => {
        const gapMs = longestGapSince(start, times);
        return { name, fault, gapMs, gapMsMax, lost: 0, repeated: 0, lastError };
      }),
    );
  const haveResumed = () => results().every(({ gapMs }) => Number.isFinite(gapMs));
  while (!haveResumed() && performance.now() < start + gapMsMax) await sleep(100);
  return results();
}

function cellOf(results: readonly Result[]): string {
  const gapMs = Math.max(...results.map((result) => result.gapMs));
  const time = Number.isFinite(gapMs) ? (gapMs / 1000).toFixed(1) : 'never';
  return results.some(({ lost }) => lost > 0) ? 'loses writes' : time;
}

function problemOf({ fault, gapMs, gapMsMax, lost, repeated, lastError }: Result): string | null {
  if (lost > 0) return `lost ${lost} writes`;
  if (repeated > 0 && PLANNED.includes(fault)) return `repeated ${repeated} writes`;
  return gapMs > gapMsMax ? `did not recover in time: ${lastError || 'no reply'}` : null;
}

const selected = examples().filter(
  ({ name, mode }) => new RegExp(values.only ?? '').test(name) && (!valkey || mode === 'sentinel'),
);
const problems = selected.flatMap((example) => obstacleTo(example) ?? []);
const runnable = selected.filter((example) => obstacleTo(example) === null);
const faults = Object.keys(FAULTS).filter(
  (name) => name === (values.fault ?? name) && !(valkey && name === 'removal'),
);
assert.ok(faults.length > 0, `the faults are: ${Object.keys(FAULTS).join(', ')}`);
issueCertificates(directory);

const results: Result[] = [];
for (const fault of faults) {
  for (const mode of new Set(runnable.map((example) => example.mode))) {
    console.error(`${fault}, ${mode} mode`);
    const site = await (valkey
      ? startValkey(directory, valkey)
      : startHelios(directory, mode === 'cluster'));
    const chosen = runnable.filter((example) => example.mode === mode);
    results.push(...(await measure(fault, site, chosen)));
  }
}
rmSync(directory, { recursive: true });

console.log(`| seconds without a write | ${faults.join(' | ')} |`);
console.log(`|---|${'---|'.repeat(faults.length)}`);
for (const name of new Set(results.map((result) => result.name))) {
  const own = results.filter((result) => result.name === name);
  const cells = faults.map((fault) => cellOf(own.filter((result) => result.fault === fault)));
  console.log(`| ${name} | ${cells.join(' | ')} |`);
}
for (const result of valkey ? [] : results) {
  const problem = problemOf(result);
  if (problem !== null) problems.push(`${result.name}, ${result.fault}: ${problem}`);
}
for (const problem of problems) console.error(problem);
process.exit(problems.length === 0 ? 0 : 1);
