// Output of helios-cli subcommands on a terminal and in a pipe.

import { expect, it } from 'vitest';
import { type Terminal, terminalOn } from '../../../../src/cli/frame/terminal.js';

/** Prints, and returns the bytes that arrive on standard output and standard error. */
function captureOutput(isTTY: boolean, print: (terminal: Terminal) => void): Buffer {
  const all: Buffer[] = [];
  const output = { isTTY, write: (bytes: string | Buffer) => all.push(Buffer.from(bytes)) };
  print(terminalOn(output, output, {}));
  return Buffer.concat(all);
}

const range = (from: number, to: number): number[] =>
  Array.from({ length: to - from + 1 }, (_, at) => from + at);
/** C1 controls, bidirectional marks and line separators. */
const UNICODE_CONTROLS = [
  ...range(0x7f, 0x9f),
  ...range(0x2028, 0x202e),
  ...range(0x2066, 0x2069),
].concat(0x61c, 0x200e, 0x200f);
const EXPECTED_ESCAPES = new Map([
  ...[...range(0, 8), ...range(11, 31)].map(
    (code) => [code, `\\x${code.toString(16).padStart(2, '0')}`] as const,
  ),
  ...UNICODE_CONTROLS.map((code) => [code, `\\u${code.toString(16).padStart(4, '0')}`] as const),
]);

it('escapes control characters in every line, and leaves stored bytes intact in a pipe', () => {
  const embedInText = (text: string): string => `a${text}b\tGrüße 👩‍👩‍👧 שלום\n`;
  for (const [code, shown] of EXPECTED_ESCAPES) {
    const text = embedInText(String.fromCharCode(code));
    const line = text.slice(0, -1);
    expect(captureOutput(true, ({ out }) => out(line)).toString()).toBe(embedInText(shown));
    expect(captureOutput(true, ({ error }) => error(line)).toString()).toBe(embedInText(shown));
    expect(captureOutput(true, ({ write }) => write(Buffer.from(text))).toString()).toBe(
      embedInText(shown),
    );
    expect(captureOutput(false, ({ out }) => out(line)).toString()).toBe(embedInText(shown));
    expect(captureOutput(false, ({ error }) => error(line)).toString()).toBe(embedInText(shown));
    expect(captureOutput(false, ({ write }) => write(Buffer.from(text))).toString()).toBe(text);
  }
});

it('escapes embedded newlines and keeps JSON output valid', () => {
  expect(captureOutput(true, ({ out }) => out('a\nb')).toString()).toBe('a\\x0ab\n');
  const data = { name: String.fromCharCode(...EXPECTED_ESCAPES.keys()) };
  const json = captureOutput(true, ({ out }) => out(JSON.stringify(data))).toString();
  expect(JSON.parse(json)).toEqual(data);
});

it('prints a message correctly when it arrives byte by byte', () => {
  const bytes = Buffer.from('Subject: Grüße\r\n\r\n\x1b[2Jtext\r\rend\r\n');
  const inPieces = (terminal: Terminal): void => {
    for (const byte of bytes) terminal.write(Buffer.from([byte]));
  };
  expect(captureOutput(true, inPieces).toString()).toBe(
    'Subject: Grüße\n\n\\x1b[2Jtext\\x0d\\x0dend\n',
  );
  expect(captureOutput(false, inPieces)).toEqual(bytes);
});
