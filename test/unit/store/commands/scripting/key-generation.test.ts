// A generation of keys is replicated state, and must behave exactly like a Set.

import { expect, it } from 'vitest';
import { Rng } from '../../../../../src/store/base/rng.js';
import {
  GENERATION_KEYS,
  KeyGeneration,
} from '../../../../../src/store/commands/scripting/key-generation.js';
import { textHash } from '../../../../../src/store/keyspace/text-hash.js';

it('has the keys of a Set, in the same order', () => {
  const rng = new Rng(1);
  const generation = new KeyGeneration();
  const model = new Set<string>();
  for (let step = 0; step < 5000; step++) {
    const key = rng.below(50) === 0 ? '' : `key:${rng.below(300)}`;
    expect(generation.has(key)).toBe(model.has(key));
    for (const set of [generation, model]) {
      if (step % 7 === 0) set.delete(key);
      else set.add(key);
    }
    expect(generation.keys().join()).toBe([...model].join());
    if (model.size < GENERATION_KEYS) continue;
    generation.reset();
    model.clear();
  }
});

it('tells apart two keys with the same hash', () => {
  const keys = ['costarring', 'liquid'];
  expect(new Set(keys.map(textHash)).size).toBe(1);
  const generation = new KeyGeneration();
  generation.reset(keys);
  expect(generation.keys()).toEqual(keys);
});
