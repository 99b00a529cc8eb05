// Compares a follower's committed entries with the leader's past, before the leader's first append.
// Appends reveal a leader that lacks such entries only while both logs still contain the point
// where they diverge (raft/divergence.ts). Later, a snapshot would replace the only intact copy.

import { type TermHistory, withTerm } from '../base/term-history.js';
import { encodeTermHistory } from '../peer/history-codec.js';
import type { GroupContext } from './group-context.js';

type HistoryContext = Pick<GroupContext, 'core' | 'machine' | 'links'>;

/** Call after an election and for each new link. Only a leader sends its history. */
export function announceHistory(context: HistoryContext, members: readonly string[]): void {
  const { core, links } = context;
  if (core.role !== 'leader') return;
  const frame = encodeTermHistory(historyOf(context));
  for (const id of members) if (links.isUp(id)) links.sendFrame(id, frame);
}

export function checkHistory(context: HistoryContext, leader: string, history: TermHistory): void {
  context.core.compareHistory(leader, history, historyOf(context));
}

/** Includes the entries that are not applied yet. Empty while the state is being replaced. */
function historyOf({ core, machine }: HistoryContext): TermHistory {
  let { termHistory, appliedTerm: term } = machine;
  if (machine.appliedIndex !== core.status().appliedIndex) return [];
  for (const { body } of core.tailFrom(machine.appliedIndex + 1)) {
    if (body.record.term !== term) termHistory = withTerm(termHistory, body.record);
    term = body.record.term;
  }
  return termHistory;
}
