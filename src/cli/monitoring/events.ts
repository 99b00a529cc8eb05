// `events`: prints cluster changes, detected by polling the members every second.

import type { MemberView, StoreView } from '../../diagnostics/cluster-view.js';
import { findingsIn } from '../../diagnostics/diagnose.js';
import { isUp } from '../../diagnostics/failures.js';
import { stateOf } from '../../diagnostics/member-views.js';
import { systemClock } from '../../platform/time/clock.js';
import { pause } from '../../platform/time/deadline.js';
import type { CliCall, Subcommand } from '../frame/subcommand.js';
import { wholeNumber } from '../frame/values.js';
import { ClusterWatch } from './cluster-watch.js';

export const EVENTS_SUBCOMMAND: Subcommand = {
  name: 'events',
  help: 'print cluster events until Ctrl-C',
  options: [{ flags: '-n, --count <n>', help: 'exit after this many events', read: wholeNumber }],
  run: printEvents,
};

interface ClusterEvent {
  readonly event: string;
  /** Empty for a cluster-wide event. */
  readonly member: string;
  readonly text: string;
}

const POLL_MS = 1_000;

async function printEvents({ session, given }: CliCall): Promise<undefined> {
  const count = Number(given.count ?? Number.POSITIVE_INFINITY);
  const watch = new ClusterWatch(session);
  let shown = 0;
  try {
    let before = await watch.look();
    session.progress(`Watching ${before.members.map(({ id }) => id).join(', ')}`);
    while (shown < count) {
      await pause(systemClock, POLL_MS);
      const now = await watch.look();
      for (const event of eventsBetween(before, now).slice(0, count - shown)) {
        const time = new Date(now.at).toISOString();
        const line = `${time} ${event.member || 'cluster'}: ${event.text}`;
        session.terminal.out(session.isJson ? JSON.stringify({ time, ...event }) : line);
        shown += 1;
      }
      before = now;
    }
  } finally {
    watch.close();
  }
}

function eventsBetween(before: StoreView, now: StoreView): ClusterEvent[] {
  const old = new Map(before.members.map((member) => [member.id, member]));
  const gone = before.members.filter(({ id }) => now.members.every((member) => member.id !== id));
  return [
    ...leaderChanges(before, now),
    ...gone.map(({ id }) => ({ event: 'removed', member: id, text: 'was removed' })),
    ...now.members.flatMap((member) => memberChanges(old.get(member.id), member)),
    ...findingChanges(before, now),
  ];
}

function leaderChanges(before: StoreView, { leader, term }: StoreView): ClusterEvent[] {
  if (leader === '') {
    const event = { event: 'leader-lost', member: '', text: 'there is no leader' };
    return before.leader === '' ? [] : [event];
  }
  if (leader === before.leader && term === before.term) return [];
  return [{ event: 'leader', member: leader, text: `leads in term ${term}` }];
}

function memberChanges(old: MemberView | undefined, now: MemberView): ClusterEvent[] {
  const member = now.id;
  if (old === undefined) return [{ event: 'added', member, text: `was added as ${now.role}` }];
  const found: ClusterEvent[] = [];
  if (isUp(old) !== isUp(now)) {
    found.push(
      isUp(now)
        ? { event: 'up', member, text: 'answers again' }
        : {
            event: 'down',
            member,
            text: now.isStopped ? 'was stopped' : `is down: ${now.problem}`,
          },
    );
  }
  const isVoter = ({ role }: MemberView): boolean => role !== 'learner';
  if (isVoter(old) !== isVoter(now)) {
    found.push({
      event: 'role',
      member,
      text: isVoter(now) ? 'is now a voter' : 'is no longer a voter',
    });
  }
  const [saved, savedBefore] = [now, old].map(({ info }) => info?.get('rdb_last_save_time'));
  if (saved !== undefined && savedBefore !== undefined && saved !== savedBefore) {
    found.push({ event: 'snapshot', member, text: 'has a new snapshot' });
  }
  const state = stateOf(now);
  if (state !== stateOf(old) && ['catching up', 'quarantined'].includes(state)) {
    found.push({ event: 'state', member, text: `is ${state}` });
  }
  return found;
}

/** Reports `doctor` findings that are new since the previous poll. */
function findingChanges(before: StoreView, now: StoreView): ClusterEvent[] {
  const kind = ({ member, advice }: { member: string; advice: string }): string => member + advice;
  const known = new Set(findingsIn(before).map(kind));
  return findingsIn(now)
    .filter((finding) => !known.has(kind(finding)))
    .filter(({ member }) => now.members.every(({ id, info }) => id !== member || info !== null))
    .map(({ member, what, level }) => ({ event: level, member, text: what }));
}
