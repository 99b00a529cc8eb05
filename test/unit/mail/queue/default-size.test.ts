// How queue.max_size: auto follows the store's memory and disk.

import { expect, test } from 'vitest';
import { budgetOf, defaultMaxSize } from '../../../../src/mail/queue/default-size.js';
import { EMPTY_QUEUE } from '../../../../src/mail/queue/queue-size.js';

test.each([
  ['maxmemory:0', Number.POSITIVE_INFINITY],
  ['maxmemory:9000 effective_maxmemory:1000', 500],
  ['maxmemory:1000 helios_disk_free_bytes:500 aof_current_size:200 log_history_size:100', 200],
  ['maxmemory:1000 helios_disk_free_bytes:-1 aof_current_size:200 log_history_size:100', 500],
  ['maxmemory:1000 disk_hard_limit:8000 helios_disk_free_bytes:40000', 6000],
  ['maxmemory:1000 disk_hard_limit:8000 helios_disk_free_bytes:9000 value_file_bytes:1000', 2000],
  ['maxmemory:1000 disk_hard_limit:400 helios_disk_free_bytes:2000', 500],
])('with the INFO fields %s, queue.max_size defaults to %d bytes', (info, bytes) => {
  expect(defaultMaxSize(budgetOf(info.replaceAll(' ', '\r\n')), EMPTY_QUEUE)).toBe(bytes);
});

test.each([
  ['large bodies', 8000, { bytes: 4000, memoryBytes: 40, diskBytes: 4000 }],
  ['a few small messages', 8000, { bytes: 10, memoryBytes: 10, diskBytes: 0 }],
  ['many small messages', 1000, { bytes: 500, memoryBytes: 250, diskBytes: 1000 }],
  ['half-empty disk blocks', 4000, { bytes: 2000, memoryBytes: 100, diskBytes: 4000 }],
])('a queue of %s may grow to %d bytes', (_, bytes, queue) => {
  expect(defaultMaxSize({ memoryBytes: 500, diskBytes: 8000 }, queue)).toBe(bytes);
});
