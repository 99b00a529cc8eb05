// `npm run bench -- --only commands`: CPU time per command on one node. Both servers sync every
// write to a memory-backed file. `--only commands/PART` selects one of COMMAND_ROWS.

import { execFileSync } from 'node:child_process';
import { encodeCommand } from '../../harness/resp-client.js';
import { COMMAND_ROWS, type CommandRow } from './command-rows.js';
import { atMost, type Bench, type Figure, medianPair } from './figure.js';
import type { Load } from './load-client.js';
import { cpuMs, inMemory, selectParts } from './replicated-pair.js';
import { childCpuSeconds, redis, startHeliosNode, type Target } from './targets.js';

const CONNECTIONS = 4;
/** The CPU time of Helios per turn. The first turns find the request count that takes this long. */
const TURN_MICROS = 300_000;
const CALIBRATION_TURNS = 4;
const REQUESTS_MAX = 200_000;

export async function* commands({ load, rounds, part }: Bench): AsyncGenerator<Figure> {
  const selected = selectParts(COMMAND_ROWS, part);
  const pair = await inMemory(async () => ({
    ours: await startHeliosNode('every'),
    base: await redis('--appendonly', 'yes', '--appendfsync', 'always'),
  }));
  const figures: Figure[] = [];
  for (const [what, row] of Object.entries(COMMAND_ROWS)) {
    if (!selected.includes(row)) continue;
    fill([pair.ours, pair.base], row);
    let count = 1;
    for (let turn = 0; turn < CALIBRATION_TURNS; turn++) {
      measureMicros(load, pair.base, row, count);
      count = Math.min(REQUESTS_MAX, TURN_MICROS / measureMicros(load, pair.ours, row, count));
    }
    const ours: number[] = [];
    const base: number[] = [];
    for (let round = 0; round < rounds; round++) {
      ours.push(measureMicros(load, pair.ours, row, count));
      base.push(measureMicros(load, pair.base, row, count));
    }
    const figure = { what, unit: 'us', ...medianPair(ours, base), goal: atMost(2.5) };
    figures.push(figure);
    yield figure;
  }
  if (part !== null) return;
  yield {
    what: `geometric mean of ${figures.length}`,
    unit: 'us',
    ours: geometricMean(figures.map(({ ours }) => ours)),
    base: geometricMean(figures.map(({ base }) => base)),
    goal: atMost(1.3),
  };
}

/** Throws if a command fails. */
function fill(targets: readonly Target[], { setup }: CommandRow): void {
  const all = [['FLUSHALL'], ...(setup?.() ?? [])];
  const input = all.map((command) => encodeCommand(command.map(String))).join('');
  for (const { port } of targets)
    execFileSync('redis-cli', ['-p', String(port), '--pipe'], { input });
}

function measureMicros(load: Load, target: Target, row: CommandRow, count: number): number {
  const { command, keys = 100_000, pipeline = 16 } = row;
  const words = typeof command === 'string' ? command.split(' ') : command;
  const batch = CONNECTIONS * pipeline;
  const requests = Math.ceil(count / batch) * batch;
  const usedMicros = (): number => 1e3 * cpuMs(target.daemons) + 1e6 * childCpuSeconds(target);
  const before = usedMicros();
  load(target.port, words, { keys, requests, pipeline, connections: CONNECTIONS, random: true });
  return (usedMicros() - before) / requests;
}

function geometricMean(values: readonly number[]): number {
  return Math.exp(values.reduce((sum, value) => sum + Math.log(value), 0) / values.length);
}
