// The list of all HTTP routes.

import { mailHistoryRoutes } from '../../mail/routes/history.js';
import { limitRoutes } from '../../mail/routes/limits.js';
import { mailListRoutes } from '../../mail/routes/lists.js';
import { mailRoutes } from '../../mail/routes/nodes.js';
import { mailOverrideRoutes } from '../../mail/routes/overrides.js';
import { mailQueueRoutes } from '../../mail/routes/queue.js';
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

const apiRoutes: readonly Route[] = [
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
  ...mailRoutes,
  ...limitRoutes,
  ...mailQueueRoutes,
  ...mailHistoryRoutes,
  ...mailListRoutes,
  ...mailOverrideRoutes,
];

export const allRoutes: readonly Route[] = [
  ...apiRoutes,
  ...documentRoutes(apiRoutes),
  ...dashboardRoutes,
];
