// The keys that the ACL pattern `~*` excludes in `apply`. Older versions reserved fewer.

import { RESERVED_KEYS_LEVEL, SEALED_LISTS_LEVEL } from '../../../base/feature-levels.js';
import {
  isPlaintextReservedKey,
  isReservedKey,
  type KeyPredicate,
} from '../../../base/queue-rules.js';

export function reservedKeysAt(level: number): KeyPredicate {
  if (level >= SEALED_LISTS_LEVEL) return isReservedKey;
  return level < RESERVED_KEYS_LEVEL ? () => false : isPlaintextReservedKey;
}
