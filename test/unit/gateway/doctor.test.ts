// The findings that the dashboard shows to a user who may not inspect the shards.

import { expect, it } from 'vitest';
import type { Finding } from '../../../src/diagnostics/findings.js';
import { withoutDetails } from '../../../src/gateway/diagnosis/doctor.js';

it('keeps the severity of findings whose details are hidden', () => {
  const warning: Finding = { level: 'warning', member: 'secret', what: 'secret', advice: 'secret' };
  expect(withoutDetails([], 'groups|moves')).toEqual([]);
  expect(withoutDetails([warning], 'groups|moves')).toMatchObject([{ level: 'warning' }]);
  const shown = withoutDetails([warning, { ...warning, level: 'problem' }], 'groups|moves');
  expect(shown).toMatchObject([
    { level: 'problem', advice: expect.stringMatching('GROUPS MOVES') },
  ]);
  expect(JSON.stringify(shown)).not.toContain('secret');
});
