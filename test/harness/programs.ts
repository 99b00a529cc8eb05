// Runs programs to completion with a timeout, and returns their output.

import { execFileSync, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { ATLASD } from './daemon.js';
import { REPOSITORY } from './repository.js';

export interface ProcessResult {
  /** The exit code, or null if a signal killed the program. */
  readonly code: number | null;
  /** Standard output and standard error, in the order they arrived. */
  readonly output: string;
  readonly stderr: string;
}

export interface RunOptions {
  readonly input?: string | Buffer;
  /** Instead of `input`: each text is sent once the output since the previous one matches. */
  readonly steps?: readonly (readonly [after: RegExp, text: string])[];
  readonly env?: Record<string, string>;
  /** Sends SIGINT once the output matches. */
  readonly until?: RegExp;
  /** Timeout: sends SIGINT, then SIGKILL two seconds later. */
  readonly msMax?: number;
}

/** Longer than any program here takes on a busy machine. */
const DEFAULT_TIMEOUT_MS = 60_000;

export function run(
  program: string,
  args: readonly string[],
  options: RunOptions = {},
): Promise<ProcessResult> {
  return new Promise((resolve, reject) => {
    const env = { ...process.env, ...options.env };
    const child = spawn(program, args, { env, stdio: 'pipe' });
    let output = '';
    let stderr = '';
    const steps = [...(options.steps ?? [])];
    let seen = 0;
    const typeNext = (): void => {
      const next = steps[0];
      if (next === undefined || !next[0].test(output.slice(seen))) return;
      steps.shift();
      seen = output.length;
      child.stdin.write(next[1]);
    };
    child.stdout.on('data', (chunk: Buffer) => {
      output += chunk.toString('latin1');
      typeNext();
      if (options.until?.test(output)) child.kill('SIGINT');
    });
    child.stderr.on('data', (chunk: Buffer) => {
      output += chunk.toString('latin1');
      stderr += chunk.toString('latin1');
    });
    const limit = options.msMax ?? DEFAULT_TIMEOUT_MS;
    const interrupt = setTimeout(() => child.kill('SIGINT'), limit);
    const kill = setTimeout(() => child.kill('SIGKILL'), limit + 2000);
    child.on('error', reject);
    child.stdin.on('error', () => {});
    child.on('close', (code) => {
      clearTimeout(interrupt);
      clearTimeout(kill);
      resolve({ code, output, stderr });
    });
    if (options.steps === undefined) child.stdin.end(options.input ?? '');
  });
}

/** Runs a test program, such as `tools/chaos/main`, built by `npm run tool -- compile`. */
export function runCompiled(
  name: string,
  args: readonly string[],
  msMax: number,
): Promise<ProcessResult> {
  const file = join(REPOSITORY, `dist/test-programs/test/${name}.js`);
  if (!existsSync(file)) throw new Error(`${file} is missing: npm run tool -- compile makes it`);
  return run(process.execPath, [file, ...args], { msMax });
}

/** What `redis-cli -p PORT ...` prints, without the last newline; rejects when it fails. */
export async function cli(port: number, ...args: string[]): Promise<string> {
  const { code, output } = await run('redis-cli', ['-p', String(port), ...args]);
  if (code !== 0) throw new Error(`redis-cli ${args.join(' ')} ended with ${code}: ${output}`);
  return output.replace(/\n$/, '');
}

/** Runs a command line as written in the documentation. */
export async function shell(line: string): Promise<string> {
  return (await run('sh', ['-c', line])).output.trimEnd();
}

/** Runs helios-atlasd with arguments that are expected to make it exit. */
export function atlasd(
  args: readonly string[],
  env: Record<string, string> = {},
): Promise<ProcessResult> {
  return run(ATLASD, args, { env });
}

/** Whether all programs are on PATH. Prints the missing ones. */
export function hasPrograms(...names: string[]): boolean {
  const missing = names.filter((name) => {
    try {
      execFileSync('sh', ['-c', `command -v ${name}`], { stdio: 'ignore' });
      return false;
    } catch {
      return true;
    }
  });
  if (missing.length > 0) {
    process.stderr.write(`not on PATH: ${missing.join(', ')}; tests that need it are skipped\n`);
  }
  return missing.length === 0;
}

/** Returns the first stack frame or word "bug" in `output`, or null. No input may cause either. */
export function findStackTrace(output: string): string | null {
  return /^\s+at .*:\d+:\d+\)?$|\bbug\b/im.exec(output)?.[0] ?? null;
}
