// The process of one node of a test cluster. Unlike in helios-cluster, only the test restarts it.

import type { ChildProcess } from 'node:child_process';
import { OperationalError } from '../../base/errors.js';
import { type ChildSpec, spawnChild } from '../../cli/child.js';
import { logTail } from '../../cli/data-directory.js';
import { ERROR_CODE } from './protocol.js';
import type { Reaper } from './reaper.js';

const LOG_LINES = 15;

export class NodeProcess {
  readonly port: number;
  readonly #spec: ChildSpec;
  readonly #reaper: Reaper;
  #child: ChildProcess | null = null;
  #state: 'running' | 'paused' | 'down' = 'down';
  #exited: Promise<void> = Promise.resolve();
  /** Why the process exited, unless kill() caused it. */
  #crashReason: string | null = null;

  constructor(spec: ChildSpec, port: number, reaper: Reaper) {
    this.#spec = spec;
    this.port = port;
    this.#reaper = reaper;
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
    const child = spawnChild(this.#spec, process.env);
    this.#reaper.watch(child);
    this.#child = child;
    this.#state = 'running';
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
