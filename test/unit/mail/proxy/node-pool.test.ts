// Health checks, slow start and circuit breaking in the proxy's node pool.

import { beforeEach, expect, it } from 'vitest';
import type { NodeLink } from '../../../../src/mail/proxy/node-link.js';
import { type NodeFacts, NodePool } from '../../../../src/mail/proxy/node-pool.js';
import { type Clock, systemClock } from '../../../../src/platform/time/clock.js';

let now = 0;
const clock: Clock = { ...systemClock, monotonic: () => now };
const NO_EXCLUSIONS = new Set<never>();

beforeEach(() => {
  now = 0;
});

function nodeFacts(id: string, more: Partial<NodeFacts> = {}): NodeFacts {
  const defaults = {
    host: '',
    port: 1,
    region: '',
    weight: 1,
    load: 0,
    start: '1',
    isLeaving: false,
  };
  return { ...defaults, id, ...more };
}

function poolOf(nodes: readonly NodeFacts[], options = {}): NodePool {
  const pool = new NodePool({
    balance: 'round-robin',
    chooser: null,
    region: '',
    fall: 3,
    rise: 2,
    slowStartMs: 10_000,
    clock,
    onChange: () => undefined,
    ...options,
  });
  pool.update(nodes);
  return pool;
}

function pickSequence(pool: NodePool, count: number): string {
  return Array.from({ length: count }, () => pool.choose('', NO_EXCLUSIONS)?.id ?? '-').join('');
}

it('ramps up traffic to a restarted node (slow start)', () => {
  const pool = poolOf([nodeFacts('a'), nodeFacts('b')]);
  now = 60_000;
  pool.update([nodeFacts('a'), nodeFacts('b', { start: '2' })]);
  expect(pickSequence(pool, 11).replaceAll('a', '')).toHaveLength(1);
  now += 10_000;
  expect(pickSequence(pool, 10).replaceAll('a', '')).toHaveLength(5);
});

it('a node is down after 3 failures in succession, and up after 2 successes', () => {
  const pool = poolOf([nodeFacts('a')]);
  const [a] = pool.nodes;
  const report = (...results: readonly boolean[]): boolean => {
    for (const succeeded of results) pool.report(a!, succeeded);
    return a!.isUp;
  };
  expect(report(false, false, true, false, false)).toBe(true);
  expect(report(false)).toBe(false);
  expect(pickSequence(pool, 1)).toBe('-');
  expect(report(true, false, true)).toBe(false);
  expect(report(true)).toBe(true);
});

it('keeps sessions on a slow node but fails those on an unresponsive node', () => {
  const pool = poolOf([nodeFacts('slow'), nodeFacts('silent')]);
  const [slow, silent] = pool.nodes;
  const lost: string[] = [];
  for (const node of [slow!, silent!]) {
    const link = { fail: () => lost.push(node.id) } as unknown as NodeLink;
    node.links.add(link);
    node.hasSentData = true;
    for (let failure = 0; failure < 3; failure += 1) {
      pool.checked(node, false);
      node.hasSentData = node === slow;
    }
  }
  expect([slow!.isUp, silent!.isUp, lost]).toEqual([false, false, ['silent']]);
});

it('limits concurrent connection attempts to 50 per node', async () => {
  const pool = poolOf([nodeFacts('a')]);
  const [a] = pool.nodes;
  let finish = (): void => {};
  const opening = new Promise<void>((resolve) => {
    finish = resolve;
  });
  const all = Array.from({ length: 50 }, () => pool.begin(a!, () => opening));
  expect(pickSequence(pool, 1)).toBe('-');
  finish();
  await Promise.all(all);
  expect(pickSequence(pool, 1)).toBe('a');
});

it('opens the circuit for a node that drops sessions, then allows one trial session', () => {
  const pool = poolOf([nodeFacts('a'), nodeFacts('b')]);
  const [a, b] = pool.nodes;
  for (let lost = 0; lost < 3; lost += 1) {
    expect(pickSequence(pool, 2)).toBe('ab');
    pool.lose(a!);
  }
  expect(pickSequence(pool, 2)).toBe('bb');
  now += 30_000;
  expect(pickSequence(pool, 2)).toContain('a');
  pool.lose(a!);
  expect(pickSequence(pool, 2)).toBe('bb');
  now += 30_000;
  pool.keep(a!);
  pool.lose(a!);
  expect(pickSequence(pool, 2)).toContain('a');
  for (const node of [a!, a!, b!, b!, b!]) pool.lose(node);
  expect(pickSequence(pool, 4).replaceAll('a', '')).toBe('bb');
});

it('prefers nodes in its own region, and falls back to other regions', () => {
  const near = nodeFacts('a', { region: 'eu' });
  const pool = poolOf([near, nodeFacts('b', { region: 'us' })], { region: 'eu' });
  expect(pickSequence(pool, 3)).toBe('aaa');
  pool.update([{ ...near, isLeaving: true }, nodeFacts('b', { region: 'us' })]);
  expect(pickSequence(pool, 3)).toBe('bbb');
  expect(pool.nodes.map((node) => pool.isFar(node))).toEqual([false, true]);
});

it('uses a custom chooser, and falls back to the default if it names no node', () => {
  const chooser = (nodes: readonly { id: string }[], client: string): unknown =>
    client === '' ? nodes.at(-1)?.id : 'none';
  const pool = poolOf([nodeFacts('a'), nodeFacts('b'), nodeFacts('c')], { chooser });
  expect(pickSequence(pool, 3)).toBe('ccc');
  expect(pool.choose('192.0.2.1', NO_EXCLUSIONS)?.id).toBe('a');
  expect(pool.choose('', NO_EXCLUSIONS, 'b')?.id).toBe('b');
});
