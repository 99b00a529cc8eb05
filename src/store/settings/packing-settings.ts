// Cluster-wide thresholds for the compact value encodings; see keyspace/packing-limits.ts.

import { integer, size, UNBOUNDED } from '../../config/kinds.js';
import { setting } from '../../config/setting.js';

export const packingSettings = {
  hashMaxListpackEntries: setting(
    'atlas.hash_max_listpack_entries',
    integer(0, UNBOUNDED),
    '512',
    'maximum number of fields in a packed hash',
    { set: 'live', scope: 'cluster', alias: 'hash-max-ziplist-entries' },
  ),
  hashMaxListpackValue: setting(
    'atlas.hash_max_listpack_value',
    size(),
    '64',
    'longest field or value of a packed hash',
    { set: 'live', scope: 'cluster', alias: 'hash-max-ziplist-value' },
  ),
  listMaxListpackSize: setting(
    'atlas.list_max_listpack_size',
    integer(-(2 ** 31)),
    '-2',
    'elements of a packed list; -1 to -5: 4, 8, 16, 32 or 64 KB',
    { set: 'live', scope: 'cluster', alias: 'list-max-ziplist-size' },
  ),
  setMaxIntsetEntries: setting(
    'atlas.set_max_intset_entries',
    integer(0, UNBOUNDED),
    '512',
    'maximum number of members in a packed integer set',
    { set: 'live', scope: 'cluster' },
  ),
  setMaxListpackEntries: setting(
    'atlas.set_max_listpack_entries',
    integer(0, UNBOUNDED),
    '128',
    'maximum number of members in any other packed set',
    { set: 'live', scope: 'cluster' },
  ),
  setMaxListpackValue: setting(
    'atlas.set_max_listpack_value',
    integer(0, UNBOUNDED),
    '64',
    'longest member of a packed set',
    { set: 'live', scope: 'cluster' },
  ),
  streamNodeMaxBytes: setting(
    'atlas.stream_node_max_bytes',
    size(),
    '4096',
    'size of a stream node, the unit that XTRIM with ~ removes; 0 for the maximum of 1 MB',
    { set: 'live', scope: 'cluster' },
  ),
  streamNodeMaxEntries: setting(
    'atlas.stream_node_max_entries',
    integer(0, UNBOUNDED),
    '100',
    'entries per stream node; 0 for no limit',
    { set: 'live', scope: 'cluster' },
  ),
  zsetMaxListpackEntries: setting(
    'atlas.zset_max_listpack_entries',
    integer(0, UNBOUNDED),
    '128',
    'maximum number of members in a packed sorted set',
    { set: 'live', scope: 'cluster', alias: 'zset-max-ziplist-entries' },
  ),
  zsetMaxListpackValue: setting(
    'atlas.zset_max_listpack_value',
    size(),
    '64',
    'longest member of a packed sorted set',
    { set: 'live', scope: 'cluster', alias: 'zset-max-ziplist-value' },
  ),
  hllSparseMaxBytes: setting(
    'atlas.hll_sparse_max_bytes',
    size(),
    '3000',
    'maximum size of a sparse HyperLogLog',
    { set: 'live', scope: 'cluster' },
  ),
};
