// The write path releases an entry's memory only when nothing can read it any more.

import { expect, test } from 'vitest';
import { systemClock } from '../../../../../src/platform/clock.js';
import { EntryBuffers } from '../../../../../src/store/peer/entry-buffers.js';
import {
  WritePath,
  type WritePathParts,
} from '../../../../../src/store/replica/writes/write-path.js';

const BYTES = 2 ** 20;
const UNUSED = { firstIndex: 6, appliedIndex: 5, isDrained: true, turns: 2 };

test.each([
  ['nothing uses it', UNUSED, true],
  ['it is in the log', { ...UNUSED, firstIndex: 5 }, false],
  ['it may not be on disk', { ...UNUSED, appliedIndex: 4 }, false],
  ['a link is sending', { ...UNUSED, isDrained: false }, false],
  ['the core may have a message with it', { ...UNUSED, turns: 1 }, false],
])(
  'the buffer of a log entry is reused only when nothing can still read it: %s',
  (_name, { firstIndex, appliedIndex, isDrained, turns }, expected) => {
    const buffers = new EntryBuffers();
    const writes = new WritePath({
      core: { role: 'follower', firstIndex, membership: { voters: [] } },
      machine: { appliedIndex },
      links: { buffers, isDrained },
      clock: systemClock,
      clocks: { awaited: false },
    } as unknown as WritePathParts);
    const entry = buffers.allocate(BYTES);
    buffers.holdUntil(entry, 5);
    for (let turn = 0; turn < turns; turn++) writes.append(turn);
    expect(buffers.allocate(BYTES).buffer === entry.buffer).toBe(expected);
  },
);
