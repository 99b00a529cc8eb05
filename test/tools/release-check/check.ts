// Runs steps on one commit, and stores each result so that an interrupted check can resume.

import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { runStep, type Step, type StepOutcome } from './step.js';

interface StepRecord extends StepOutcome {
  readonly seconds: number;
  /** The logs of all failed attempts, so that a later pass does not hide a flaky step. */
  readonly failedLogs: readonly string[];
}

export interface CheckOptions {
  /** Also runs the steps that already have a result. */
  readonly again: boolean;
  readonly signal: AbortSignal;
  readonly print: (line: string) => void;
}

export interface CheckSummary {
  /** 0 if every step passed, 1 if one failed, and 3 if none failed but something did not run. */
  readonly exitCode: 0 | 1 | 3;
  readonly lines: readonly string[];
}

/** The steps that `names` select, in that order. `chaos` selects every `chaos-*` step. */
export function selectSteps(steps: readonly Step[], names: readonly string[]): Step[] {
  const selected = names.flatMap((name) => {
    const found = steps.filter((step) => `${step.name}-`.startsWith(`${name}-`));
    if (found.length === 0) throw new Error(`there is no step "${name}"; --list shows the steps`);
    return found;
  });
  return [...new Set(selected)];
}

export class ReleaseCheck {
  readonly commit: string;
  /** Holds the results and logs of this commit. */
  readonly directory: string;
  readonly #checkout: string;

  constructor(checkout: string, resultsRoot: string) {
    this.#checkout = checkout;
    this.commit = this.#git('rev-parse', 'HEAD');
    this.directory = join(resultsRoot, this.commit.slice(0, 12));
  }

  async run(steps: readonly Step[], { again, signal, print }: CheckOptions): Promise<void> {
    this.#requireCommit();
    mkdirSync(this.directory, { recursive: true });
    for (const step of steps) {
      const previous = this.#read(step);
      if (!again && previous !== null && previous.status !== 'unavailable') continue;
      const failedLogs = [...(previous?.failedLogs ?? [])];
      const log = join(this.directory, `${step.name}.${failedLogs.length + 1}.log`);
      print(`running ${step.name}, about ${step.minutes} min: ${log}`);
      const startedAt = performance.now();
      const outcome = await runStep(step, { checkout: this.#checkout, log, signal });
      this.#requireCommit();
      print(`${step.name}: ${outcome.status}`);
      if (outcome.status === 'unavailable' && previous?.status === 'failed') continue;
      if (outcome.status === 'failed') failedLogs.push(log);
      const seconds = Math.round((performance.now() - startedAt) / 1000);
      this.#write(step, { ...outcome, seconds, failedLogs });
    }
  }

  summarize(steps: readonly Step[]): CheckSummary {
    const counts = { passed: 0, partial: 0, failed: 0, unavailable: 0, pending: 0 };
    const lines = [`Release check of ${this.commit}; logs are in ${this.directory}`];
    for (const step of steps) {
      const record = this.#read(step);
      const status = record?.status ?? 'pending';
      counts[status]++;
      const duration = record === null ? `about ${step.minutes} min` : `${record.seconds} s`;
      lines.push(`${status.padEnd(13)}${step.name.padEnd(20)}${duration}`);
      for (const note of record?.notes ?? []) lines.push(`    ${note}`);
      for (const log of record?.failedLogs ?? []) lines.push(`    failed attempt: ${log}`);
    }
    const totals = Object.entries(counts).map(([status, count]) => `${count} ${status}`);
    lines.push(totals.join(', '));
    if (counts.failed > 0) return { exitCode: 1, lines };
    return { exitCode: counts.passed === steps.length ? 0 : 3, lines };
  }

  /** Throws unless the checkout holds exactly the commit. */
  #requireCommit(): void {
    if (this.#git('rev-parse', 'HEAD') !== this.commit) {
      throw new Error('HEAD has moved during the check');
    }
    const changes = this.#git('status', '--porcelain', '--untracked-files=normal');
    if (changes !== '') throw new Error(`the checkout has uncommitted changes:\n${changes}`);
  }

  #git(...args: string[]): string {
    return execFileSync('git', args, { cwd: this.#checkout, encoding: 'utf8' }).trimEnd();
  }

  #read({ name }: Step): StepRecord | null {
    const file = join(this.directory, `${name}.json`);
    return existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as StepRecord) : null;
  }

  #write({ name }: Step, record: StepRecord): void {
    const file = join(this.directory, `${name}.json`);
    writeFileSync(`${file}.new`, JSON.stringify(record), { flush: true });
    renameSync(`${file}.new`, file);
  }
}
