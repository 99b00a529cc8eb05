// One helios-atlasd as a process: start, signals, restart on the same data, and its log. A daemon
// ends with the process that started it, however that ends.

import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { freePorts } from './ports.js';
import { REPOSITORY } from './repository.js';
import { ask, passwordAt } from './resp-client.js';
import { eventually } from './waiting.js';

/** Another built checkout, to measure both in turn. */
const OTHER_BUILD = process.env.HELIOS_TEST_BUILD;
export const ATLASD = join(OTHER_BUILD ?? REPOSITORY, 'bin/helios-atlasd');
/** Versions before 0.3.0 do not listen earlier than they can answer. */
const PRINTS_WHEN_OPEN = OTHER_BUILD === undefined ? 'Listening' : 'Ready to accept connections';
/** For NODE_OPTIONS. */
export const END_WITH_PARENT = `--import=${join(REPOSITORY, 'test/harness/end-with-parent.mjs')}`;
const START_MS_MAX = 30_000;

/**
 * Running daemons of this process. It must end those stopped by SIGSTOP itself, since they do not
 * notice that their parent ended.
 */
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
  /** Instead of `DATADIR.log`. */
  readonly logFile?: string;
  /** What another program prints when it accepts connections. */
  readonly printsWhenOpen?: string;
}

export class Daemon implements Place {
  readonly id: string;
  readonly port: number;
  readonly raftPort: number;
  readonly dataDir: string;
  readonly logFile: string;
  /** Exits that no signal from here caused. */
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

  /** The same daemon, which is not running, with more flags. */
  with(...flags: readonly string[]): Daemon {
    return new Daemon(this, [...this.#flags, ...flags], this.#options);
  }

  get running(): boolean {
    return this.#child !== null;
  }

  get pid(): number {
    return this.#child!.pid!;
  }

  /** What it has printed since the last start. */
  get output(): string {
    return this.#log().subarray(this.#logStart).toString('utf8');
  }

  /**
   * Lines of level error, and the last line of a process that ended itself, since the first start.
   */
  get errorLines(): string[] {
    const lines = this.#log().toString('utf8').split('\n');
    return lines.filter((line) => /\[(?:ERROR|FATAL)\]/.test(line));
  }

  /** Starts the process and returns, long before it accepts connections. */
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
   * Resolves when it accepts connections, in which commands wait until it can answer; rejects with
   * what it printed when it ends before.
   */
  async start(): Promise<void> {
    this.launch();
    await this.prints(this.#options.printsWhenOpen ?? PRINTS_WHEN_OPEN);
  }

  /** Stops the process and starts it on the same data with other options, such as a version. */
  async restartAs(options: DaemonOptions): Promise<void> {
    await this.end('SIGTERM');
    this.#options = { ...this.#options, ...options };
    await this.start();
  }

  /** Resolves when its output since the last start contains `text`; rejects if it ends before. */
  async prints(text: string): Promise<void> {
    const done = (): boolean => !this.running || this.output.includes(text);
    await eventually(`${this.id} prints "${text}"`, done, START_MS_MAX);
    if (!this.running) throw new Error(`${this.id} ended: ${this.output}`);
  }

  /**
   * Sends a signal and waits for the end. Returns the exit code, or null if the signal killed it.
   */
  end(signal: 'SIGTERM' | 'SIGKILL'): Promise<number | null> {
    const child = this.#child;
    if (child === null) return Promise.resolve(null);
    const ended = this.#ended(child);
    if (signal === 'SIGTERM') this.resume();
    child.kill(signal);
    return ended;
  }

  /** Ends it with a last snapshot. Returns the exit code. */
  async endWithSnapshot(): Promise<number | null> {
    const ended = this.#ended(this.#child!);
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

  #ended(child: ChildProcess): Promise<number | null> {
    this.#endRequested = true;
    return new Promise((resolve) => child.once('exit', resolve));
  }

  #log(): Buffer {
    return existsSync(this.logFile) ? readFileSync(this.logFile) : Buffer.alloc(0);
  }
}

/** Starts a node that is no member of a cluster on the data in `dataDir`; it accepts writes. */
export async function startAlone(
  dataDir: string,
  flags: readonly string[] = [],
  options: DaemonOptions = {},
): Promise<Daemon> {
  const [port, raftPort] = (await freePorts(2)) as [number, number];
  const place = { id: 'node-1', port, raftPort, dataDir };
  const own = [`-data-dir=${dataDir}`, `-listen=127.0.0.1:${port}`];
  const daemon = new Daemon(place, [...own, ...flags], options);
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
