// The list of all HTTP routes.

import type { Route } from '../route.js';
import { activityRoutes } from './activity.js';
import { adminRoutes } from './admin.js';
import { authRoutes } from './auth.js';
import { clusterRoutes } from './cluster.js';
import { dashboardRoutes } from './dashboard.js';
import { documentRoutes } from './documents.js';
import { jobRoutes } from './jobs.js';
import { keyRoutes } from './keys.js';
import { kvRoutes } from './kv.js';
import { queueRoutes } from './queues.js';
import { rebalanceRoutes } from './rebalance.js';
import { scheduleRoutes } from './schedules.js';
import { userRoutes } from './users.js';

export const apiRoutes: readonly Route[] = [
  ...authRoutes,
  ...userRoutes,
  ...kvRoutes,
  ...keyRoutes,
  ...activityRoutes,
  ...jobRoutes,
  ...queueRoutes,
  ...scheduleRoutes,
  ...clusterRoutes,
  ...rebalanceRoutes,
  ...adminRoutes,
];

/** `added` lists the routes of other products, which the OpenAPI document describes too. */
export function allRoutes(added: readonly Route[]): readonly Route[] {
  const described = [...apiRoutes, ...added];
  return [...described, ...documentRoutes(described), ...dashboardRoutes];
}
