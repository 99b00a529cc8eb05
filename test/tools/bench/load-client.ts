// Compiles and runs load.c, the load generator of the benchmarks.

import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { REPOSITORY } from '../../harness/repository.js';

export interface LoadOptions {
  /** Number of distinct values substituted for `#` in the command. */
  readonly keys: number;
  readonly connections?: number;
  readonly pipeline?: number;
  /** Limits on duration and request count. At least one is required. */
  readonly seconds?: number;
  readonly requests?: number;
  /** Requests per second. Default: unlimited. */
  readonly rate?: number;
  /** Each batch of a pipeline ends with WAIT 1 0. */
  readonly wait?: boolean;
  /** Changes the command's other numbers each time a key is reused. */
  readonly varies?: boolean;
  /** Each `#` is a random number of twelve digits. */
  readonly random?: boolean;
  /** Accepts nil replies, but no errors. */
  readonly mayMiss?: boolean;
  /** Counts errors and missing values instead of aborting the benchmark. */
  readonly mayFail?: boolean;
}

export interface LoadResult {
  readonly requests: number;
  readonly seconds: number;
  readonly errors: number;
  /** Replies that were nil. */
  readonly missing: number;
  /** Latency of a batch, ms. */
  readonly p50: number;
  readonly p99: number;
}

/** Sends a command to a port of this machine; see load.c. */
export type Load = (port: number, command: readonly string[], options: LoadOptions) => LoadResult;

/** Compiles the load generator into `directory`. */
export function compileLoad(directory: string): Load {
  const program = join(directory, 'load');
  const source = join(REPOSITORY, 'test/tools/bench/load.c');
  const { error, status } = spawnSync('cc', ['-O2', '-o', program, source], { stdio: 'inherit' });
  if (error !== undefined) throw new Error('needs a C compiler (Debian: apt-get install gcc)');
  if (status !== 0) throw new Error('cannot compile load.c, which requires Linux');
  return (port, command, options) => run(program, port, command, options);
}

function run(
  program: string,
  port: number,
  command: readonly string[],
  { keys, connections = 50, pipeline = 1, ...options }: LoadOptions,
): LoadResult {
  const flags = [`-k${keys}`, `-c${connections}`, `-p${pipeline}`];
  if (options.seconds !== undefined) flags.push(`-s${options.seconds}`);
  if (options.requests !== undefined) flags.push(`-n${options.requests}`);
  if (options.rate !== undefined) flags.push(`-r${options.rate}`);
  if (options.wait) flags.push('-w');
  if (options.varies) flags.push('-v');
  if (options.random) flags.push('-R');
  const args = [...flags, String(port), ...command];
  const { stdout, stderr, status } = spawnSync(program, args, { encoding: 'latin1' });
  const text = `${command[0]} at port ${port}`;
  if (status !== 0) throw new Error(`${text}: ${stderr.trim()}`);
  const outcome = JSON.parse(stdout) as LoadResult;
  if (!options.mayFail && outcome.errors + (options.mayMiss ? 0 : outcome.missing) > 0) {
    throw new Error(`${text}: ${outcome.errors} errors, ${outcome.missing} nil: ${stderr.trim()}`);
  }
  return outcome;
}
