// A supervised child process of helios-cluster, restarted with exponential backoff. Its standard
// input is a pipe that closes when the launcher exits (parent-watch.ts). It has its own process
// group, so Ctrl-C reaches only the launcher, which stops the children in order.

import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import { delimiter, dirname } from 'node:path';
import { nextBackoffMs } from '../../base/async/backoff.js';
import { makeDirectory } from '../../platform/files/make-directory.js';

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

const RESTART_DELAY_MIN_MS = 250;
const RESTART_DELAY_MAX_MS = 5_000;
/** The restart backoff resets after this much uptime. */
const STABLE_UPTIME_MS = 10_000;
/** An SMTP node may take 20 s to finish its sessions. */
const STOP_TIMEOUT_MS = 30_000;

export class Child {
  readonly spec: ChildSpec;
  /** Unexpected exits since the child last stayed up for STABLE_UPTIME_MS. */
  deaths = 0;
  readonly #events: ChildEvents;
  #process: ChildProcess | null = null;
  #restartTimer: NodeJS.Timeout | null = null;
  #startedAt = 0;
  #restartDelayMs = 0;
  #isStopping = false;

  constructor(spec: ChildSpec, events: ChildEvents) {
    this.spec = spec;
    this.#events = events;
  }

  /** 0 while the child is not running. */
  get pid(): number {
    return this.#process?.pid ?? 0;
  }

  start(): void {
    const child = spawnChild(this.spec, cleanEnvironment());
    this.#process = child;
    this.#startedAt = performance.now();
    child.once('error', (error) => this.#onExit(child, error.message));
    child.once('exit', (code, signal) => {
      this.#onExit(child, signal === null ? `status ${code}` : `signal ${signal}`);
    });
  }

  #onExit(child: ChildProcess, reason: string): void {
    if (this.#process !== child) return;
    this.#process = null;
    if (this.#isStopping) return;
    if (performance.now() - this.#startedAt > STABLE_UPTIME_MS) this.deaths = 0;
    const previousMs = this.deaths === 0 ? 0 : this.#restartDelayMs;
    this.#restartDelayMs = nextBackoffMs(previousMs, RESTART_DELAY_MIN_MS, RESTART_DELAY_MAX_MS);
    this.deaths++;
    this.#restartTimer = setTimeout(() => {
      this.start();
      this.#events.onRestart(this);
    }, this.#restartDelayMs);
    this.#events.onDeath(this, reason, this.#restartDelayMs);
  }

  /** Sends SIGTERM, then SIGKILL after a timeout. Resolves on exit, and never rejects. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    if (this.#restartTimer !== null) clearTimeout(this.#restartTimer);
    const child = this.#process;
    if (child === null) return;
    const gone = new Promise<void>((resolve) => child.once('exit', () => resolve()));
    child.kill('SIGTERM');
    const force = setTimeout(() => child.kill('SIGKILL'), STOP_TIMEOUT_MS);
    await gone;
    clearTimeout(force);
  }
}

/** Starts the process once, with the current node binary first in its PATH. */
export function spawnChild(spec: ChildSpec, inherited: NodeJS.ProcessEnv): ChildProcess {
  makeDirectory(spec.directory);
  const log = openSync(spec.logFile, 'a', 0o640);
  const path = [dirname(process.execPath), inherited.PATH].join(delimiter);
  const child = spawn(spec.program, spec.argv, {
    stdio: ['pipe', log, log],
    env: { ...inherited, PATH: path, ...spec.env },
    detached: true,
  });
  closeSync(log);
  // Ignore EPIPE after the child exits; the 'exit' event handles that case.
  child.stdin?.on('error', () => {});
  return child;
}

/** Drops HELIOS_* variables, which would give every child the same settings. */
function cleanEnvironment(): NodeJS.ProcessEnv {
  const kept = Object.entries(process.env).filter(([name]) => !name.startsWith('HELIOS_'));
  return Object.fromEntries(kept);
}
