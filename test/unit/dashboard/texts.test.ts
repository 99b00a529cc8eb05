// What the dashboard says about numbers, events and the state of the cluster.

import { describe, expect, it } from 'vitest';
import { isHigh, isRare, nodeFacts } from '../../../src/dashboard/cluster/node-facts.js';
import { bytes, count, duration, latency, list, rate } from '../../../src/dashboard/format.js';
import { extractPayload } from '../../../src/dashboard/payload.js';
import { describeEvent } from '../../../src/dashboard/shell/event-text.js';
import { shardsText, summaryOf } from '../../../src/dashboard/shell/summary.js';
import type { Member, Overview } from '../../../src/gateway/api-types.js';

it.each([
  [bytes(0), '0 B'],
  [bytes(1536), '1.5 KB'],
  [bytes(72 * 2 ** 30), '72 GB'],
  [count(184_223), '184,223'],
  [count(2_300_000), '2.3 M'],
  [rate(0), '0'],
  [rate(0.42), '0.4'],
  [rate(1234.5), '1,235'],
  [latency(80.2), '80 µs'],
  [latency(2800), '2.8 ms'],
  [latency(1_500_000), '1.5 s'],
  [duration(0), '0 s'],
  [duration(59.9), '59 s'],
  [duration(119), '1 min 59 s'],
  [duration(7111), '1 h 58 min'],
  [duration(7230), '2 h'],
  [duration(171_921), '1 d 23 h'],
  [list(['a', 'b', 'c']), 'a, b and c'],
])('formats a value as %s', (text, expected) => {
  expect(text).toBe(expected);
});

describe('outlier detection', () => {
  it('flags a text that only a minority of nodes report', () => {
    expect(['1', '2', '1'].map((text, _, all) => isRare(text, all))).toEqual([false, true, false]);
    expect(isRare('1', ['1', '2'])).toBe(false);
  });

  it('flags a value far above the median', () => {
    const limits = { factor: 4, floor: 20 };
    expect([5, 6, 90].map((value, _, all) => isHigh(value, all, limits))).toEqual([
      false,
      false,
      true,
    ]);
    expect(isHigh(19, [1, 1, 19], limits)).toBe(false);
  });
});

function member(id: string, more: Partial<Member> = {}): Member {
  return {
    id,
    addr: '',
    key: '',
    last_seen_unix: 0,
    url: '',
    redis_addr: '',
    raft_addr: '',
    status: 'alive',
    conditions: [],
    degraded: false,
    is_leader: id === 'a',
    stopped: false,
    wanted_role: 'voter',
    zone: '',
    priority: 1,
    lag_seconds: 0,
    role: 'voter',
    version: '1',
    lag: 0,
    report: null,
    ...more,
  };
}

function overview(members: readonly Member[], health: Overview['cluster']['health']): Overview {
  const cluster = {
    health,
    leader: 'a',
    term: 1,
    voters: 3,
    quorum: 2,
    id: 'c',
    commit_index: 0,
    change: 'none',
    transferring_to: '',
  } as const;
  return { time: 0, answered_by: 'a', cluster, members, groups: [] };
}

it('shardsText lists the other shards, and is empty for an unsharded cluster', () => {
  expect(shardsText({})).toBe('');
  const group = (id: string, port: number) => {
    return { id: `${id}0000000-1`, slots: 8192, nodes: [], addresses: [`10.0.0.1:${port}`] };
  };
  expect(shardsText({ groups: [group('a', 1), group('b', 2)] })).toBe(
    'These are the nodes of shard a0000000 with 8,192 slots. Other shards: ' +
      'b0000000 with 8,192 slots at 10.0.0.1:2.',
  );
});

it('the summary names the leader and unreachable nodes', () => {
  const all = [member('a'), member('b'), member('c')];
  const dead = (id: string): Member => member(id, { status: 'dead' });
  expect(summaryOf(overview(all, 'healthy')).text).toBe('a leads. All 3 nodes answer.');
  const one = overview([member('a'), member('b'), dead('c')], 'degraded');
  const refusing = member('b', { report: { problem: 'LOADING' } as Member['report'] });
  expect(summaryOf(overview([member('a'), refusing], 'healthy'))).toEqual({
    tone: 'odd',
    text: 'a leads. b cannot accept writes.',
  });
  expect(summaryOf(one)).toEqual({ tone: 'odd', text: 'a leads. c does not answer.' });
  const two = overview([member('a'), dead('b'), dead('c')], 'no_quorum');
  expect(summaryOf(two).text).toBe('No leader: b and c do not answer. Writes wait.');
  const stranded = member('a', { report: { problem: 'no leader', disk: {} } as Member['report'] });
  expect(summaryOf(overview([stranded, dead('b'), dead('c')], 'no_quorum'))).toEqual(
    summaryOf(two),
  );
  expect(summaryOf(overview(all, 'no_quorum')).text).toContain('an election is under way');
  const stopped = member('c', { status: 'dead', stopped: true });
  expect(summaryOf(overview([member('a'), member('b'), stopped], 'degraded')).text).toBe(
    'a leads. c was stopped.',
  );
});

it('the summary of a node that is being removed reports no outage', () => {
  const view = { ...overview([member('b'), member('c')], 'no_quorum'), answered_by: 'a' };
  expect(summaryOf(view)).toEqual({
    tone: 'odd',
    text: 'a is not a member, and knows no leader.',
  });
});

it('shows an unreachable node as down, with dashes for its metrics', () => {
  const down = member('b', { status: 'dead', lag: null });
  const cells = nodeFacts.map(({ name, cell }) => [name, cell(down, [down], 0).text]);
  expect(Object.fromEntries(cells)).toMatchObject({ State: 'Down', Lag: '–', Memory: '–' });
});

it('pretty-prints a payload only if that is lossless', () => {
  const job = (payload: string): string =>
    `{"id":"a","headers":{"payload":"x"},"enqueued_at":1,"payload":${payload}}\n`;
  expect(extractPayload(job('{"a":"<b>,\\"payload\\":"}'))).toBe(
    '{\n  "a": "<b>,\\"payload\\":"\n}',
  );
  expect(extractPayload(job('[12345678901234567890]'))).toBe('[12345678901234567890]');
});

it('describes known events in sentences and skips unknown ones', () => {
  const eventText = (type: string, data: Record<string, unknown>) => describeEvent({ type, data });
  expect(eventText('leader', { leader: 'a', term: 7 })).toBe('a leads (term 7).');
  expect(eventText('leader', { leader: '', term: 7 })).toBe('There is no leader. Writes wait.');
  expect(eventText('member', { id: 'b', status: 'dead', role: 'voter' })).toBe('b is down.');
  expect(eventText('snapshot', { node: 'a', running: false, ok: false })).toContain('could not');
  expect(eventText('of a later version', {})).toBeNull();
});

it('compares the data, not the process, with the memory limit', () => {
  const node = member('a', {
    report: { memory: { used: 70, data: 5, limit: 64 } } as Member['report'],
  });
  const rows = nodeFacts.filter(({ name }) => name === 'Data' || name === 'Memory');
  expect(rows.map(({ cell }) => cell(node, [node], 0).text)).toEqual(['5 B of 64 B', '70 B']);
});
