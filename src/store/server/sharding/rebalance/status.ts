// Turns a survey into the status that operators see.

import { formatSlots } from '../../../../base/protocol/key-slot.js';
import type { RebalanceStatus, ShardSummary } from '../../../../base/reports/rebalance-status.js';
import { drainEdit } from '../../../machine/sharding/rebalance-changes.js';
import { hasWork } from '../../../machine/sharding/rebalance-state.js';
import { ErrorReply } from '../../../resp/reply.js';
import { RefusedError } from '../link.js';
import { fullPlan, nextStep, pendingPlan, unavailableReason } from './next-step.js';
import type { Survey, SurveyedShard } from './survey.js';

/** Plans as if the shard `drained` were marked for removal too. Throws RefusedError. */
export function statusOf(survey: Survey, drained?: string): RebalanceStatus {
  const { policy, shards } = survey;
  const ids = shards.map(({ id }) => id);
  const edit = drained === undefined ? {} : drainEdit(policy, ids, drained);
  if (edit instanceof ErrorReply) throw new RefusedError(edit.text);
  const plan = fullPlan({ shards, policy: { ...policy, ...edit } });
  return {
    ...stateOf(survey, ids),
    auto: policy.auto,
    remaining_slots: pendingPlan(survey).reduce((sum, { slots }) => sum + slots.length, 0),
    plan: plan.map(({ from, to, slots }) => {
      return { from, to, count: slots.length, slots: formatSlots(slots) };
    }),
    migrations: shards.flatMap(({ report }) => report?.outgoing ?? []),
    pinned_slots: policy.pinned,
    shards: shards.map((shard) => summaryOf(shard, survey)),
  };
}

function stateOf(
  survey: Survey,
  ids: readonly string[],
): Pick<RebalanceStatus, 'state' | 'problem'> {
  if (survey.policy.paused) return { state: 'paused', problem: '' };
  if (!hasWork(survey.policy, ids)) return { state: 'idle', problem: '' };
  const coordinator = survey.shards.find(({ slots }) => slots[0] === 0);
  if (coordinator?.report === null)
    return { state: 'blocked', problem: unavailableReason(coordinator) };
  const step = nextStep(survey);
  if (step.kind === 'blocked') return { state: 'blocked', problem: step.problem };
  return { state: 'running', problem: '' };
}

function summaryOf(shard: SurveyedShard, { policy, shards }: Survey): ShardSummary {
  const { id, slots, nodes, report, problem } = shard;
  const isBusy =
    report !== null && (report.isDeleting || report.incoming !== '' || report.outgoing.length > 0);
  // An unavailable target may hold the only copy of slots that this node does not know it has.
  const isTarget = shards.some((source) => source.report?.outgoing.some(({ to }) => to === id));
  const markedState = slots.length > 0 || isBusy || isTarget ? 'draining' : 'drained';
  return {
    id,
    count: slots.length,
    slots: formatSlots(slots),
    state: policy.draining.includes(id) ? markedState : 'active',
    nodes,
    usage: report?.usage ?? null,
    problem,
  };
}
