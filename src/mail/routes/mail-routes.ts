// What mail adds to the store's HTTP API, in the order of the OpenAPI document.

import type { Route } from '../../gateway/route.js';
import { historyRoutes } from './history.js';
import { limitRoutes } from './limits.js';
import { listRoutes } from './lists.js';
import { nodeRoutes } from './nodes.js';
import { overrideRoutes } from './overrides.js';
import { queueRoutes } from './queue.js';
import { QueueListings } from './queue-listings.js';

/** Returns the routes for one gateway, because they cache that node's listings. */
export function mailRoutes(): Route[] {
  return [
    ...nodeRoutes,
    ...limitRoutes,
    ...queueRoutes(new QueueListings()),
    ...historyRoutes,
    ...listRoutes,
    ...overrideRoutes,
  ];
}
