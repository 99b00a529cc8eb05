// The definition of a change feed, and its limits. Changing a limit or a default needs a feature
// level.

import { AUDIT_KEY } from '../../../base/protocol/key-declarations.js';
import { keySlot } from '../../../base/protocol/key-slot.js';
import { isNamedProxyKey } from '../../../base/protocol/queue-rules.js';

/** Snapshots and slot migrations store these field names. */
export interface FeedDefinition {
  readonly db: number;
  /** The key of the stream, which is also the name of the feed. */
  readonly stream: string;
  readonly prefix: string;
  /** Event classes, as in `notify-keyspace-events`. */
  readonly events: string;
  /** The memory reserved for the stream's entries. */
  readonly maxBytes: number;
  /** Events include string values up to this length; 0 for no values. */
  readonly valueBytes: number;
}

export const FEED_DEFAULTS = { events: 'A', maxBytes: 4 * 2 ** 20, valueBytes: 0 };

/** Per shard. */
export const FEEDS_MAX = 256;
const NAME_BYTES_MAX = 256;
const STREAM_BYTES_MIN = 16 * 1024;
/** A slot migration sends the stream while writes to the slot wait. */
const STREAM_BYTES_MAX = 256 * 2 ** 20;
/** Each event copies its value, and scripts are not charged for that work. */
export const VALUE_BYTES_MAX = 16 * 1024;

/** The longest key or value in an event. With this limit, every event fits into the stream. */
export function fieldBytesMax({ maxBytes }: FeedDefinition): number {
  return Math.floor(maxBytes / 4);
}

/** Why the definition is invalid; null if it is valid. */
export function definitionProblem(definition: FeedDefinition): string | null {
  const { stream, prefix, events, maxBytes, valueBytes } = definition;
  if (stream.length > NAME_BYTES_MAX) return `the key is longer than ${NAME_BYTES_MAX} bytes`;
  // Shards of all levels must accept the same definitions, so this goes by the name.
  if (isNamedProxyKey(stream) || stream === AUDIT_KEY) {
    return 'a reserved key cannot be the stream of a feed';
  }
  if (prefix.length > NAME_BYTES_MAX) return `PREFIX is longer than ${NAME_BYTES_MAX} bytes`;
  if (prefix.endsWith('*')) return "PREFIX is not a pattern: omit the '*'";
  if (!/^[Ag$lshztxen]{1,11}$/.test(events)) {
    return 'EVENTS takes the class letters of notify-keyspace-events: A g $ l s h z t x e n';
  }
  if (maxBytes < STREAM_BYTES_MIN || maxBytes > STREAM_BYTES_MAX) {
    return 'MAXSIZE must be between 16kb and 256mb';
  }
  if (valueBytes > VALUE_BYTES_MAX) return 'VALUES must be at most 16kb';
  if (valueBytes > fieldBytesMax(definition)) return 'VALUES must be at most a quarter of MAXSIZE';
  return null;
}

/** True if every key with the prefix is in the slot of the stream. */
export function staysInOneSlot({ stream, prefix }: FeedDefinition): boolean {
  return /^[^{]*\{[^}]+\}/.test(prefix) && keySlot(prefix) === keySlot(stream);
}
