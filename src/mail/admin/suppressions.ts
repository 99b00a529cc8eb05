// The checks before an operator adds suppressions.

import { checksSuppressions } from '../lists/followers.js';
import { type ListAccess, markList, runningNodes, warnOfNodes } from './list-access.js';
import { RefusedChangeError } from './refusal.js';

/** Refuses entries that no running node would check, and warns of the nodes that would not. */
export async function prepareSuppressing(access: ListAccess): Promise<void> {
  const running = runningNodes(access);
  const ignoring = running.filter((node) => !checksSuppressions(node));
  if (running.length > 0 && ignoring.length === running.length) {
    const why = 'no running mail node has suppressions.enabled: true';
    const what = 'these addresses would still get mail; nothing was added';
    throw new RefusedChangeError('conflict', `${why}, so ${what}`);
  }
  warnOfNodes(access, 'lack suppressions.enabled', ignoring);
  await markList(access, 'suppressions');
}
