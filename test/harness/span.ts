// Converts a string to a byte span.

import type { ByteSpan } from '../../src/base/text/latin1.js';

export function spanOf(text: string): ByteSpan {
  return { bytes: Buffer.from(text, 'latin1'), start: 0, end: text.length };
}
