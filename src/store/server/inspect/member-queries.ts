// Asks every member of this shard about its activity, over the Raft links. Each member filters its
// own answer with the user's ACL.

import type { PartialReport } from '../../../base/reports/inspection.js';
import { pause } from '../../../platform/time/deadline.js';
import type { Server } from '../server.js';
import { nodeClients, nodeLabel, nodeSlowlog } from './node-activity.js';
import { type NodeProfile, PROFILE_MS_MAX, Profiler } from './profiler.js';
import { Viewer } from './viewer.js';

/** Starts both the request and the report. */
export const ACTIVITY_REPORT = 'activity ';
const REPORT_TIMEOUT_MS = 2000;

const HANDLERS = {
  slowlog: nodeSlowlog,
  clients: nodeClients,
  start: (viewer: Viewer, [id = '', ms]: readonly string[]) =>
    Profiler.of(viewer.server).start(id, viewer, Math.min(Number(ms) || 0, PROFILE_MS_MAX)),
  collect: (viewer: Viewer, [id = '']: readonly string[]) => Profiler.of(viewer.server).collect(id),
};

type Topic = keyof typeof HANDLERS;
type AnswerTo<T extends Topic> = NonNullable<ReturnType<(typeof HANDLERS)[T]>>;

export interface GatheredAnswers<T> extends PartialReport {
  readonly answers: readonly T[];
}

let profileCount = 0;

/** Answers a member's request. The answer is null if this node cannot give one. */
export function activityReport(server: Server, request: string): string {
  const [, topic = '', number, ...args] = request.split(' ');
  const user = server.group.machine.users.withNumber(Number(number));
  const isKnown = user !== undefined && Object.hasOwn(HANDLERS, topic);
  const answer = isKnown ? HANDLERS[topic as Topic](new Viewer(server, user), args) : null;
  return ACTIVITY_REPORT + JSON.stringify(answer);
}

export async function askMembers<T extends Topic>(
  { server, user }: Viewer,
  topic: T,
  ...args: readonly string[]
): Promise<GatheredAnswers<AnswerTo<T>>> {
  const { group } = server;
  const request = ACTIVITY_REPORT + [topic, user.number, ...args].join(' ');
  const reports = await group.reports.ask(request, REPORT_TIMEOUT_MS);
  const members = group.membership().members.map(({ id }) => id);
  const answers: AnswerTo<T>[] = [];
  const missing: string[] = [];
  for (const id of new Set([...reports.keys(), ...members])) {
    const report = reports.get(id) ?? '';
    const node = nodeLabel(server, id);
    if (!report.startsWith(ACTIVITY_REPORT)) {
      missing.push(`${node} did not answer`);
      continue;
    }
    const answer = JSON.parse(report.slice(ACTIVITY_REPORT.length));
    if (answer === null) missing.push(`${node} is busy with other samples, or is catching up`);
    else answers.push(answer);
  }
  return { answers, missing };
}

export async function profileMembers(
  viewer: Viewer,
  { ms }: { readonly ms: number },
): Promise<GatheredAnswers<NodeProfile>> {
  const { clock, instruments } = viewer.server;
  const id = `${instruments.identity.runId}-${++profileCount}`;
  await askMembers(viewer, 'start', id, String(ms));
  await pause(clock, ms);
  return askMembers(viewer, 'collect', id);
}
