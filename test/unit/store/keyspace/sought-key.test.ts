// The reusable buffer for key lookups.

import { expect, it } from 'vitest';
import { LookupKey } from '../../../../src/store/keyspace/sought-key.js';

it('releases its buffer after looking up a very long key', () => {
  const lookupKey = new LookupKey();
  lookupKey.setText('short');
  const { hash } = lookupKey;
  lookupKey.setText('x'.repeat(5_000_000));
  lookupKey.setText('short');
  expect(lookupKey.hash).toBe(hash);
  expect(lookupKey.bytes.length).toBeLessThan(10_000);
});
