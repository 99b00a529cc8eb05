// Shows the RCPT commands that a client has pipelined behind the current command. smtp-server still
// runs and answers them one at a time.

import type { SMTPServerSession } from 'smtp-server';
import type { SMTPStream } from 'smtp-server/lib/smtp-stream.js';

/** The chunk that a parser is reading, and the start of its next command. */
interface CommandInput {
  chunk: Buffer;
  offset: number;
}

interface CommandSource {
  /** False once the connection has closed. */
  readonly parser: () => SMTPStream | false;
  /** Empty if the command is not a valid RCPT. */
  readonly addressOf: (command: Buffer) => string;
}

const LF = 10;
const CR = 13;
const EMPTY = Buffer.alloc(0);
/** smtp-server validates parameters after it has parsed them. These always pass. */
const PLAIN_RCPT =
  /^RCPT TO: ?<[^<>]+>(?: NOTIFY=(?:NEVER|(?:SUCCESS|FAILURE|DELAY)(?:,(?:SUCCESS|FAILURE|DELAY))*)| ORCPT=rfc822;[!-<>-~]+)*$/i;

const inputs = new WeakMap<SMTPStream, CommandInput>();
const sources = new WeakMap<SMTPServerSession, CommandSource>();

export function trackCommands(parser: SMTPStream): SMTPStream {
  const input: CommandInput = { chunk: EMPTY, offset: 0 };
  const write = parser._write.bind(parser);
  const runCommand = parser.oncommand.bind(parser);
  inputs.set(parser, input);
  parser._write = (chunk, encoding, done) => {
    input.chunk = parser._dataMode ? EMPTY : chunk;
    input.offset = 0;
    write(chunk, encoding, done);
  };
  parser.oncommand = (command, done) => {
    input.offset = input.chunk.indexOf(LF, input.offset) + 1 || input.chunk.length;
    runCommand(command, done);
  };
  return parser;
}

/** The source's parser must come from trackCommands(). */
export function exposePipeline(session: SMTPServerSession, source: CommandSource): void {
  sources.set(session, source);
}

/** Stops at the first other command. Yields nothing in a program with its own SMTP server. */
export function* pipelinedRecipients(session: SMTPServerSession): Generator<string> {
  const source = sources.get(session);
  const parser = source?.parser();
  const input = parser && inputs.get(parser);
  if (source === undefined || !input) return;
  const { chunk } = input;
  for (let start = input.offset; ; ) {
    const end = chunk.indexOf(LF, start);
    if (end < 0) return;
    const command = chunk.subarray(start, chunk[end - 1] === CR ? end - 1 : end);
    const address = PLAIN_RCPT.test(command.toString()) ? source.addressOf(command) : '';
    if (address === '') return;
    yield address;
    start = end + 1;
  }
}
