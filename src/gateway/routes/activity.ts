// The slow log, clients and CPU use of all nodes and shards.

import { z } from 'zod';
import {
  clusterClients,
  clusterCpu,
  clusterSlowlog,
  REPORT_PERMISSIONS,
} from '../../store/server/inspect/cluster-reports.js';
import { PROFILE_MS_MAX } from '../../store/server/inspect/profiler.js';
import { Viewer } from '../../store/server/inspect/viewer.js';
import { type Route, route } from '../route.js';

export const activityRoutes: readonly Route[] = [
  route(
    {
      method: 'GET',
      path: '/v1/activity/slowlog',
      permission: REPORT_PERMISSIONS.slowlog,
      summary: 'The latest slow commands of all nodes',
      input: z.object({
        internal: z
          .enum(['show', 'hide'])
          .default('show')
          .describe('The commands of the mail programs'),
      }),
    },
    ({ server, caller, input }) => clusterSlowlog(new Viewer(server, caller!.user), input.internal),
  ),
  route(
    {
      method: 'GET',
      path: '/v1/activity/clients',
      permission: REPORT_PERMISSIONS.clients,
      summary: 'The busiest clients of all nodes',
    },
    ({ server, caller }) => clusterClients(new Viewer(server, caller!.user)),
  ),
  route(
    {
      method: 'GET',
      path: '/v1/activity/cpu',
      permission: REPORT_PERMISSIONS.cpu,
      summary: 'Samples all nodes, and returns the busiest users, scripts and keys',
      input: z.object({ duration_ms: z.coerce.number().int().min(1).max(PROFILE_MS_MAX) }),
    },
    ({ server, caller, input }) => clusterCpu(new Viewer(server, caller!.user), input.duration_ms),
  ),
];
