// Runs a program of this folder inside isolated namespaces (isolation.ts). The outer process makes
// a directory and the namespaces and waits. It starts the same program inside them, with a marker
// as first argument, and that inner process does the work. The inner process ends when the outer
// one is gone, however that ended.

import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LoopbackNetwork, NamespaceNetwork, type Network } from './cluster/network.js';
import { detectNamespaces, startInside } from './isolation.js';

export interface RunEnvironment {
  /** Holds data, logs and findings. */
  readonly directory: string;
  readonly network: Network;
}

/** The work of the inner process. */
export interface IsolatedRun {
  /** Resolves with the exit code. */
  execute(): Promise<number>;
  /** Ends everything that runs; then the process exits. */
  stop(): Promise<void>;
}

export interface IsolatedProgram<O extends { readonly keep: boolean }> {
  /** The file of the program, to start it again. */
  readonly file: string;
  readonly usage: string;
  /** Throws an Error that says what is wrong with the arguments. */
  parse(args: readonly string[]): O;
  /** Runs in the outer process, which still has network access. */
  prepare?(options: O): void;
  /**
   * Arguments for the inner process. They include randomly drawn options, so that both processes
   * have the same ones.
   */
  argumentsOf(options: O, args: readonly string[]): readonly string[];
  /** First line of output. */
  title(options: O): string;
  work(options: O, environment: RunEnvironment): IsolatedRun;
}

const PREFIX = 'helios-chaos-';
const NAMESPACED = '--inside-box';
const LOOPBACK = '--inside-loopback';

/** Removes directories of runs whose outer process is gone and that were not to be kept. */
function removeLeftovers(): void {
  for (const name of readdirSync(tmpdir())) {
    const [, pid] = /^helios-chaos-(\d+)-/.exec(name) ?? [];
    if (pid === undefined || existsSync(`/proc/${pid}`)) continue;
    if (existsSync(join(tmpdir(), name, 'keep'))) continue;
    rmSync(join(tmpdir(), name), { recursive: true, force: true });
  }
}

async function runInnerProcess(work: IsolatedRun): Promise<void> {
  const stop = (): void => {
    work.stop().finally(() => process.exit(130));
  };
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, stop);
  process.stdin.on('end', stop).resume();
  try {
    process.exit(await work.execute());
  } catch (error) {
    console.error(error);
    process.exit(1);
  }
}

function runOuterProcess<O extends { readonly keep: boolean }>(
  program: IsolatedProgram<O>,
  options: O,
  args: readonly string[],
): void {
  removeLeftovers();
  const directory = mkdtempSync(join(tmpdir(), `${PREFIX}${process.pid}-`));
  const { unshare, reason } = detectNamespaces();
  console.log(program.title(options));
  if (unshare === null) {
    console.log(
      `no network namespaces here (${reason}): using loopback addresses, links are not cut`,
    );
  }
  const mark = unshare === null ? LOOPBACK : NAMESPACED;
  const more = program.argumentsOf(options, args);
  const child = startInside(unshare, [program.file, mark, directory, ...more]);
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => child.stdin?.end());
  child.on('exit', (code) => {
    if (code === 0 && !options.keep) rmSync(directory, { recursive: true, force: true });
    else writeFileSync(join(directory, 'keep'), '');
    process.exit(code ?? 1);
  });
}

/** Runs the program with the arguments of this process. The exit code is 2 if they are wrong. */
export async function runIsolated<O extends { readonly keep: boolean }>(
  program: IsolatedProgram<O>,
): Promise<void> {
  const [mark, directory] = process.argv.slice(2);
  const isInside = mark === NAMESPACED || mark === LOOPBACK;
  const args = process.argv.slice(isInside ? 4 : 2);
  let options: O;
  try {
    options = program.parse(args);
  } catch (error) {
    console.error(`${(error as Error).message}\n\n${program.usage}`);
    process.exit(2);
  }
  if (!isInside) {
    program.prepare?.(options);
    runOuterProcess(program, options, args);
    return;
  }
  const network = mark === NAMESPACED ? await NamespaceNetwork.create() : new LoopbackNetwork();
  await runInnerProcess(program.work(options, { directory: directory!, network }));
}
