// A supervised child process of helios-cluster, restarted with exponential backoff. Its standard
// input is a pipe that closes when the launcher exits (parent-watch.ts). It has its own process
// group, so Ctrl-C reaches only the launcher, which stops the children in order.

import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import { delimiter, dirname } from 'node:path';
import { nextBackoffMs } from '../base/backoff.js';
import { makeDirectory } from '../platform/make-directory.js';

export interface ChildSpec {
  readonly name: string;
  /** Created if missing. */
  readonly directory: string;
  readonly logFile: string;
  /** The node binary, or a wrapper script that takes the same arguments. */
  readonly program: string;
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string>>;
}

export interface ChildEvents {
  /** The child exited unexpectedly and will be restarted after `pauseMs`. */
  onDeath(child: Child, reason: string, pauseMs: number): void;
  onRestart(child: Child): void;
}

const FIRST_PAUSE_MS = 250;
const LONGEST_PAUSE_MS = 5_000;
/** The restart backoff resets after this much uptime. */
const HEALTHY_MS = 10_000;
/** An SMTP node may take 20 s to finish its sessions. */
const STOP_MS = 30_000;

export class Child {
  readonly spec: ChildSpec;
  /** Unexpected exits since the child last stayed up for HEALTHY_MS. */
  deaths = 0;
  readonly #events: ChildEvents;
  #process: ChildProcess | null = null;
  #restart: NodeJS.Timeout | null = null;
  #startedAt = 0;
  #pauseMs = 0;
  #stopping = false;

  constructor(spec: ChildSpec, events: ChildEvents) {
    this.spec = spec;
    this.#events = events;
  }

  /** 0 while it is not running. */
  get pid(): number {
    return this.#process?.pid ?? 0;
  }

  start(): void {
    const { spec } = this;
    makeDirectory(spec.directory);
    const log = openSync(spec.logFile, 'a');
    const child = spawn(spec.program, spec.argv, {
      stdio: ['pipe', log, log],
      env: { ...cleanEnvironment(), ...spec.env },
      detached: true,
    });
    closeSync(log);
    this.#process = child;
    this.#startedAt = performance.now();
    // Ignore EPIPE after the child exits; the 'exit' event handles that case.
    child.stdin?.on('error', () => {});
    child.once('error', (error) => this.#ended(child, error.message));
    child.once('exit', (code, signal) => {
      this.#ended(child, signal === null ? `status ${code}` : `signal ${signal}`);
    });
  }

  #ended(child: ChildProcess, reason: string): void {
    if (this.#process !== child) return;
    this.#process = null;
    if (this.#stopping) return;
    if (performance.now() - this.#startedAt > HEALTHY_MS) this.deaths = 0;
    const previousMs = this.deaths === 0 ? 0 : this.#pauseMs;
    this.#pauseMs = nextBackoffMs(previousMs, FIRST_PAUSE_MS, LONGEST_PAUSE_MS);
    this.deaths++;
    this.#restart = setTimeout(() => {
      this.start();
      this.#events.onRestart(this);
    }, this.#pauseMs);
    this.#events.onDeath(this, reason, this.#pauseMs);
  }

  /**
   * Sends SIGTERM, and SIGKILL after STOP_MS. Resolves when the process has ended; never rejects.
   */
  async stop(): Promise<void> {
    this.#stopping = true;
    if (this.#restart !== null) clearTimeout(this.#restart);
    const child = this.#process;
    if (child === null) return;
    const gone = new Promise<void>((resolve) => child.once('exit', () => resolve()));
    child.kill('SIGTERM');
    const force = setTimeout(() => child.kill('SIGKILL'), STOP_MS);
    await gone;
    clearTimeout(force);
  }
}

/**
 * Drops HELIOS_* variables, which would give every child the same settings, and puts the current
 * node binary first in PATH.
 */
function cleanEnvironment(): NodeJS.ProcessEnv {
  const kept = Object.entries(process.env).filter(([name]) => !name.startsWith('HELIOS_'));
  const path = [dirname(process.execPath), process.env.PATH].join(delimiter);
  return { ...Object.fromEntries(kept), PATH: path };
}
