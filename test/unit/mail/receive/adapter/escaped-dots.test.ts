// The parser removes the escape dot after any LF, and ends the data only at CR LF . CR LF.

import { text } from 'node:stream/consumers';
import { finished } from 'node:stream/promises';
import { SMTPStream } from 'smtp-server/lib/smtp-stream.js';
import { expect, it } from 'vitest';
import { unescapeAfterBareLf } from '../../../../../src/mail/receive/adapter/escaped-dots.js';
import { Rng } from '../../../../../src/store/base/rng.js';

const PIECES = ['\r\n', '\r\n', '\r', '\n', '.', '..', 'a', 'some', 'longer text'];

async function parse(parser: SMTPStream, chunks: readonly string[]): Promise<object> {
  const commands: string[] = [];
  parser.oncommand = (command, next) => {
    commands.push(command.toString());
    next?.();
  };
  const reading = text(parser.startDataMode());
  for (const chunk of chunks) parser.write(chunk);
  const message = await reading;
  parser.continue();
  await finished(parser.end());
  return { message, commands };
}

it('gives the same message wherever the data is split', async () => {
  const rng = new Rng(1);
  for (let round = 0; round < 2000; round++) {
    const body = Array.from({ length: 30 }, () => PIECES[rng.below(PIECES.length)]).join('');
    const message = `${body}\r\n`;
    const input = [...`${message.replace(/(?<=^|\n)\./g, '..')}.\r\nQUIT\r\n`];
    const chunks: string[] = [];
    while (input.length > 0) chunks.push(input.splice(0, 1 + rng.below(12)).join(''));
    const parser = unescapeAfterBareLf(new SMTPStream());
    expect(await parse(parser, chunks)).toEqual({ message, commands: ['QUIT'] });
  }
});

it.each(['\n.\n', '\n.\r\n', '\r\n.\n', '\n..\r\n'])('does not end the data at %j', async (end) => {
  const parser = unescapeAfterBareLf(new SMTPStream());
  const parsed = await parse(parser, [`text${end}RSET\r\n.\r\nQUIT\r\n`]);
  expect(parsed).toMatchObject({ commands: ['QUIT'] });
});
