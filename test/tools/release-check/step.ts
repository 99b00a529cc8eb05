// Defines a step of the release check, and runs one.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { HAS_PROC } from '../../harness/system-features.js';

export interface Requirement {
  /** Completes "needs ...". */
  readonly what: string;
  /** A shell command that succeeds if the requirement is met. It may install what is missing. */
  readonly command: string;
}

export interface Step {
  readonly name: string;
  /** A shell command. */
  readonly command: string;
  /** Estimated duration on two cores. */
  readonly minutes: number;
  readonly needs?: readonly Requirement[];
  /** Matches the output lines in which the command reports what it skipped. */
  readonly skips?: RegExp;
  /** A change to these files or folders voids an earlier pass. Other commits inherit it. */
  readonly repeatAfter?: readonly string[];
}

export interface StepOutcome {
  /** A `partial` step has succeeded, but has skipped something. */
  readonly status: 'passed' | 'partial' | 'failed' | 'unavailable';
  readonly notes: readonly string[];
}

export interface StepContext {
  readonly checkout: string;
  readonly log: string;
  /** Aborting it stops the step's processes, and `runStep` then rejects. */
  readonly signal: AbortSignal;
}

/** A command counts as hung after this many times the step's estimate. */
const TIMEOUT_FACTOR = 6;
const KILL_AFTER_MS = 10_000;
/** These variables would make a step test less, or test something else. */
const OVERRIDES = /^HELIOS_(?:TEST_(?!ELECTION$)|REDIS_SERVER$|FUZZ_SEED$)/;

export async function runStep(step: Step, context: StepContext): Promise<StepOutcome> {
  const timeoutMs = step.minutes * 60_000 * TIMEOUT_FACTOR;
  writeFileSync(context.log, '');
  for (const { what, command } of step.needs ?? []) {
    const failure = await runShell(command, timeoutMs, context);
    if (failure !== null) return { status: 'unavailable', notes: [`needs ${what}`] };
  }
  const failure = await runShell(step.command, timeoutMs, context);
  if (failure !== null) return { status: 'failed', notes: [failure] };
  const lines = readFileSync(context.log, 'utf8').split('\n');
  const notes = lines.filter((line) => step.skips?.test(line)).map((line) => line.trim());
  return { status: notes.length > 0 ? 'partial' : 'passed', notes };
}

/** Resolves with the reason why the command failed, or with null. */
async function runShell(
  command: string,
  timeoutMs: number,
  { checkout, log, signal }: StepContext,
): Promise<string | null> {
  signal.throwIfAborted();
  const output = openSync(log, 'a');
  writeFileSync(output, `$ ${command}\n`);
  const inherited = Object.entries(process.env).filter(([name]) => !OVERRIDES.test(name));
  const child = spawn('bash', ['-c', command], {
    cwd: checkout,
    env: { ...Object.fromEntries(inherited), HELIOS_TEST_RETRY: 'no', NO_COLOR: '1' },
    stdio: ['ignore', output, output],
    detached: true,
  });
  closeSync(output);
  let killTimer: NodeJS.Timeout | undefined;
  const stop = (): void => {
    signalSession(child.pid!, 'SIGTERM');
    killTimer ??= setTimeout(() => child.kill('SIGKILL'), KILL_AFTER_MS);
  };
  const timeout = setTimeout(stop, timeoutMs);
  signal.addEventListener('abort', stop);
  const [code, killedBy] = await once(child, 'exit');
  signal.removeEventListener('abort', stop);
  clearTimeout(timeout);
  clearTimeout(killTimer);
  // Daemons that a failed drill has left behind would disturb the next step.
  signalSession(child.pid!, 'SIGKILL');
  signal.throwIfAborted();
  if (killTimer !== undefined) return 'timed out';
  return code === 0 ? null : `exited with ${code ?? killedBy}`;
}

/** A signal to the process group would miss the children of timeout(1), which `.ci/run` uses. */
function signalSession(leader: number, signal: NodeJS.Signals): void {
  if (!HAS_PROC) {
    try {
      process.kill(-leader, signal);
    } catch {
      // The group has no process left.
    }
    return;
  }
  for (const pid of readdirSync('/proc').filter((name) => /^\d+$/.test(name))) {
    try {
      const stat = readFileSync(`/proc/${pid}/stat`, 'latin1');
      const [, , , session] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
      if (Number(session) === leader) process.kill(Number(pid), signal);
    } catch {
      // The process has exited meanwhile.
    }
  }
}
