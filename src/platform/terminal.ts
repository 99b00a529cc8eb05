// Reads a password or an answer from standard input.

import { createInterface } from 'node:readline/promises';
import { Writable } from 'node:stream';
import { OperationalError, reasonOf } from '../base/errors.js';
import { decodeText } from '../base/text/text-encoding.js';

const LF = 10;

/**
 * Reads one line. On a TTY it shows `prompt` and disables echo. Rejects with E_ENCODING if piped
 * input is not valid text.
 */
export async function askSecret(prompt: string): Promise<string> {
  const { stdin, stderr } = process;
  if (stdin.isTTY !== true) return firstLine(stdin);
  stderr.write(prompt);
  const silent = new Writable({ write: (_chunk, _encoding, done) => done() });
  const lines = createInterface({ input: stdin, output: silent, terminal: true });
  try {
    for await (const line of lines) return line;
    return '';
  } finally {
    lines.close();
    stderr.write('\n');
  }
}

/** Shows a question on standard error. The answer is empty if the input ends first. */
export async function askLine(question: string): Promise<string> {
  process.stderr.write(question);
  const lines = createInterface({ input: process.stdin });
  try {
    for await (const line of lines) return line;
    return '';
  } finally {
    lines.close();
  }
}

async function firstLine(input: AsyncIterable<Buffer>): Promise<string> {
  const chunks: Buffer[] = [];
  for await (const chunk of input) {
    chunks.push(chunk);
    if (chunk.includes(LF)) break;
  }
  const bytes = Buffer.concat(chunks);
  const end = bytes.indexOf(LF);
  try {
    return decodeText(end < 0 ? bytes : bytes.subarray(0, end)).replace(/\r$/, '');
  } catch (error) {
    throw new OperationalError('E_ENCODING', `the input ${reasonOf(error)}`);
  }
}
