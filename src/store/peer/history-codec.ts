// The frame in which a leader sends its term history: JSON, with a CRC.

import { isTermHistory, type TermHistory } from '../base/term-history.js';
import { crcJsonFrame, openCrcJson } from './crc-frame.js';
import { FrameKind } from './frame.js';

export function encodeTermHistory(terms: TermHistory): Buffer {
  return crcJsonFrame(FrameKind.termHistory, { terms });
}

export function decodeTermHistory(body: Buffer): TermHistory | string {
  const fields = openCrcJson('term history', body);
  if (typeof fields === 'string') return fields;
  return isTermHistory(fields.terms) ? fields.terms : 'malformed term history';
}
