// Dot-stuffing gives the same bytes as nodemailer's.

import * as fc from 'fast-check';
import DataStream from 'nodemailer/lib/smtp-connection/data-stream';
import { expect, it } from 'vitest';
import { DotStuffer } from '../../../../../src/mail/deliver/smtp/dot-stuffing.js';

async function byNodemailer(chunks: readonly string[]): Promise<string> {
  const stream = new DataStream();
  for (const chunk of chunks) stream.write(chunk);
  stream.end();
  return Buffer.concat(await stream.toArray()).toString('latin1');
}

const text = fc.array(fc.constantFrom('a', '.', '\r\n', '\r\n.', '\r\n.\r\n', '\r', '\n'), {
  maxLength: 12,
});

it("matches nodemailer's dot-stuffing and line endings for any chunking", async () => {
  const chunks = fc.array(
    text.map((parts) => parts.join('')),
    { minLength: 1, maxLength: 5 },
  );
  const property = fc.property(chunks, async (given) => {
    const stuffer = new DotStuffer();
    const sent = [...given.map((chunk) => stuffer.add(Buffer.from(chunk))), stuffer.end()];
    expect(Buffer.concat(sent).toString('latin1')).toBe(await byNodemailer(given));
  });
  await fc.assert(property, { seed: 1, numRuns: 2_000 });
});
