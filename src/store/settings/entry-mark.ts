// Parses the `INDEX:CRC` value of -skip-entry, as printed by a member that cannot apply an entry.
// The CRC guards against skipping the wrong entry.

import { type Kind, kind } from '../../config/kinds.js';
import { InvalidValue, quoted } from '../../config/problem.js';

export interface EntryMark {
  readonly index: number;
  /** CRC of the entry's header, as eight hexadecimal digits. */
  readonly crc: string;
}

const INDEX_CRC_PATTERN = /^([1-9][0-9]{0,14}):([0-9a-f]{8})$/;

export function entryMark(): Kind<EntryMark> {
  return kind('index:crc', 'index:crc, such as 1234:0a1b2c3d', (text) => {
    const [, index, crc] = INDEX_CRC_PATTERN.exec(text) ?? [];
    if (crc === undefined) return new InvalidValue(`${quoted(text)} does not name an entry`);
    return { index: Number(index), crc };
  });
}
