// The sizes at which a collection outgrows its packed encoding, with Redis's names and defaults.
// They are cluster settings, since the order of members after a deletion depends on them.

import { ENTRIES_MAX } from './listpack.js';

export interface PackingLimits {
  /** Maximum field count of a hash, and maximum length of a field or value. */
  hashEntries: number;
  hashValueBytes: number;
  setIntegers: number;
  setEntries: number;
  setValueBytes: number;
  sortedSetEntries: number;
  sortedSetValueBytes: number;
  listBytes: number;
  listEntries: number;
  /** Maximum size and entry count of one stream node. */
  streamNodeBytes: number;
  streamNodeEntries: number;
  /** Bytes of a HyperLogLog in its sparse form. */
  sparseSketchBytes: number;
}

/** DIVERGES: Redis allows larger nodes, but finding an entry in a node takes linear time. */
const STREAM_NODE_BYTES_MAX = 2 ** 20;

/** Beyond this size, the dense encoding is smaller. */
const SPARSE_HLL_BYTES_MAX = 12_304;

/** The byte limits that list-max-listpack-size -1 to -5 select. */
const LIST_BYTES = [4096, 8192, 16_384, 32_768, 65_536] as const;
/** The byte limit if list-max-listpack-size is an element count. */
const COUNTED_LIST_BYTES_MAX = 8192;
/** Keeps the largest possible listpack at 256 MB, since an edit moves half of it. */
const VALUE_BYTES_MAX = 4096;

/** Derives the limits from the CONFIG parameters, which `value` looks up. */
export function packingLimits(value: (name: string) => number): PackingLimits {
  const entries = (name: string): number => Math.min(value(name), ENTRIES_MAX / 2);
  const valueBytes = (name: string): number => Math.min(value(name), VALUE_BYTES_MAX);
  // For streams, 0 stands for no limit.
  const streamLimit = (name: string): number => value(name) || Number.POSITIVE_INFINITY;
  return {
    hashEntries: entries('hash-max-listpack-entries'),
    hashValueBytes: valueBytes('hash-max-listpack-value'),
    setIntegers: entries('set-max-intset-entries'),
    setEntries: entries('set-max-listpack-entries'),
    setValueBytes: valueBytes('set-max-listpack-value'),
    sortedSetEntries: entries('zset-max-listpack-entries'),
    sortedSetValueBytes: valueBytes('zset-max-listpack-value'),
    ...listLimits(value('list-max-listpack-size')),
    streamNodeBytes: Math.min(streamLimit('stream-node-max-bytes'), STREAM_NODE_BYTES_MAX),
    streamNodeEntries: streamLimit('stream-node-max-entries'),
    sparseSketchBytes: Math.min(value('hll-sparse-max-bytes'), SPARSE_HLL_BYTES_MAX),
  };
}

function listLimits(size: number): Pick<PackingLimits, 'listBytes' | 'listEntries'> {
  if (size >= 0) {
    return {
      listBytes: COUNTED_LIST_BYTES_MAX,
      listEntries: Math.min(Math.max(1, size), ENTRIES_MAX),
    };
  }
  const place = Math.min(-size, LIST_BYTES.length) - 1;
  return { listBytes: LIST_BYTES[place]!, listEntries: ENTRIES_MAX };
}

/** The defaults of Redis 7.2. */
export const DEFAULT_LIMITS: Readonly<PackingLimits> = {
  hashEntries: 512,
  hashValueBytes: 64,
  setIntegers: 512,
  setEntries: 128,
  setValueBytes: 64,
  sortedSetEntries: 128,
  sortedSetValueBytes: 64,
  listBytes: 8192,
  listEntries: ENTRIES_MAX,
  streamNodeBytes: 4096,
  streamNodeEntries: 100,
  sparseSketchBytes: 3000,
};
