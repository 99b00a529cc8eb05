// The quick way through a message gives the bytes that nodemailer's own way gives.

import fc from 'fast-check';
import DataStream from 'nodemailer/lib/smtp-connection/data-stream';
import { expect, it } from 'vitest';
import { type DotStream, hasten } from '../../../../src/mail/deliver/dot-stuffing.js';

async function through(stream: DotStream, chunks: readonly string[]): Promise<string> {
  for (const chunk of chunks) stream.write(chunk);
  stream.end();
  return Buffer.concat(await stream.toArray()).toString('latin1');
}

const newStream = () => new DataStream() as unknown as DotStream;
const text = fc.array(fc.constantFrom('a', '.', '\r\n', '\r\n.', '\r\n.\r\n', '\r', '\n'), {
  maxLength: 12,
});

it('adds the same dots and ends of lines, wherever the text is cut', async () => {
  const chunks = fc.array(
    text.map((parts) => parts.join('')),
    { minLength: 1, maxLength: 5 },
  );
  const property = fc.asyncProperty(chunks, async (given) => {
    const quick = newStream();
    hasten(quick);
    expect(await through(quick, given)).toBe(await through(newStream(), given));
  });
  await fc.assert(property, { seed: 1, numRuns: 2_000 });
});

it('counts the bytes for the log of nodemailer', async () => {
  const quick = newStream();
  hasten(quick);
  await through(quick, ['.a\r\n', '.\r\n']);
  expect([quick.inByteCount, quick.outByteCount]).toEqual([7, 12]);
});
