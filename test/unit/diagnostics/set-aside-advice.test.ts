// Whether `doctor` and `recover` prefer a survivor's log to one that was set aside.

import { expect, it } from 'vitest';
import type { SetAsideLog } from '../../../src/base/reports/set-aside-log.js';
import { infoOf, type MemberView } from '../../../src/diagnostics/cluster-view.js';
import { isAsNewAs } from '../../../src/diagnostics/set-aside-advice.js';

it.each([
  ['an equal log', 18, 3, true],
  ['a longer log', 19, 4, true],
  ['a shorter log', 17, 4, false],
  ['the long tail of a deposed leader', 25, 2, false],
])('a survivor with %s (entry %i, term %i) may be recovered: %s', (_, index, term, expected) => {
  const info = infoOf(`raft_last_log_index:${index}\r\nraft_term:${term}\r\n`);
  expect(isAsNewAs({ info } as MemberView, { index: 18, term: 3 } as SetAsideLog)).toBe(expected);
});
