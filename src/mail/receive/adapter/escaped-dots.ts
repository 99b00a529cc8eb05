// Makes smtp-server's parser remove the escape dot after a bare LF, as Postfix does. A client such
// as Python's smtplib doubles that dot, and the node later turns the LF into a line end. Only
// CR LF . CR LF ends the data.

import type { SMTPStream } from 'smtp-server/lib/smtp-stream.js';

const DOT = 46;
const ESCAPED_LINE = Buffer.from('\n..');

export function unescapeAfterBareLf(parser: SMTPStream): SMTPStream {
  const findDot = parser._findDataDot.bind(parser);
  parser._findDataDot = (chunk, limit) => {
    // Searching for one byte is much faster, and base64 has no dots.
    if (!chunk.includes(DOT)) return -1;
    const escapeAt = chunk.indexOf(ESCAPED_LINE) + 1;
    if (escapeAt === 0 || escapeAt >= limit) return findDot(chunk, limit);
    const earlier = findDot(chunk, escapeAt);
    return earlier < 0 ? escapeAt : earlier;
  };
  return parser;
}
