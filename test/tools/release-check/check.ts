// Runs steps and stores each result with its commit, so that a check can resume after an
// interruption or a fix.

import { execFileSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { runStep, type Step, type StepOutcome } from './step.js';

interface StepRecord extends StepOutcome {
  readonly commit: string;
  readonly command: string;
  readonly seconds: number;
  /** The logs of all failed attempts, so that a later pass does not hide a flaky step. */
  readonly failedLogs: readonly string[];
}

interface StepState {
  /** The most recent record in the history of HEAD. */
  readonly record: StepRecord | null;
  /** Why that record does not count for HEAD, or null if it does. */
  readonly repeatReason: string | null;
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

export class ReleaseCheck {
  readonly #commit: string;
  /** HEAD and its ancestors, newest first. */
  readonly #history: readonly string[];
  readonly #checkout: string;
  readonly #results: string;

  /** `results` belongs to one version, and has a folder of records and logs for each commit. */
  constructor(checkout: string, results: string) {
    this.#checkout = checkout;
    this.#results = results;
    this.#commit = this.#head();
    this.#history = this.#git('rev-list', '--topo-order', 'HEAD').split('\n').map(abbreviate);
  }

  async run(steps: readonly Step[], { again, signal, print }: CheckOptions): Promise<void> {
    this.#requireCommit();
    const directory = join(this.#results, this.#commit);
    mkdirSync(directory, { recursive: true });
    for (const step of steps) {
      const { record, repeatReason } = this.#stateOf(step);
      const hasResult = record !== null && repeatReason === null && record.status !== 'unavailable';
      if (hasResult && !again) continue;
      const failedLogs = [...(record?.failedLogs ?? [])];
      const log = join(directory, `${step.name}.${failedLogs.length + 1}.log`);
      print(`running ${step.name}, about ${step.minutes} min: ${log}`);
      const startedAt = performance.now();
      const outcome = await runStep(step, { checkout: this.#checkout, log, signal });
      this.#requireCommit();
      print([`${step.name}: ${outcome.status}`, ...outcome.notes].join('\n    '));
      if (outcome.status === 'unavailable' && record?.status === 'failed') continue;
      if (outcome.status === 'failed') failedLogs.push(log);
      const seconds = Math.round((performance.now() - startedAt) / 1000);
      const { command } = step;
      this.#write(step, { ...outcome, commit: this.#commit, command, seconds, failedLogs });
    }
  }

  /** The steps that have failed on any commit of this check. A release must pass them too. */
  withFailures(steps: readonly Step[]): Step[] {
    return steps.filter((step) => (this.#latestRecord(step)?.failedLogs.length ?? 0) > 0);
  }

  /** Lists every step of `required`, and those of `optional` that have run. */
  summarize(required: readonly Step[], optional: readonly Step[] = []): CheckSummary {
    const counts = { passed: 0, partial: 0, failed: 0, unavailable: 0, pending: 0 };
    const lines = [`Release check of ${this.#commit}; logs are in ${this.#results}`];
    for (const step of required) {
      const state = this.#stateOf(step);
      counts[statusOf(state)]++;
      lines.push(...describe(step, state));
    }
    const others = optional.filter((step) => this.#latestRecord(step) !== null);
    if (others.length > 0) lines.push('Not required:');
    for (const step of others) lines.push(...describe(step, this.#stateOf(step)));
    const totals = Object.entries(counts).map(([status, count]) => `${count} ${status}`);
    lines.push(`Required: ${totals.join(', ')}`);
    if (counts.failed > 0) return { exitCode: 1, lines };
    return { exitCode: counts.passed === required.length ? 0 : 3, lines };
  }

  /** Whether one of the files or folders differs between `commit` and HEAD. */
  hasChanged(commit: string, paths: readonly string[]): boolean {
    const range = ['--end-of-options', commit, this.#commit];
    return this.#git('diff', '--shortstat', ...range, '--', ...paths) !== '';
  }

  #stateOf(step: Step): StepState {
    const record = this.#latestRecord(step);
    return { record, repeatReason: record === null ? null : this.#repeatReason(step, record) };
  }

  #repeatReason(step: Step, { commit, command, status }: StepRecord): string | null {
    if (command !== step.command) return 'its command has changed';
    if (commit === this.#commit) return null;
    if (status !== 'passed') return 'only a pass carries over';
    const { repeatAfter } = step;
    const isAffected = repeatAfter !== undefined && this.hasChanged(commit, repeatAfter);
    return isAffected ? 'code that it covers has changed' : null;
  }

  #latestRecord({ name }: Step): StepRecord | null {
    const checked = new Set(existsSync(this.#results) ? readdirSync(this.#results) : []);
    const file = this.#history
      .filter((commit) => checked.has(commit))
      .map((commit) => join(this.#results, commit, `${name}.json`))
      .find((path) => existsSync(path));
    return file === undefined ? null : (JSON.parse(readFileSync(file, 'utf8')) as StepRecord);
  }

  /** Throws unless the checkout holds exactly the commit. */
  #requireCommit(): void {
    if (this.#head() !== this.#commit) {
      throw new Error('HEAD has moved during the check');
    }
    const changes = this.#git('status', '--porcelain', '--untracked-files=normal');
    if (changes !== '') throw new Error(`the checkout has uncommitted changes:\n${changes}`);
  }

  #head(): string {
    return abbreviate(this.#git('rev-parse', 'HEAD'));
  }

  #git(...args: string[]): string {
    return execFileSync('git', args, { cwd: this.#checkout, encoding: 'utf8' }).trimEnd();
  }

  #write({ name }: Step, record: StepRecord): void {
    const file = join(this.#results, this.#commit, `${name}.json`);
    writeFileSync(`${file}.new`, JSON.stringify(record), { flush: true });
    renameSync(`${file}.new`, file);
  }
}

function abbreviate(commit: string): string {
  return commit.slice(0, 12);
}

function statusOf({ record, repeatReason }: StepState): StepOutcome['status'] | 'pending' {
  return record === null || repeatReason !== null ? 'pending' : record.status;
}

function describe(step: Step, state: StepState): string[] {
  const { record, repeatReason } = state;
  const heading = `${statusOf(state).padEnd(13)}${step.name.padEnd(20)}`;
  const estimate = `${heading}about ${step.minutes} min`;
  if (record === null) return [estimate];
  const failures = record.failedLogs.map((log) => `    failed attempt: ${log}`);
  if (repeatReason !== null) {
    return [estimate, `    ${record.status} on ${record.commit}, but ${repeatReason}`, ...failures];
  }
  const notes = record.notes.map((note) => `    ${note}`);
  return [`${heading}${record.commit}  ${record.seconds} s`, ...notes, ...failures];
}
