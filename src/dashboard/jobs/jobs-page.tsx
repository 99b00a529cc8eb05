// The Jobs view: all queues, or the jobs of one queue.

import { useUrl } from '../shell/navigation.js';
import { QueueJobs } from './queue-jobs.js';
import { Queues } from './queues.js';

export function JobsPage() {
  const { queue } = useUrl().params;
  return queue ? <QueueJobs key={queue} name={queue} /> : <Queues />;
}
