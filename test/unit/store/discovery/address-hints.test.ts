// How long a discovered address is dialed.

import { expect, it } from 'vitest';
import { AddressHints, HINT_MS } from '../../../../src/store/discovery/address-hints.js';

it('keeps an address through a missed response, until it is replaced or expires', () => {
  const hints = new AddressHints();
  hints.update(new Map([['n2', 'a:7000']]), 0);
  expect(hints.update(new Map(), 1_000).get('n2')).toBe('a:7000');
  expect(hints.update(new Map([['n2', 'b:7000']]), 2_000).get('n2')).toBe('b:7000');
  expect(hints.update(new Map(), 2_000 + HINT_MS).size).toBe(0);
});
