// Describes what each host has, and what it will have after a run.

import { isoTime } from '../../platform/time/iso-time.js';
import type { TimedIndex } from '../../store/backup/moment.js';
import type { SurveyedNode } from '../hosts/survey.js';
import { versionOf } from '../release/release.js';

const SHORT_ID_LENGTH = 8;

export function clusterText(id: string): string {
  return id === '' ? 'an unknown cluster' : `cluster ${id.slice(0, SHORT_ID_LENGTH)}`;
}

export function writeText({ index, time }: TimedIndex): string {
  return time > 0 ? `at ${isoTime(time)} (entry ${index})` : 'at an unknown time';
}

/** `after` says what the run leaves on a node's host. */
export function planLines(
  nodes: readonly SurveyedNode[],
  after: (node: SurveyedNode) => string,
): string[] {
  return nodes.flatMap((node) => [
    `${node.id} (${node.host})`,
    `  now:   ${presentText(node)}`,
    `  after: ${after(node)}`,
  ]);
}

function presentText({ role, found, store }: SurveyedNode): string {
  if (found === null) return `unreachable over ssh${store?.isServing ? ', serving' : ''}`;
  const { release, service, data } = found;
  // Only the release has the commit, which the line about the result shows too.
  const version = release === '' ? found.version : versionOf(release);
  const answer = store === null ? 'not answering' : `${store.isServing ? '' : 'not '}serving`;
  const running = role === 'mail' ? 'running' : answer;
  const state = { running, starting: 'loading', stopped: 'stopped' }[service];
  const program =
    version === '' ? ['not installed'] : [`Helios ${version}`, found.role ?? role, state];
  if (role === 'mail') return program.join(', ');
  const contents = [
    data === null ? 'no data' : clusterText(data.cluster),
    ...(data?.lastWrite ? [`last write ${writeText(data.lastWrite)}`] : []),
    ...(data?.damage ? ['partly unreadable'] : []),
  ];
  return `${program.join(', ')}; ${contents.join(', ')}`;
}
