// The limits of packed collections follow from the settings of the cluster.

import { expect, it } from 'vitest';
import { DEFAULT_LIMITS } from '../../../../src/store/keyspace/packing-limits.js';
import { ClusterSettings } from '../../../../src/store/machine/cluster-settings.js';

it('packing limits start at their defaults and follow the cluster settings', () => {
  const settings = new ClusterSettings();
  const { limits } = settings;
  expect(limits).toEqual(DEFAULT_LIMITS);
  settings.set(['hash-max-listpack-entries', '7', 'list-max-listpack-size', '-5']);
  expect(limits).toEqual({ ...DEFAULT_LIMITS, hashEntries: 7, listBytes: 65_536 });
});
