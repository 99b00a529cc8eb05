// Which returning members may be wiped when their data directory has no cluster ID yet.

import { expect, it } from 'vitest';
import { reasonNotToWipe } from '../../../../../src/store/supervision/membership/returning-member.js';

const RECOVERED = { id: 'timeline-2' };

it.each([
  ['admitted', RECOVERED, expect.stringContaining('from before a recovery')],
  ['admitted', undefined, null],
  ['joining', RECOVERED, null],
])('a node that is %s, at a leader with the timeline %o', (standing, timeline, expected) => {
  const node = { nodeId: 'b', uuid: 'b1', clusterId: '', standing };
  const leader = { nodeId: 'a', uuid: 'a1', clusterId: 'c', standing: 'admitted', timeline };
  expect(reasonNotToWipe(node as never, leader as never, { voters: ['a'] }, () => true)).toEqual(
    expected,
  );
});
