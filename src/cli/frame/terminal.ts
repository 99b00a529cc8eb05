// CLI output. Text may come from other servers, so every line is printed with its control
// characters escaped, also to pipes and files, which may reach a terminal later.

import { StringDecoder } from 'node:string_decoder';
import { escapeControls } from '../../base/text/visible-text.js';

export interface Terminal {
  /** Prints a line. */
  out(line: string): void;
  error(line: string): void;
  /**
   * Prints a chunk of a stored value or message, which may end in the middle of a character. Pipes
   * and files get the exact bytes.
   */
  write(bytes: Buffer): void;
  clear(): void;
  /** Asks a question with the default answer no. Undefined if nobody is at the terminal. */
  readonly confirm?: ((question: string) => Promise<boolean>) | undefined;
  /** True if standard output is a TTY. */
  readonly isScreen: boolean;
  readonly env: Readonly<Record<string, string | undefined>>;
}

/** Standard output or standard error. */
export interface OutputStream {
  readonly isTTY?: boolean;
  write(text: string | Buffer): unknown;
}

const CLEAR_SCREEN = '\x1b[H\x1b[J';

/** `ask` reads an answer, and is given only if standard input is a TTY. */
export function terminalOn(
  stdout: OutputStream,
  stderr: OutputStream,
  env: Terminal['env'],
  ask?: (question: string) => Promise<string>,
): Terminal {
  const isScreen = stdout.isTTY === true;
  const decoder = new StringDecoder('utf8');
  /** A trailing CR from the previous chunk, which may be half of a CRLF. */
  let rest = '';
  const confirm = async (question: string): Promise<boolean> =>
    /^y(?:es)?$/i.test((await ask!(`${escapeControls(question)} [y/N] `)).trim());
  return {
    confirm: isScreen && ask !== undefined ? confirm : undefined,
    out: (line) => printLine(stdout, line),
    error: (line) => printLine(stderr, line),
    write(bytes) {
      if (!isScreen) return void stdout.write(bytes);
      const text = rest + decoder.write(bytes);
      rest = text.endsWith('\r') ? '\r' : '';
      const lines = text.slice(0, text.length - rest.length).split(/\r?\n/);
      stdout.write(lines.map(escapeControls).join('\n'));
    },
    clear() {
      if (isScreen) stdout.write(CLEAR_SCREEN);
    },
    isScreen,
    env,
  };
}

function printLine(to: OutputStream, line: string): void {
  to.write(`${escapeControls(line)}\n`);
}
