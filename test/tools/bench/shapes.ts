// `npm run bench -- --only shapes`: memory, CPU time and the longest stall of one node, for the
// shapes of data that applications keep. Each shape is written twice, and another client sends
// PINGs during the second pass. Then the server restarts from a snapshot. `shapes/NAME` runs one
// shape, and `shapes/NAME-10x` runs it at ten times the size.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, closeSync, openSync, readFileSync, rmSync } from 'node:fs';
import type { Daemon } from '../../harness/daemon.js';
import { ask, encodeCommand, RespClient } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { atMost, type Bench, type Figure, type Goal } from './figure.js';
import { cpuSeconds, redis, residentMegabytes, startHeliosNode, type Target } from './targets.js';

interface DataShape {
  readonly count: number;
  /** Words separated by spaces. */
  readonly command: (i: number) => string;
}

interface ShapeCosts {
  readonly loadedMb: number;
  readonly peakMb: number;
  readonly writeSeconds: number;
  readonly restartSeconds: number;
  readonly stallMs: number;
}

const TIMEOUT_MS = 600_000;
const PING_INTERVAL_MS = 5;
const COMMANDS_PER_WRITE = 10_000;
const LARGE_SUFFIX = '-10x';

const text = (i: number, bytes: number): string => String(i).padEnd(bytes, 'x');

const SHAPES: Readonly<Record<string, DataShape>> = {
  sessions: { count: 200_000, command: (i) => `SET session:${i} ${text(i, 1500)} EX 86400` },
  jobs: {
    count: 400_000,
    command: (i) =>
      `HSET job:${i} name send data ${text(i, 300)} opts {"attempts":3} ` +
      `timestamp ${1.7e12 + i} delay 0 priority 0`,
  },
  counters: { count: 2_000_000, command: (i) => `SET limit:198.51.${i} ${i % 100} EX 86400` },
  'sorted-sets': {
    count: 2_000_000,
    command: (i) => `ZADD due:${i % 2000} ${1.7e12 + i} job:${i}`,
  },
  sets: { count: 3_000_000, command: (i) => `SADD list:${i % 100} user${i}@example.net` },
  hashes: { count: 2_000_000, command: (i) => `HSET table:${i % 1000} field:${i} ${text(i, 20)}` },
  lists: { count: 2_000_000, command: (i) => `RPUSH queue:${i % 100} ${text(i, 24)}` },
};

const PEAK_GOAL: Goal = { text: '1.3x+100', met: (ours, base) => ours <= 1.3 * base + 100 };
const RESTART_GOAL: Goal = { text: '2x+1', met: (ours, base) => ours <= 2 * base + 1 };
const STALL_GOAL: Goal = { text: '50 ms', met: (ours) => ours <= 50 };

export async function* shapes({ part }: Bench): AsyncGenerator<Figure> {
  const scale = part?.endsWith(LARGE_SUFFIX) ? 10 : 1;
  for (const name of part === null ? Object.keys(SHAPES) : [part.replace(LARGE_SUFFIX, '')]) {
    const shape = SHAPES[name];
    if (shape === undefined) throw new Error(`the shapes are ${Object.keys(SHAPES).join(', ')}`);
    const directory = temporaryDirectory();
    const input = `${directory}/commands`;
    try {
      writeCommands(input, shape, scale);
      const ours = await measure(await startHeliosNode('every'), input, 'SAVE');
      const base = await measure(await redis('--appendonly', 'yes'), input, 'BGREWRITEAOF');
      const figure = (what: string, cost: keyof ShapeCosts, unit: string, goal?: Goal): Figure => ({
        what,
        unit,
        ours: ours[cost],
        base: base[cost],
        goal,
      });
      yield figure(`${name}: after a restart`, 'loadedMb', 'MB', atMost(name === 'jobs' ? 1 : 1.3));
      yield figure('  peak', 'peakMb', 'MB', PEAK_GOAL);
      yield figure('  CPU time to write', 'writeSeconds', 's');
      yield figure('  CPU time to restart', 'restartSeconds', 's', RESTART_GOAL);
      yield figure('  longest stall', 'stallMs', 'ms', STALL_GOAL);
    } finally {
      rmSync(directory, { recursive: true });
    }
  }
}

function writeCommands(path: string, { count, command }: DataShape, scale: number): void {
  for (let first = 0; first < count * scale; first += COMMANDS_PER_WRITE) {
    const lines = Array.from({ length: COMMANDS_PER_WRITE }, (_, i) => command(first + i));
    appendFileSync(path, lines.map((line) => encodeCommand(line.split(' '))).join(''));
  }
}

async function measure(target: Target, input: string, saveCommand: string): Promise<ShapeCosts> {
  const { port } = target;
  const server = target.daemons[0]!;
  const repeatUntil = (line: string, reply: RegExp) =>
    eventually(line, async () => reply.test(await ask(port, line, TIMEOUT_MS)), TIMEOUT_MS);
  const emptyMb = residentMegabytes(server);
  const emptySeconds = cpuSeconds(target);
  await pipe(port, input);
  const stallMs = await longestPing(port, pipe(port, input));
  const peakMb = peakMegabytes(server) - emptyMb;
  const writeSeconds = cpuSeconds(target) - emptySeconds;
  await repeatUntil(saveCommand, /^OK|started/);
  await repeatUntil('INFO persistence', /aof_rewrite_in_progress:0/);
  await server.kill();
  server.launch();
  await repeatUntil('SET a 1', /^OK/);
  const loadedMb = residentMegabytes(server) - emptyMb;
  const restartSeconds = cpuSeconds(target);
  await target.stop();
  return { loadedMb, peakMb, writeSeconds, restartSeconds, stallMs };
}

async function pipe(port: number, input: string): Promise<void> {
  const file = openSync(input, 'r');
  const client = spawn('redis-cli', ['-p', String(port), '--pipe'], {
    stdio: [file, 'ignore', 'inherit'],
  });
  closeSync(file);
  const [code] = await once(client, 'exit');
  if (code !== 0) throw new Error('the server refused a write');
}

async function longestPing(port: number, load: Promise<void>): Promise<number> {
  const client = await RespClient.connect('127.0.0.1', port, TIMEOUT_MS);
  const done = load.then(() => true);
  let longest = 0;
  try {
    while ((await Promise.race([done, sleep(PING_INTERVAL_MS)])) !== true) {
      const sentAt = performance.now();
      await client.call(['PING']);
      longest = Math.max(longest, performance.now() - sentAt);
    }
  } finally {
    client.close();
  }
  return longest;
}

function peakMegabytes({ pid }: Daemon): number {
  return Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))![1]) / 1024;
}
