// Runs helios-cluster with fake daemons to test readiness, restart after SIGKILL, shutdown order
// and orphan cleanup. Requires dist/, which `npm test` builds.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterEach, beforeAll, beforeEach, expect, it } from 'vitest';
import { sleep } from '../../harness/waiting.js';

const dist = resolve('dist/programs/cluster/cluster.js');
const module = (name: string): string =>
  JSON.stringify(resolve(`dist/programs/cluster/${name}.js`));
let directory = '';
let launcher: ChildProcess | null = null;
let output = '';

/** A fake store node that is always ready, with node-1 as leader. Records its ID on SIGTERM. */
const ATLASD = `
import { createServer } from 'node:net';
import { appendFileSync } from 'node:fs';
const flag = (name) => process.argv.find((word) => word.startsWith('-' + name + '=')).split('=')[1];
if (process.env.BROKEN === '1') { console.error('E_BROKEN: cannot open log'); process.exit(1); }
const leads = flag('raft-node-id') === 'node-1' ? 1 : 0;
const answer = (name, text) => {
  const [host, port] = flag(name).split(':');
  createServer((socket) => {
    socket.on('error', () => {});
    socket.end(text);
  }).listen(Number(port), host);
};
answer('listen', '+OK\\r\\n');
answer('metrics-port', 'HTTP/1.0 200 OK\\r\\n\\r\\n\\nhelios_raft_is_leader ' + leads + '\\n');
process.on('SIGTERM', () => {
  appendFileSync(process.env.STOPPED, flag('raft-node-id') + '\\n');
  process.exit(0);
});
`;
const SMTP = `
import { createServer } from 'node:net';
import { appendFileSync } from 'node:fs';
createServer((socket) => {
  socket.on('error', () => {});
  socket.write('220 hello\\r\\n');
}).listen(Number(process.env.SMTP_PORT), process.env.SMTP_HOST);
process.on('SIGTERM', () => {
  appendFileSync(process.env.STOPPED, process.env.NODE_ID + '\\n');
  process.exit(0);
});
`;
const DRIVER = `
import { LocalCluster } from ${module('cluster')};
import { planCluster } from ${module('assign-ports')};
import { loadClusterOptions } from ${module('cluster-options')};
const plan = await planCluster(
  loadClusterOptions({ argv: process.argv.slice(2), env: {} }).config,
);
const programs = { atlasd: process.env.FAKE_ATLASD, smtp: process.env.FAKE_SMTP };
const cluster = new LocalCluster(plan, (line) => console.log(line), programs);
process.on('SIGTERM', async () => {
  await cluster.stop();
  console.log('STOPPED');
  process.exit(0);
});
try {
  console.log('READY ' + await cluster.start() + ' ' + JSON.stringify([...cluster.pids]));
} catch (error) {
  console.log('FAILED ' + error.message);
  await cluster.stop();
}
`;

beforeAll(() => {
  if (!existsSync(dist)) throw new Error('dist/ is missing: run "npm run build" first');
});

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'helios-launcher-'));
  writeFileSync(join(directory, 'atlasd.mjs'), ATLASD);
  writeFileSync(join(directory, 'smtp.mjs'), SMTP);
  writeFileSync(join(directory, 'driver.mjs'), DRIVER);
});

afterEach(async () => {
  if (launcher !== null && launcher.exitCode === null && launcher.signalCode === null) {
    launcher.kill('SIGTERM');
    await once(launcher, 'exit');
  }
  rmSync(directory, { recursive: true });
});

function launch(env: Record<string, string> = {}): void {
  output = '';
  const argv = [join(directory, 'driver.mjs'), '--ports-from=0', '--smtp=2'];
  launcher = spawn(process.execPath, [...argv, `--data-dir=${directory}/data`], {
    stdio: ['ignore', 'pipe', 'inherit'],
    env: {
      ...process.env,
      FAKE_ATLASD: join(directory, 'atlasd.mjs'),
      FAKE_SMTP: join(directory, 'smtp.mjs'),
      STOPPED: join(directory, 'stopped'),
      ...env,
    },
  });
  launcher.stdout?.on('data', (chunk: Buffer) => {
    output += chunk.toString();
  });
}

async function waitForOutput(pattern: RegExp): Promise<RegExpExecArray> {
  for (;;) {
    const match = pattern.exec(output);
    if (match !== null) return match;
    await once(launcher?.stdout ?? process, 'data');
  }
}

async function readyPids(): Promise<Map<string, number>> {
  const [, json = '[]'] = await waitForOutput(/^READY node-1 (.*)$/m);
  return new Map(JSON.parse(json) as Array<[string, number]>);
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    // Treat a zombie process as dead.
    return !/^State:\s+Z/m.test(readFileSync(`/proc/${pid}/status`, 'utf8'));
  } catch {
    return false;
  }
}

async function waitForExit(pids: Iterable<number>): Promise<void> {
  const waiting = [...pids];
  while (waiting.some(isAlive)) await sleep(20);
}

it('gets ready, restarts a killed node, and stops mail nodes before atlasd', async () => {
  launch();
  const pids = await readyPids();
  expect([...pids.keys()]).toEqual(['node-1', 'node-2', 'node-3', 'smtp-1', 'smtp-2']);
  process.kill(pids.get('node-2') ?? 0, 'SIGKILL');
  await waitForOutput(/^node-2 exited \(signal SIGKILL\); restarting in 0.25 s/m);
  const [, again] = await waitForOutput(/^node-2 is running again, pid (\d+)$/m);
  expect(isAlive(Number(again))).toBe(true);
  launcher?.kill('SIGTERM');
  await waitForOutput(/^STOPPED$/m);
  expect(isAlive(Number(again))).toBe(false);
  const stopped = readFileSync(join(directory, 'stopped'), 'utf8').trim().split('\n');
  expect(stopped.slice(0, 2).sort()).toEqual(['smtp-1', 'smtp-2']);
});

it('leaves no orphan when it is killed itself', async () => {
  launch();
  const pids = await readyPids();
  launcher?.kill('SIGKILL');
  await waitForExit(pids.values());
  const stopped = readFileSync(join(directory, 'stopped'), 'utf8').trim().split('\n');
  expect(stopped.sort()).toEqual(['node-1', 'node-2', 'node-3', 'smtp-1', 'smtp-2']);
});

it('fails and prints the log of a node that cannot start', async () => {
  launch({ BROKEN: '1' });
  await waitForOutput(/^FAILED node-\d failed to start:\nE_BROKEN: cannot open log/m);
});
