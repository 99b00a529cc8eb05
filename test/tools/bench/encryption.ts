// `npm run tool -- bench-encryption [MEGABYTES]`: what a scheduled backup of 500 MB costs a node,
// in clear text and encrypted. It reads /proc, so it needs Linux. A busy machine inflates latencies,
// so the main thread's CPU time during a request is reported too.
//
// The encrypted run follows a restart. About eight seconds after it has loaded this much data, a
// node pauses twice for tens of milliseconds, even without encryption.

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { run } from '../../harness/programs.js';
import { REPOSITORY } from '../../harness/repository.js';
import { RespClient } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { peakMegabytes } from '../disk-backlog/measurements.js';
import { cpuMs } from './replicated-pair.js';

const [MEGABYTES = 500] = process.argv.slice(2).map(Number);
const VALUES_PER_MEGABYTE = 16;
const EXTRA_MEGABYTES_MAX = 100;
const TIMEOUT_MS = 900_000;
const CLI = join(REPOSITORY, 'bin/helios-cli');

const directory = temporaryDirectory();

function mainThreadMs({ pid }: Daemon): number {
  return Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/schedstat`, 'latin1'), 10) / 1e6;
}

async function fill(client: RespClient): Promise<void> {
  const value = randomBytes((2 ** 20 / VALUES_PER_MEGABYTE) * 0.75).toString('base64');
  for (let megabyte = 0; megabyte < MEGABYTES; megabyte++) {
    const keys = Array.from({ length: VALUES_PER_MEGABYTE }, (_, at) => `key:${megabyte}:${at}`);
    await Promise.all(keys.map((key) => client.call(['SET', key, value])));
  }
}

/** Sends requests until the backup is complete. */
async function observe(daemon: Daemon, client: RespClient) {
  // Resets the peak memory to the current value.
  writeFileSync(`/proc/${daemon.pid}/clear_refs`, '5');
  const memory = peakMegabytes([daemon]);
  const cpu = cpuMs([daemon]);
  const main = mainThreadMs(daemon);
  let latency = 0;
  let busy = 0;
  while (!daemon.output.includes('Backup completed')) {
    const mainBefore = mainThreadMs(daemon);
    const sentAt = performance.now();
    await client.call(['GET', 'missing']);
    busy = Math.max(busy, mainThreadMs(daemon) - mainBefore);
    latency = Math.max(latency, performance.now() - sentAt);
    await sleep(5);
  }
  return {
    'extra memory, MB': Math.round(peakMegabytes([daemon]) - memory),
    'CPU time, ms': Math.round(cpuMs([daemon]) - cpu),
    'main thread, ms': Math.round(mainThreadMs(daemon) - main),
    'most per request, ms': Math.round(busy),
    'highest latency, ms': Math.round(latency),
  };
}

async function measure(to: string, flags: readonly string[]) {
  // A file in place of the directory delays the backup until the data is there.
  writeFileSync(to, '');
  const schedule = [`-backup-to=${to}`, '-backup-log-interval=1s'];
  const daemon = await startAlone(join(directory, 'data'), [...schedule, ...flags]);
  try {
    const client = await RespClient.connect('127.0.0.1', daemon.port, TIMEOUT_MS);
    if ((await client.call(['DBSIZE'])) === 0) await fill(client);
    await eventually('a snapshot', async () => (await client.call(['SAVE'])) === 'OK', TIMEOUT_MS);
    rmSync(to);
    return await observe(daemon, client).finally(() => client.close());
  } finally {
    await daemon.kill();
  }
}

try {
  const key = join(directory, 'backup.key');
  const [recipient] = /age1\w+/.exec((await run(CLI, ['backup', 'keygen', key])).output)!;
  const plainTo = join(directory, 'plain');
  const encryptedTo = join(directory, 'encrypted');
  const plain = await measure(plainTo, []);
  rmSync(plainTo, { recursive: true });
  const encrypted = await measure(encryptedTo, [`-backup-recipients=${recipient}`]);
  console.table({ plain, encrypted });
  const verify = ['backup', 'verify', '--from', encryptedTo, '--identity', key];
  const { code, output } = await run(CLI, verify, { msMax: TIMEOUT_MS });
  console.log(output.trim());
  assert.equal(code, 0);
  assert.ok(encrypted['extra memory, MB'] <= EXTRA_MEGABYTES_MAX, 'too much memory');
} finally {
  rmSync(directory, { recursive: true });
}
