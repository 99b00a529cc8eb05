// The process of one node of a test cluster. Unlike in helios-cluster, only the test restarts it.

import type { ChildProcess } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { OperationalError } from '../../base/errors.js';
import { type ChildSpec, spawnChild } from '../../programs/cluster/child.js';
import { logTail } from '../../programs/cluster/data-directory.js';
import { ERROR_CODE, HOLD_FILE_VARIABLE } from './protocol.js';
import type { Reaper } from './reaper.js';

const LOG_LINES = 15;

export class NodeProcess {
  readonly port: number;
  readonly #spec: ChildSpec;
  readonly #reaper: Reaper;
  readonly #holdFile: string;
  #child: ChildProcess | null = null;
  #state: 'running' | 'paused' | 'standby' | 'down' = 'down';
  #exited: Promise<void> = Promise.resolve();
  /** Why the process exited, unless kill() caused it. */
  #crashReason: string | null = null;

  constructor(spec: ChildSpec, port: number, reaper: Reaper) {
    this.#spec = spec;
    this.port = port;
    this.#reaper = reaper;
    this.#holdFile = `${spec.directory}.hold`;
  }

  get isRunning(): boolean {
    return this.#state === 'running';
  }

  get recentLog(): string {
    return `Log of ${this.#spec.name}:\n${logTail(this.#spec.logFile, LOG_LINES)}`;
  }

  /** Starts or resumes the process, unless it is running. */
  ensureRunning(): void {
    this.resume();
    if (this.isRunning) return;
    rmSync(this.#holdFile, { force: true });
    if (this.#state === 'down') this.#spawn();
    this.#state = 'running';
  }

  /**
   * Loads the next process of a killed store node, which shortens its restart. The process opens
   * no port and no data before ensureRunning().
   */
  standBy(): void {
    if (this.#state !== 'down') return;
    writeFileSync(this.#holdFile, '');
    this.#spawn();
    this.#state = 'standby';
  }

  #spawn(): void {
    const child = spawnChild(this.#spec, { ...process.env, [HOLD_FILE_VARIABLE]: this.#holdFile });
    this.#reaper.watch(child);
    this.#child = child;
    this.#crashReason = null;
    this.#exited = new Promise<string>((resolve) => {
      child.once('error', (error) => resolve(error.message));
      child.once('exit', (code, signal) => resolve(signal ?? `status ${code}`));
    }).then((reason) => {
      if (this.#state !== 'down') this.#crashReason = reason;
      this.#state = 'down';
    });
  }

  async kill(): Promise<void> {
    this.#state = 'down';
    this.#child?.kill('SIGKILL');
    await this.#exited;
  }

  /** Kills the process and deletes its data and its log. */
  async erase(): Promise<void> {
    await this.kill();
    await rm(this.#spec.directory, { recursive: true, force: true });
  }

  pause(): void {
    if (this.isRunning && this.#child?.kill('SIGSTOP')) this.#state = 'paused';
  }

  resume(): void {
    if (this.#state === 'paused' && this.#child?.kill('SIGCONT')) this.#state = 'running';
  }

  throwIfCrashed(): void {
    if (this.#crashReason === null) return;
    const text = `${this.#spec.name} exited (${this.#crashReason}). ${this.recentLog}`;
    throw new OperationalError(ERROR_CODE, text);
  }
}
