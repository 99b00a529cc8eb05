// The agent's access to the programs and files of its host.

import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  chownSync,
  closeSync,
  existsSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname } from 'node:path';
import type { ProgramResult } from '../hosts/protocol.js';

const NOT_FOUND_STATUS = 127;

interface RunOptions {
  readonly env?: NodeJS.ProcessEnv;
  readonly cwd?: string;
  readonly signal?: AbortSignal;
}

/** Never rejects. */
export function runProgram(
  command: readonly string[],
  options: RunOptions = {},
): Promise<ProgramResult> {
  const [program = '', ...args] = command;
  return new Promise((resolve) => {
    const child = spawn(program, args, { ...options, stdio: ['ignore', 'pipe', 'pipe'] });
    let out = '';
    let error = '';
    child.stdout.setEncoding('utf8').on('data', (text) => {
      out += text;
    });
    child.stderr.setEncoding('utf8').on('data', (text) => {
      error += text;
    });
    child.on('error', ({ message }) => resolve({ status: NOT_FOUND_STATUS, out, error: message }));
    child.on('close', (status, signal) =>
      resolve({ status: status ?? 1, out: out.trim(), error: signal ?? error.trim() }),
    );
  });
}

/** Returns the output. Rejects if the program fails. */
export async function outputOf(...command: string[]): Promise<string> {
  const { status, out, error } = await runProgram(command);
  if (status !== 0) throw new Error(`${command.join(' ')} failed: ${error || out}`);
  return out;
}

export function unlessMissing<T>(access: () => T): T | null {
  try {
    return access();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
}

/** Empty if the file does not exist. */
export function readText(path: string): string {
  return unlessMissing(() => readFileSync(path, 'utf8')) ?? '';
}

export function readBase64(path: string): string | null {
  return unlessMissing(() => readFileSync(path, 'base64'));
}

/** Empty if the directory does not exist. */
export function listDirectory(path: string): string[] {
  return unlessMissing(() => readdirSync(path).sort()) ?? [];
}

export function checksumOf(base64: string): string {
  return createHash('sha256').update(base64, 'base64').digest('hex');
}

/** Root owns every file that the agent writes. */
export interface FileAccess {
  readonly mode: number;
  readonly group: number;
}

/** Replaces a file atomically and durably. Missing directories get the same readers. */
export function replaceFile(path: string, contents: Buffer | string, access: FileAccess): void {
  const directory = dirname(path);
  const temporary = `${directory}/.helios-new`;
  makeDirectory(directory, access);
  rmSync(temporary, { force: true });
  writeFileSync(temporary, contents, { mode: access.mode, flush: true });
  chownSync(temporary, 0, access.group);
  renameSync(temporary, path);
  syncDirectory(directory);
}

function makeDirectory(path: string, access: FileAccess): void {
  if (existsSync(path)) return;
  makeDirectory(dirname(path), access);
  const searchBits = (access.mode & 0o444) >> 2;
  // Renamed into place, so that an interruption cannot leave it with the wrong group.
  const temporary = `${path}.helios-new`;
  mkdirSync(temporary, { recursive: true, mode: access.mode | searchBits });
  chownSync(temporary, 0, access.group);
  renameSync(temporary, path);
  syncDirectory(dirname(path));
}

export function syncDirectory(path: string): void {
  const handle = openSync(path, 'r');
  try {
    fsyncSync(handle);
  } finally {
    closeSync(handle);
  }
}
