// `npm run tool -- bench-snapshot`: what clients notice of a snapshot. Fills new nodes with keys,
// then sends SET and GET at a fixed rate, in turn for a while without and with a snapshot on every
// node. Prints p50, p99, the longest latency, and the longest time an event loop was blocked. A
// latency counts from the moment at which the request was due. Where the machine stops all
// processes at times (machine-stalls.ts), a second row leaves out the requests that this touched.
// Options:
// --keys N (1000000), --rate N requests per second (2000), --seconds N before each snapshot (15),
// --nodes 1|3 (3), --clients N (20), --rounds N snapshots (3), --backup: helios-cli makes a backup
// in place of the snapshots.

import { readFileSync, rmSync } from 'node:fs';
import { cpus, loadavg } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { run } from '../../harness/programs.js';
import { REPOSITORY } from '../../harness/repository.js';
import { RespClient } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { sleep } from '../../harness/waiting.js';
import { MachineStalls } from './machine-stalls.js';
import { startHeliosCluster, startHeliosNode } from './targets.js';

const { values } = parseArgs({
  options: {
    keys: { type: 'string', default: '1000000' },
    rate: { type: 'string', default: '2000' },
    seconds: { type: 'string', default: '15' },
    nodes: { type: 'string', default: '3' },
    clients: { type: 'string', default: '20' },
    rounds: { type: 'string', default: '3' },
    backup: { type: 'boolean', default: false },
  },
});
const OPERATION = values.backup ? 'backup' : 'snapshot';
const KEYS = Number(values.keys);
const RATE = Number(values.rate);
const SECONDS = Number(values.seconds);
/** Reporting interval of the event loop probe. */
const BLOCK_MS = 200;
const VALUE = 'v'.repeat(64);
const PROBE = join(REPOSITORY, 'test/tools/bench/loop-probe.mjs');
const REPLY_MS_MAX = 120_000;

interface Timestamp {
  /** performance.now() and Date.now(). */
  readonly mono: number;
  readonly wall: number;
}

/** When a request was due and how long its reply took, ms. */
type Sample = readonly [due: number, latency: number];

interface LoopStalls {
  readonly longest: number;
  readonly typical: number;
}

function keyName(n: number): string {
  return `bench:key:${n}`;
}

async function fill(client: RespClient): Promise<void> {
  for (let from = 0; from < KEYS; from += 1000) {
    const words = ['MSET'];
    for (let n = from; n < Math.min(KEYS, from + 1000); n++) words.push(keyName(n), VALUE);
    await client.call(words);
  }
}

/** Sends at the rate until stopped; keeps [due, latency] of every request. */
class Load {
  readonly samples: Sample[] = [];
  errors = 0;
  readonly stalls = new MachineStalls();
  #stopped = false;
  readonly #begun = performance.now();
  #sent = 0;

  constructor(clients: readonly RespClient[]) {
    const send = (): void => {
      if (this.#stopped) return;
      this.stalls.poll();
      const due = ((performance.now() - this.#begun) / 1000) * RATE;
      while (this.#sent < due) this.#sendRequest(clients[this.#sent % clients.length]!);
      setTimeout(send, 1);
    };
    send();
  }

  #sendRequest(client: RespClient): void {
    const due = this.#begun + (this.#sent / RATE) * 1000;
    const key = keyName(Math.floor(Math.random() * KEYS));
    const words = this.#sent % 2 === 0 ? ['SET', key, VALUE] : ['GET', key];
    this.#sent++;
    const done = (): void => void this.samples.push([due, performance.now() - due]);
    client.call(words).then(done, () => {
      this.errors++;
      done();
    });
  }

  stop(): void {
    this.#stopped = true;
  }
}

async function saveEverywhere(controls: readonly RespClient[]): Promise<void> {
  for (const control of controls) await control.call(['BGSAVE']);
  for (const control of controls) {
    for (;;) {
      const info = String(await control.call(['INFO', 'persistence']));
      if (info.includes('rdb_bgsave_in_progress:0')) {
        if (!info.includes('rdb_last_bgsave_status:ok')) throw new Error('a snapshot failed');
        break;
      }
      await sleep(20);
    }
  }
}

async function backUp(port: number, to: string): Promise<void> {
  const cli = join(REPOSITORY, 'bin/helios-cli');
  const { code, output } = await run(cli, ['-p', String(port), 'backup', '--to', to]);
  if (code !== 0) throw new Error(output);
}

function quantile(sorted: readonly number[], part: number): number {
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * part))] ?? Number.NaN;
}

/**
 * The longest event loop stall and the median of the 200 ms maxima, in intervals that pass `kept`.
 */
function loopStalls(
  file: string,
  begun: Timestamp,
  ended: Timestamp,
  kept: (from: number, to: number) => boolean,
): LoopStalls {
  const rows = readFileSync(file, 'latin1')
    .split('\n')
    .map((line): readonly [number, number] => {
      const [at = 0, max = 0] = line.split(' ').map(Number);
      return [at - begun.wall + begun.mono, max];
    })
    .filter(([at]) => at >= begun.mono + BLOCK_MS && at <= ended.mono && kept(at - BLOCK_MS, at));
  const longest = rows.map(([, max]) => max).sort((a, b) => a - b);
  return { longest: longest.at(-1) ?? Number.NaN, typical: quantile(longest, 0.5) };
}

/** Prints one row and returns its p99, ms. */
function printRow(
  name: string,
  samples: readonly Sample[],
  { longest, typical }: LoopStalls,
): number {
  const times = samples.map(([, ms]) => ms).sort((a, b) => a - b);
  const p99 = quantile(times, 0.99);
  const cells = [quantile(times, 0.5), p99, times.at(-1) ?? Number.NaN, longest, typical];
  console.log(
    name.padEnd(26) +
      cells.map((ms) => `${ms.toFixed(2)} ms`.padStart(14)).join('') +
      String(times.length).padStart(12),
  );
  return p99;
}

/** Prints a row for all requests and one that excludes any machine stalls. Returns the p99. */
function summary(
  name: string,
  load: Load,
  begun: Timestamp,
  ended: Timestamp,
  file: string,
): number[] {
  const { samples, stalls } = load;
  const within = samples.filter(([due]) => due >= begun.mono && due < ended.mono);
  const all = printRow(
    name,
    within,
    loopStalls(file, begun, ended, () => true),
  );
  if (!stalls.possible) return [all];
  const kept = (from: number, to: number): boolean => !stalls.overlaps(from, to);
  const clear = within.filter(([due, ms]) => kept(due, due + ms));
  return [all, printRow('  without its stalls', clear, loopStalls(file, begun, ended, kept))];
}

function printRatios(what: string, ratios: readonly number[]): void {
  const text = ratios.map((ratio) => ratio.toFixed(2)).join('; without the stalls ');
  console.log(`${''.padEnd(26)}${what} ${text} (goal <= 2)`);
}

const now = (): Timestamp => ({ mono: performance.now(), wall: Date.now() });

async function main(): Promise<void> {
  const directory = temporaryDirectory();
  const file = join(directory, 'loop');
  const options = { env: { BENCH_LOOP_FILE: file, NODE_OPTIONS: `--import=${PROBE}` } };
  const alone = values.nodes === '1';
  const target = await (alone
    ? startHeliosNode('interval', options)
    : startHeliosCluster('every', options));
  const clients: RespClient[] = [];
  const connect = async (port: number): Promise<RespClient> => {
    const client = await RespClient.connect('127.0.0.1', port, REPLY_MS_MAX);
    clients.push(client);
    return client;
  };
  try {
    const controls = await Promise.all(target.ports.map(connect));
    console.log(
      `machine: ${cpus().length} x ${cpus()[0]!.model}, load ${loadavg()[0]!.toFixed(1)}`,
    );
    console.log(`${target.name}; ${KEYS} keys, ${RATE} requests/s`);
    console.log(
      new MachineStalls().possible ? 'this machine runs DAMON, which stalls all processes\n' : '',
    );
    await fill(controls[0]!);
    await saveEverywhere(controls);
    const writers = Array.from({ length: Number(values.clients) }, () => connect(target.port));
    const load = new Load(await Promise.all(writers));
    await sleep(3000);
    const heads = ['', 'p50', 'p99', 'longest', 'longest block', 'typical block', 'requests'];
    console.log(
      heads.map((head, i) => (i === 0 ? head.padEnd(26) : head.padStart(i < 6 ? 14 : 12))).join(''),
    );
    const ratios: number[][] = [];
    for (let round = 1; round <= Number(values.rounds); round++) {
      const quiet = now();
      await sleep(SECONDS * 1000);
      const before = summary(`before ${round}`, load, quiet, now(), file);
      const begun = now();
      if (values.backup) await backUp(target.port, join(directory, 'backups'));
      else await saveEverywhere(controls);
      const ended = now();
      const seconds = ((ended.mono - begun.mono) / 1000).toFixed(1);
      const during = summary(`${OPERATION} ${round} (${seconds} s)`, load, begun, ended, file);
      ratios.push(during.map((p99, i) => p99 / before[i]!));
      printRatios('p99 ratio', ratios.at(-1)!);
      await sleep(2000);
    }
    printRatios(
      'median p99 ratio',
      ratios[0]!.map((_, i) =>
        quantile(
          ratios.map((round) => round[i]!).sort((x, y) => x - y),
          0.5,
        ),
      ),
    );
    load.stop();
    if (load.errors > 0) console.log(`${load.errors} requests were answered with an error`);
  } finally {
    for (const client of clients) client.close();
    await target.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}

await main();
