// Shows the RCPT commands that a client has pipelined behind the current command. smtp-server still
// runs and answers them one at a time.

import type { SMTPStream } from 'smtp-server/lib/smtp-stream.js';

/** The chunk that a parser is reading, and the start of its next command. */
interface CommandInput {
  chunk: Buffer;
  offset: number;
}

export type TrackedParser = SMTPStream & { readonly commandInput: CommandInput };

const LF = 10;
const CR = 13;
const EMPTY = Buffer.alloc(0);
/** smtp-server validates parameters after it has parsed them. These always pass. */
const PLAIN_RCPT =
  /^RCPT TO: ?<[^<>]+>(?: NOTIFY=(?:NEVER|(?:SUCCESS|FAILURE|DELAY)(?:,(?:SUCCESS|FAILURE|DELAY))*)| ORCPT=rfc822;[!-<>-~]+)*$/i;

export function trackCommands(parser: SMTPStream): TrackedParser {
  const input: CommandInput = { chunk: EMPTY, offset: 0 };
  const write = parser._write.bind(parser);
  const runCommand = parser.oncommand.bind(parser);
  parser._write = (chunk, encoding, done) => {
    input.chunk = parser._dataMode ? EMPTY : chunk;
    input.offset = 0;
    write(chunk, encoding, done);
  };
  parser.oncommand = (command, done) => {
    input.offset = input.chunk.indexOf(LF, input.offset) + 1 || input.chunk.length;
    runCommand(command, done);
  };
  return Object.assign(parser, { commandInput: input });
}

/** Stops at the first other command. `addressOf` returns '' for an invalid RCPT. */
export function* pipelinedRecipients(
  { commandInput: input }: TrackedParser,
  addressOf: (command: Buffer) => string,
): Generator<string> {
  const { chunk } = input;
  for (let start = input.offset; ;) {
    const end = chunk.indexOf(LF, start);
    if (end < 0) return;
    const command = chunk.subarray(start, chunk[end - 1] === CR ? end - 1 : end);
    const address = PLAIN_RCPT.test(command.toString()) ? addressOf(command) : '';
    if (address === '') return;
    yield address;
    start = end + 1;
  }
}
