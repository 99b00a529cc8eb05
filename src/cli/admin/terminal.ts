// Program output. A terminal shows control characters that others have sent; a pipe or a file
// gets all bytes as they are.

import { StringDecoder } from 'node:string_decoder';
import { visible } from '../../base/visible-text.js';

export interface Terminal {
  /** Prints a line. */
  out(line: string): void;
  error(line: string): void;
  /** Prints bytes that may be a part of a text. */
  write(bytes: Buffer): void;
  /** Empties the screen. */
  clear(): void;
  /** Whether somebody looks at standard output. */
  readonly isScreen: boolean;
  readonly env: Readonly<Record<string, string | undefined>>;
}

/** Standard output or standard error. */
export interface OutputStream {
  readonly isTTY?: boolean;
  write(text: string | Buffer): unknown;
}

const CLEAR = '\x1b[H\x1b[J';

export function terminalOn(
  stdout: OutputStream,
  stderr: OutputStream,
  env: Terminal['env'],
): Terminal {
  const isScreen = stdout.isTTY === true;
  const decoder = new StringDecoder('utf8');
  /** The end of the bytes before, if it may belong to the end of a line. */
  let rest = '';
  return {
    out: (line) => print(stdout, line),
    error: (line) => print(stderr, line),
    write(bytes) {
      if (!isScreen) return void stdout.write(bytes);
      const text = rest + decoder.write(bytes);
      rest = text.endsWith('\r') ? '\r' : '';
      const lines = text.slice(0, text.length - rest.length).split(/\r?\n/);
      stdout.write(lines.map(visible).join('\n'));
    },
    clear() {
      if (isScreen) stdout.write(CLEAR);
    },
    isScreen,
    env,
  };
}

function print(to: OutputStream, line: string): void {
  to.write(`${to.isTTY === true ? visible(line) : line}\n`);
}
