// The test messages, and a check that they arrive unchanged.

export interface TestMessage {
  readonly name: string;
  readonly from?: string;
  readonly header?: string;
  /** Latin-1 text: one character per byte. */
  readonly body: string;
  /** How many recipients it has. */
  readonly recipients: number;
}

const HTML = 'Content-Type: text/html; charset=utf-8\r\nContent-Transfer-Encoding: 8bit\r\n';
const WORDS = 'An invoice in one line, as programs make them. ';

export const TEST_MESSAGES: readonly TestMessage[] = [
  { name: 'plain', body: 'hello\r\n.\r\n..dots\r\n\r\n', recipients: 1 },
  {
    name: 'eight-bit',
    header: HTML,
    body: `${Buffer.from('<p>Grüße, 你好</p>').toString('latin1')}\r\n`,
    recipients: 1,
  },
  { name: 'long-lines', header: HTML, body: `${WORDS.repeat(400)}\r\n`, recipients: 1 },
  { name: 'large', body: `${'0123456789'.repeat(7)}\r\n`.repeat(145_000), recipients: 1 },
  { name: 'many', body: 'to all\r\n', recipients: 250 },
];

export function textOf({ name, header = '', body }: TestMessage): string {
  const own = `From: a@back.test\r\nTo: all@back.test\r\nSubject: ${name}\r\nMIME-Version: 1.0\r\n`;
  const trace = `Date: Thu, 1 Jan 2026 00:00:00 +0000\r\nMessage-ID: <${name}@back.test>\r\n`;
  return `${own}${trace}${header}\r\n${body}`;
}

/** Describes how the received message differs, or returns ''. Long lines may have been folded. */
export function differenceOf(
  { name, body }: TestMessage,
  arrived: string,
  hasTls: boolean,
): string {
  const start = arrived.indexOf('\r\n\r\n') + 4;
  const text = arrived.slice(start);
  const isIntact = text === body || unfolded(text) === body;
  if (!isIntact) {
    const at = [...body].findIndex((character, index) => character !== text[index]);
    return `its body has ${text.length} bytes, not ${body.length}; the first difference is at offset ${at}`;
  }
  if (text.split('\r\n').some((line) => line.length > 998))
    return 'it has a line longer than 998 bytes';
  const header = arrived.slice(0, start);
  if (!header.includes(`\r\nSubject: ${name}\r\n`)) return 'its subject has changed';
  return hasTls === /\bwith e?smtps\b/i.test(header) ? '' : `it should have TLS: ${hasTls}`;
}

/** Undoes line folding, including the space that it inserts. */
function unfolded(text: string): string {
  return text.replace(/\r\n /g, '');
}
