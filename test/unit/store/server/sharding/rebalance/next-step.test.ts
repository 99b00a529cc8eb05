// The rebalancer's decisions when shards are full, unavailable or busy.

import { expect, it } from 'vitest';
import { SHARD_CONDITION_LEVEL } from '../../../../../../src/base/feature-levels.js';
import { formatSlots, parseSlots } from '../../../../../../src/base/protocol/key-slot.js';
import {
  DEFAULT_POLICY,
  type RebalancePolicy,
} from '../../../../../../src/store/machine/sharding/rebalance-state.js';
import { SLOTS_COMMAND } from '../../../../../../src/store/machine/sharding/slots.js';
import { nextStep } from '../../../../../../src/store/server/sharding/rebalance/next-step.js';
import type { BalanceReport } from '../../../../../../src/store/server/sharding/rebalance/shard-report.js';
import { statusOf } from '../../../../../../src/store/server/sharding/rebalance/status.js';
import type { SurveyedShard } from '../../../../../../src/store/server/sharding/rebalance/survey.js';
import { twoShards } from '../two-shards.js';

const ALL = '0-16383';
const IDLE: BalanceReport = {
  policy: DEFAULT_POLICY,
  slots: '',
  lastAttempt: 0,
  outgoing: [],
  incoming: '',
  isDeleting: false,
  hasSharedState: true,
  room: 1000,
  fullTargets: [],
  nodes: [],
  usage: { keys: 0, memory: 0, memory_limit: 0, ops_per_second: 0 },
};

function shard(
  id: string,
  slots: string,
  facts: Partial<BalanceReport> | null = {},
): SurveyedShard {
  const report = facts && { ...IDLE, ...facts };
  return { id, slots: parseSlots(slots) ?? [], nodes: [], report, problem: report ? '' : 'down' };
}

function decide(shards: readonly SurveyedShard[], policy: Partial<RebalancePolicy> = {}): string {
  const step = nextStep({ shards, policy: { ...DEFAULT_POLICY, running: true, ...policy } });
  if (step.kind !== 'migrate') return step.kind === 'blocked' ? step.problem : step.kind;
  const { from, to, slots } = step.migration;
  return `${from} to ${to}: ${formatSlots(slots)}`;
}

it.each([
  ['is unavailable', null],
  ['does not have enough memory', { room: 0 }],
  ['has not received the users', { hasSharedState: false }],
  ['has read replicas that are unreachable', { laggingReplicas: ['dr'] }],
])(
  'the rebalancer skips a target shard that %s, and reports the problem if no other target exists',
  (problem, facts) => {
    const target = shard('b', '', facts);
    expect(decide([shard('a', ALL), target, shard('c', '')])).toBe('a to c: 8875-10922');
    expect(decide([shard('a', ALL), target])).toContain(`shard b ${problem}`);
  },
);

it('drains to another shard if the planned target is full', () => {
  const source = shard('a', '0-99', {
    fullTargets: [{ shard: 'b', count: 1, needed: 1001, at: 0 }],
  });
  const large = shard('c', '100-16383', {
    fullTargets: [{ shard: 'b', count: 1, needed: 0, at: 0 }],
  });
  const policy = { draining: ['a'] };
  expect(decide([source, shard('b', ''), large], policy)).toBe('a to c: 0-99');
  expect(decide([source, shard('b', '', { room: 1001 }), large], policy)).toBe('a to b: 0-99');
});

it('finishes without a dead shard that is empty and marked for removal', () => {
  expect(decide([shard('a', ALL), shard('b', '', null)], { draining: ['b'] })).toBe('done');
});

it('does not finish a drain whose last target was removed', () => {
  expect(decide([shard('a', ALL), shard('b', '')], { draining: ['a', 'b'] })).toContain('undrain');
});

it('does not report a dead shard as drained if it was just given slots', () => {
  const given = { from: 'a', to: 'b', count: 1, slots: '0', state: 'given', problem: '' } as const;
  const shards = [shard('a', '1-16383', { outgoing: [given] }), shard('b', '', null)];
  const status = statusOf({ shards, policy: { ...DEFAULT_POLICY, draining: ['b'] } });
  expect(status.shards[1]!.state).toBe('draining');
});

it('waits for other migrations and their cleanup', () => {
  expect(decide([shard('a', ALL), shard('b', '', { incoming: 'a' })])).toBe('wait');
  expect(decide([shard('a', ALL, { isDeleting: true }), shard('b', '')])).toBe('wait');
});

it('moves nothing while slots have no owner or two', () => {
  expect(decide([shard('a', '1-16383'), shard('b', '')])).toContain('exactly one owner');
  expect(decide([shard('a', '1-16383'), shard('b', '1')])).toContain('exactly one owner');
});

it('moves a requested queue before it continues a rebalance', () => {
  const policy = { pinned: [7], placements: [{ slot: 7, shard: 'b' }] };
  expect(decide([shard('a', ALL), shard('b', '')], policy)).toBe('a to b: 7');
});

it('halves a batch that does not fit, down to one slot', () => {
  const after = (count: number): string => {
    const fullTargets = [{ shard: 'b', count, needed: 1001, at: 0 }];
    return decide([shard('a', ALL, { fullTargets }), shard('b', '')]);
  };
  expect(after(2048)).toBe('a to b: 15360-16383');
  expect(after(3)).toBe('a to b: 16383');
  expect(after(1)).toContain('does not have enough memory');
});

it('the rebalancer still moves other queues and slots when one queue does not fit on its target', () => {
  const [source] = twoShards(SHARD_CONDITION_LEVEL);
  const { rebalance } = source.machine.slots;
  const apply = (...steps: string[]): void => {
    for (const step of steps) source.writeOwn(0, SLOTS_COMMAND, ...step.split(' '));
  };
  const next = (running: boolean): string =>
    decide([shard('A', ALL, { fullTargets: rebalance.fullTargets }), shard('B', '')], {
      ...rebalance.policy,
      running,
    });
  apply('rebalance pin 7 B', 'rebalance pin 8 B');
  apply('move B 7', 'rebalance full B 1001 0', 'cancel 1');
  expect(next(false)).toBe('A to B: 8');
  apply('move B 8', 'rebalance full B 1001 0', 'cancel 2');
  expect(next(false)).toContain('does not have enough memory');
  expect(next(true)).toBe('A to B: 14336-16383');
});

it('reports a source that cannot migrate because of an import', () => {
  expect(decide([shard('a', ALL, { isImporting: true }), shard('b', '')])).toContain('import');
});
