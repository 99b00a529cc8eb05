// Loads the built client libraries, as an application does.

import { createRequire } from 'node:module';
import { join } from 'node:path';
import type * as Coordination from '../../../src/client/coordination/exports.js';
import type * as Jobs from '../../../src/client/jobs/jobs.js';
import type * as Testing from '../../../src/testing/cluster/exports.js';
import type * as JobsTesting from '../../../src/testing/exports.js';
import { BUILD_UNDER_TEST } from '../../harness/daemon.js';
import type { Site } from './site.js';

const load = createRequire(join(BUILD_UNDER_TEST, 'package.json'));

export const jobs: typeof Jobs = load('helios-atlas/jobs');
export const jobsTesting: typeof JobsTesting = load('helios-atlas/jobs/testing');
export const coordination: typeof Coordination = load('helios-atlas/cluster');
export const testing: typeof Testing = load('helios-atlas/testing');

/** A queue that is closed with the site. */
export function openQueue(site: Site, name: string): Jobs.JobQueue {
  const queue = new jobs.JobQueue(new jobs.RedisJobStore(site.redis), name);
  site.defer(() => queue.close());
  return queue;
}

export function payloadOf(number: number): object {
  return { to: `user${number}@example.org`, template: 'welcome', number };
}

/** Adds `site.size` jobs, and returns their ids. */
export function fillQueue(
  site: Site,
  queue: Jobs.JobQueue,
  options: (number: number) => Partial<Jobs.NewJob> = () => ({}),
): Promise<string[]> {
  return queue.enqueueAll(
    Array.from({ length: site.size }, (_, n) => ({ payload: payloadOf(n), ...options(n) })),
  );
}
