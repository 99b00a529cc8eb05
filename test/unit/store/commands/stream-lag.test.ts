// The lag of a consumer group does not count entries that were trimmed before the group read them.

import { expect, it } from 'vitest';
import { LoneMachine } from '../../../harness/lone-machine.js';

const LAG = "return redis.call('xinfo', 'groups', 's')[1][12]";

it.each([
  { level: 3, kept: 2, lag: 4 },
  { level: 4, kept: 2, lag: 2 },
  { level: 4, kept: 0, lag: 0 },
])(
  'at level $level, consumer group lag is $lag with $kept of 4 unread entries left',
  ({ level, kept, lag }) => {
    const member = new LoneMachine();
    member.raise(level);
    member.write('xgroup', 'create', 's', 'g', '0', 'mkstream');
    for (let id = 1; id <= 5; id++) member.write('xadd', 's', `${id}-0`, 'f', 'v');
    member.write('xreadgroup', 'group', 'g', 'c', 'count', '1', 'streams', 's', '>');
    member.write('xtrim', 's', 'maxlen', String(kept));
    expect(member.write('eval', LAG, '1', 's')).toBe(lag);
  },
);
