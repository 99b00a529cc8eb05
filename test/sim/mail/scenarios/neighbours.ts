// Each misdeed of one login, which must not affect the mail of the others.

import { MISDEEDS, SHARED_SITE, tellNeighbours } from '../neighbours.js';
import type { Scenario } from './scenario.js';

export const NEIGHBOUR_SCENARIOS: readonly Scenario[] = Object.keys(MISDEEDS).map((misdeed) => ({
  name: `neighbours: one login ${misdeed}`,
  options: { ...SHARED_SITE, nodes: 1 },
  story: (world) => tellNeighbours(world, 'shop', [misdeed]),
}));
