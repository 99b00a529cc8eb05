// The reusable buffer for key lookups.

import { expect, it } from 'vitest';
import { LookupKey } from '../../../../src/store/keyspace/sought-key.js';

it('releases its buffer after looking up a very long key', () => {
  const sought = new LookupKey();
  sought.setText('short');
  const { hash } = sought;
  sought.setText('x'.repeat(5_000_000));
  sought.setText('short');
  expect(sought.hash).toBe(hash);
  expect(sought.bytes.length).toBeLessThan(10_000);
});
