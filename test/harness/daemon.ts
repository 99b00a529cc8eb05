// Controls a helios-atlasd process: start, signals, restart and log. The daemon always exits when
// its parent process does.

import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { freePorts } from './ports.js';
import { REPOSITORY } from './repository.js';
import { ask, passwordAt } from './resp-client.js';
import { eventually } from './waiting.js';

/** Path of another built checkout, for A/B benchmarks. */
const OTHER_BUILD = process.env.HELIOS_TEST_BUILD;
export const BUILD_UNDER_TEST = OTHER_BUILD ?? REPOSITORY;
export const ATLASD = join(BUILD_UNDER_TEST, 'bin/helios-atlasd');
/** Versions before 0.3.0 listen only once they are ready. */
const LISTENING_MESSAGE = OTHER_BUILD === undefined ? 'Listening' : 'Ready to accept connections';
/** A NODE_OPTIONS value that makes a child process exit with its parent. */
export const END_WITH_PARENT = `--require=${join(REPOSITORY, 'test/harness/end-with-parent.cjs')}`;
const START_MS_MAX = 30_000;

/** Daemons to kill on exit. A daemon paused by SIGSTOP cannot notice that its parent has exited. */
const running = new Set<ChildProcess>();
process.on('exit', () => {
  for (const child of running) child.kill('SIGKILL');
});

export interface Place {
  readonly id: string;
  readonly port: number;
  readonly raftPort: number;
  readonly dataDir: string;
}

/** The flags of a cluster member with these ports and this directory. */
export function memberFlags({ id, port, raftPort, dataDir }: Place, host = '127.0.0.1'): string[] {
  const password = passwordAt(host);
  return [
    `-data-dir=${dataDir}`,
    `-listen=${host}:${port}`,
    '-raft=true',
    `-raft-node-id=${id}`,
    `-raft-addr=${host}:${raftPort}`,
    ...(password === null ? [] : [`-requirepass=${password}`]),
  ];
}

export interface DaemonOptions {
  readonly env?: NodeJS.ProcessEnv;
  /** The program to run instead of bin/helios-atlasd, and its first arguments. */
  readonly command?: readonly string[];
  /** Defaults to `DATADIR.log`. */
  readonly logFile?: string;
  /** The output that shows that `command` accepts connections. */
  readonly printsWhenOpen?: string;
}

export class Daemon implements Place {
  readonly id: string;
  readonly port: number;
  readonly raftPort: number;
  readonly dataDir: string;
  readonly logFile: string;
  /** Exits that the harness did not cause. */
  readonly unexpectedExits: string[] = [];
  paused = false;
  readonly #flags: readonly string[];
  #options: DaemonOptions;
  #child: ChildProcess | null = null;
  #endRequested = false;
  /** Length of the log when the daemon was last started. */
  #logStart = 0;

  constructor(place: Place, flags: readonly string[], options: DaemonOptions = {}) {
    ({ id: this.id, port: this.port, raftPort: this.raftPort, dataDir: this.dataDir } = place);
    this.logFile = options.logFile ?? `${place.dataDir}.log`;
    this.#flags = flags;
    this.#options = options;
  }

  /** Returns a copy of this stopped daemon with additional flags. */
  with(...flags: readonly string[]): Daemon {
    return new Daemon(this, [...this.#flags, ...flags], this.#options);
  }

  get running(): boolean {
    return this.#child !== null;
  }

  get pid(): number {
    return this.#child!.pid!;
  }

  /** The daemon's output since its last start. */
  get output(): string {
    return this.#log().subarray(this.#logStart).toString('utf8');
  }

  /** Error and fatal log lines since the first start. */
  get errorLines(): string[] {
    const lines = this.#log().toString('utf8').split('\n');
    return lines.filter((line) => /\[(?:ERROR|FATAL)\]/.test(line));
  }

  /** Starts the process without waiting for it to accept connections. */
  launch(): void {
    if (this.#child !== null) return;
    const { command = [ATLASD], env } = this.#options;
    const [program, ...args] = [...command, ...this.#flags];
    mkdirSync(dirname(this.logFile), { recursive: true });
    const log = openSync(this.logFile, 'a');
    this.#logStart = statSync(this.logFile).size;
    const child = spawn(program!, args, {
      env: { ...process.env, NODE_OPTIONS: END_WITH_PARENT, ...env },
      stdio: ['pipe', log, log],
    });
    closeSync(log);
    this.#child = child;
    this.#endRequested = false;
    running.add(child);
    child.on('exit', (code, signal) => {
      running.delete(child);
      this.#child = null;
      this.paused = false;
      if (!this.#endRequested) this.unexpectedExits.push(`${this.id} ended: ${signal ?? code}`);
    });
  }

  /**
   * Resolves once the daemon accepts connections; commands block until it is ready. Rejects with
   * its output if it exits first.
   */
  async start(): Promise<void> {
    this.launch();
    await this.prints(this.#options.printsWhenOpen ?? LISTENING_MESSAGE);
  }

  /** Stops the process and starts it on the same data with other options, such as a version. */
  async restartAs(options: DaemonOptions): Promise<void> {
    await this.end('SIGTERM');
    this.#options = { ...this.#options, ...options };
    await this.start();
  }

  /**
   * Waits until the output since the last start contains `text`. Rejects if the daemon exits first.
   */
  async prints(text: string): Promise<void> {
    const done = (): boolean => !this.running || this.output.includes(text);
    await eventually(`${this.id} prints "${text}"`, done, START_MS_MAX);
    if (!this.running) throw new Error(`${this.id} ended: ${this.output}`);
  }

  /** Sends a signal and returns the exit code, or null if the signal killed the process. */
  end(signal: 'SIGTERM' | 'SIGKILL'): Promise<number | null> {
    const child = this.#child;
    if (child === null) return Promise.resolve(null);
    const ended = this.#waitForExit(child);
    if (signal === 'SIGTERM') this.resume();
    child.kill(signal);
    return ended;
  }

  /** Stops the daemon with SHUTDOWN SAVE. Returns the exit code. */
  async endWithSnapshot(): Promise<number | null> {
    const ended = this.#waitForExit(this.#child!);
    // The connection is closed without an answer.
    await ask(this.port, 'SHUTDOWN SAVE').catch(() => {});
    return ended;
  }

  kill(): Promise<number | null> {
    return this.end('SIGKILL');
  }

  pause(): void {
    if (this.#child?.kill('SIGSTOP')) this.paused = true;
  }

  resume(): void {
    if (this.paused) this.#child?.kill('SIGCONT');
    this.paused = false;
  }

  #waitForExit(child: ChildProcess): Promise<number | null> {
    this.#endRequested = true;
    return new Promise((resolve) => child.once('exit', resolve));
  }

  #log(): Buffer {
    return existsSync(this.logFile) ? readFileSync(this.logFile) : Buffer.alloc(0);
  }
}

/** Starts a standalone node on `dataDir` and waits until it accepts writes. */
export async function startAlone(
  dataDir: string,
  flags: readonly string[] = [],
  options: DaemonOptions = {},
): Promise<Daemon> {
  const [port, raftPort] = (await freePorts(2)) as [number, number];
  const place = { id: 'node-1', port, raftPort, dataDir };
  const defaultFlags = [`-data-dir=${dataDir}`, `-listen=127.0.0.1:${port}`];
  const daemon = new Daemon(place, [...defaultFlags, ...flags], options);
  await daemon.start();
  await daemon.prints('Entering leader state');
  return daemon;
}

/** Errors in the logs of the daemons that `expected` does not match. */
export function unexpectedErrors(daemons: readonly Daemon[], expected = /(?!)/): string[] {
  return daemons.flatMap(({ id, errorLines }) =>
    errorLines.filter((line) => !expected.test(line)).map((line) => `${id}: ${line}`),
  );
}
