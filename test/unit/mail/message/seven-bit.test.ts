// Conversion of messages for servers without 8BITMIME.

import { expect, it } from 'vitest';
import { isSevenBit, NESTING_MAX, toSevenBit } from '../../../../src/mail/message/seven-bit.js';
import { systemClock } from '../../../../src/platform/time/clock.js';

async function* chunks(text: string, size: number): AsyncGenerator<Buffer> {
  const bytes = Buffer.from(text, 'latin1');
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

async function convert(text: string, size: number): Promise<string> {
  const found: Buffer[] = [];
  for await (const bytes of toSevenBit(chunks(text, size), systemClock)) found.push(bytes);
  return Buffer.concat(found).toString('latin1');
}

const lines = (...all: string[]): string => all.map((line) => `${line}\r\n`).join('');

const MIXED = lines(
  'Content-Type: multipart/mixed;',
  ' boundary="a b"',
  'Content-Transfer-Encoding: 8bit',
  '',
  'preamble',
  '--a b',
  'Content-Type: text/plain; charset=iso-8859-1',
  'content-transfer-encoding: 8BIT',
  '',
  'Gr\xfc\xdfe = 1 ',
  '',
  '--a b',
  'Content-Transfer-Encoding: base64',
  '',
  'AAA=',
  '--a b',
  'Content-Type: message/rfc822',
  'Content-Transfer-Encoding: 8bit',
  '',
  'Subject: inner',
  'Content-Transfer-Encoding: binary',
  '',
  '\xe9',
  '--a b--',
  'the end = here',
);

it.each([1, 7, 10_000])(
  'converts every MIME part to a 7-bit encoding, in chunks of %i',
  async (size) => {
    const expected = MIXED.replace('Encoding: 8bit', 'Encoding: 7bit')
      .replace('content-transfer-encoding: 8BIT', 'Content-Transfer-Encoding: quoted-printable')
      .replace('Gr\xfc\xdfe = 1 ', 'Gr=FC=DFe =3D 1=20')
      .replace('Encoding: 8bit', 'Encoding: 7bit')
      .replace('Encoding: binary', 'Encoding: quoted-printable')
      .replace('\xe9', '=E9');
    expect(await convert(MIXED, size)).toBe(expected);
  },
);

it('wraps long lines, and keeps lone line ends and boundaries out of the encoded text', async () => {
  const body = `${'x'.repeat(75)}--b\ra\nb\xe9 \r\n`;
  const text = await convert(`Content-Transfer-Encoding: 8bit\r\n\r\n${body}`, 100);
  expect(text.split('\r\n').slice(2)).toEqual([`${'x'.repeat(75)}=`, '=2D-b=0Da=0Ab=E9=20', '']);
});

it('leaves content without a declared encoding unchanged', async () => {
  for (const text of ['Subject: \xe9\r\n\r\n\xe9 = 1\r\n', 'no header', '\r\n\xe9', '']) {
    expect(await convert(text, 3)).toBe(text);
  }
});

it('detects whether a message contains 8-bit bytes', async () => {
  expect(await isSevenBit(chunks(MIXED, 50))).toBe(false);
  expect(await isSevenBit(chunks('Content-Transfer-Encoding: 8bit\r\n\r\nx\r\n', 50))).toBe(true);
});

it('converts parts up to the nesting limit, and refuses deeper ones', async () => {
  const nested = (depth: number): string =>
    Array.from({ length: depth }, (_, at) =>
      lines(`Content-Type: multipart/mixed; boundary=b${at}`, '', `--b${at}`),
    ).join('');
  const part = lines('Content-Transfer-Encoding: 8bit', '', '\xe9');
  // The outermost boundary closes all inner parts, whose boundaries are ordinary text afterwards.
  const text = nested(NESTING_MAX) + part + lines('--b0') + part + lines('--b7', '\xe9', '--b0--');
  expect((await convert(text, 999)).match(/=E9/g)).toHaveLength(3);
  await expect(convert(nested(NESTING_MAX + 1), 999)).rejects.toThrow(/more than 100 levels/);
});

it('lets the event loop run between chunks that are already in memory', async () => {
  let turns = 0;
  const turnsSeen: number[] = [];
  for await (const _ of toSevenBit(chunks('\r\n'.repeat(3), 2), systemClock)) {
    turnsSeen.push(turns);
    setImmediate(() => {
      turns += 1;
    });
  }
  expect(turnsSeen).toEqual([0, 1, 2]);
});
