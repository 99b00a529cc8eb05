// Cluster coordination on every supported store, with a clock that the test controls.

import { once } from 'node:events';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import {
  Cluster,
  forgetNode,
  lookAtCluster,
  wantState,
} from '../../../../src/client/coordination/cluster.js';
import { SharedState } from '../../../../src/client/coordination/shared-state.js';
import type { ClusterEvent } from '../../../../src/client/coordination/view.js';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { SERVERS, type TestServer, type TestStore } from '../jobs/test-store.js';

const PREFIX = 'test:';
/** The test triggers heartbeats manually. */
const clock = { ...systemClock, every: () => ({ cancel: () => undefined }) };

/** Events are recorded in the form `nodeJoined b`. */
function formatEvent(event: ClusterEvent): string {
  if ('node' in event) return `${event.event} ${event.node.id}`;
  if ('leader' in event) return `${event.event} ${event.leader?.id} ${event.leader?.term}`;
  if ('to' in event) return `${event.event} ${event.to}`;
  return `${event.event} ${JSON.stringify(event.configuration)}`;
}

describe.each(SERVERS)('a cluster on %s', (_, startServer) => {
  let server: TestServer;
  let store: TestStore;
  let now = 1_700_000_000_000;
  const members: Cluster[] = [];
  const errors: unknown[] = [];

  beforeAll(async () => {
    server = await startServer();
    store = server.store;
  });
  afterAll(() => server.close());
  beforeEach(async () => {
    await store.redis.flushall();
    await store.setTime(now);
    store.losesReply = () => false;
    errors.length = 0;
  });
  afterEach(async () => {
    for (const member of members.splice(0)) await member.leave();
  });

  const join = async (id: string, options = {}): Promise<[Cluster, string[]]> => {
    const events: string[] = [];
    const onEvent = (event: ClusterEvent): void => void events.push(formatEvent(event));
    const onError = (error: unknown): void => void errors.push(error);
    const defaults = { prefix: PREFIX, onEvent, onError, clock };
    const member = new Cluster(store, id, { ...defaults, ...options });
    members.push(member);
    await member.join();
    return [member, events];
  };
  const advanceTime = (ms: number): Promise<void> => {
    now += ms;
    return store.setTime(now);
  };

  it('notifies members of joins, leader changes, failures and departures', async () => {
    const [a, events] = await join('a');
    const seen = (): string[] => events.splice(0);
    expect(seen()).toEqual(['nodeJoined a', 'leaderChanged a 1', 'stateChanged healthy']);
    const [b, others] = await join('b', { facts: () => ({ region: 'eu' }) });
    expect([a.term, b.isLeader]).toEqual([1, false]);
    await a.announce('active');
    expect(seen()).toEqual(['nodeJoined b']);
    expect(a.view.nodes[1]).toMatchObject({ state: 'active', facts: { region: 'eu' } });
    others.length = 0;
    await advanceTime(5_000);
    await b.announce('active');
    expect(others).toEqual(['nodeFailed a', 'leaderChanged b 2', 'stateChanged failed']);
    expect(b.term).toBe(2);
    await a.announce('active');
    expect(a.term).toBeNull();
    expect((await lookAtCluster(store, PREFIX)).state).toBe('healthy');
    await b.leave();
    await a.announce('active');
    expect(seen()).toEqual(['leaderChanged b 2', 'nodeLeft b', 'leaderChanged a 3']);
  });

  it('has no leader before enough nodes are active', async () => {
    const three = { minNodes: 3 };
    const [a] = await join('a', three);
    await join('b', three);
    expect((await lookAtCluster(store, PREFIX)).state).toBe('forming');
    const [c] = await join('c', three);
    expect(c.isLeader).toBe(true);
    await c.announce('maintenance');
    expect([c.term, c.view.state]).toEqual([null, 'degraded']);
    await a.announce('draining');
    expect([a.view.leader, a.view.state]).toEqual([null, 'rebalancing']);
  });

  it('assigns a new term to a returning leader and to a restarted node', async () => {
    const [a] = await join('a');
    await advanceTime(5_000);
    await a.announce('active');
    expect(a.term).toBe(2);
    const [again, events] = await join('a');
    expect(again.term).toBe(3);
    expect(events[0]).toBe('nodeJoined a');
    await a.announce('active');
    expect(String(errors)).toContain('another process is using the node id a');
    expect((await lookAtCluster(store, PREFIX)).leader?.term).toBe(3);
  });

  it('never reuses a term after the store loses its data', async () => {
    const [a] = await join('a');
    await store.redis.flushall();
    await store.setTime(now);
    await a.announce('active');
    expect(a.term).toBe(2);
    await store.redis.flushall();
    await store.setTime(now);
    const [b] = await join('b');
    await a.announce('active');
    await b.announce('active');
    expect([a.term, b.term]).toEqual([null, 3]);
  });

  it("expires a dead leader's lease on time if the store clock goes back", async () => {
    const [a] = await join('a');
    const [b] = await join('b');
    await advanceTime(-3_600_000);
    await b.announce('active');
    expect(b.view.leader?.id).toBe('a');
    await advanceTime(5_000);
    await b.announce('active');
    expect(b.term).toBe(2);
    await a.announce('active');
    expect(a.term).toBeNull();
  });

  it('is not healthy with too few members for a leader', async () => {
    const two = { minNodes: 2 };
    const [a] = await join('a', two);
    const [b] = await join('b', two);
    expect(b.view.state).toBe('healthy');
    await a.leave();
    await b.announce('active');
    expect([b.view.state, b.view.leader]).toEqual(['degraded', null]);
  });

  it('does not re-register a departed member that changes the configuration', async () => {
    const [a] = await join('a');
    await a.leave();
    await a.configure({ limit: 1 });
    await a.announce('active');
    expect((await lookAtCluster(store, PREFIX)).nodes).toEqual([]);
  });

  it('runs a task while leader, restarts it on failure, and cancels it promptly', async () => {
    const [a] = await join('a');
    const runs: [number, AbortSignal][] = [];
    const end = a.lead(async (term, signal) => {
      runs.push([term, signal]);
      if (runs.length === 1) throw new Error('first run');
    });
    await a.announce('active');
    expect(runs.map(([term]) => term)).toEqual([1, 1]);
    expect(String(errors.splice(0))).toContain('first run');
    await a.announce('maintenance');
    expect(runs[1]![1].aborted).toBe(true);
    await a.announce('active');
    expect(runs[2]![0]).toBe(2);
    end();
    expect(runs[2]![1].aborted).toBe(true);
  });

  it('emits its events by name', async () => {
    const [a] = await join('a');
    const changed = once(a, 'leaderChanged');
    await a.announce('draining');
    expect(await changed).toEqual([{ event: 'leaderChanged', leader: null }]);
  });

  it('distributes a configuration', async () => {
    const [a, events] = await join('a');
    const [b] = await join('b');
    await b.configure({ limit: 5 });
    await a.announce('active');
    await a.announce('active');
    expect(events.filter((text) => text.startsWith('conf'))).toEqual([
      'configurationUpdated {"limit":5}',
    ]);
    const [late] = await join('c');
    expect([a, b, late].map((one) => one.configuration)).toEqual(Array(3).fill({ limit: 5 }));
  });

  it('notifies a node of its requested state', async () => {
    const requestedStates: string[] = [];
    const [a] = await join('a', { onWanted: (state: string) => requestedStates.push(state) });
    await wantState(store, PREFIX, 'a', 'maintenance');
    await a.announce('active');
    await wantState(store, PREFIX, 'a', 'active');
    await a.announce('active');
    expect(requestedStates).toEqual(['active', 'maintenance', 'active']);
  });

  it('lists failed and out-of-service nodes until they are removed', async () => {
    const [a] = await join('a');
    const [b] = await join('b');
    const states = async (): Promise<unknown[]> =>
      (await lookAtCluster(store, PREFIX)).nodes.map(({ id, state, isRunning }) => [
        id,
        state,
        isRunning,
      ]);
    await b.announce('maintenance');
    await b.leave();
    expect(await states()).toEqual([
      ['a', 'active', true],
      ['b', 'maintenance', false],
    ]);
    expect(await forgetNode(store, PREFIX, 'a')).toBe('runs');
    await advanceTime(5_000);
    const [c] = await join('c');
    expect((await states()).slice(0, 2)).toEqual([
      ['a', 'failed', false],
      ['b', 'maintenance', false],
    ]);
    await advanceTime(3_700_000);
    await c.announce('active');
    expect(await states()).toEqual([
      ['b', 'maintenance', false],
      ['c', 'active', true],
    ]);
    expect(await forgetNode(store, PREFIX, 'b')).toBe('removed');
    expect(await forgetNode(store, PREFIX, 'b')).toBe('unknown');
    await a.leave();
  });

  it('a lock has one owner, who alone can extend and release it; tokens grow', async () => {
    const [{ locks }] = await join('a');
    const [{ locks: others }] = await join('b');
    store.losesReply = () => true;
    const all = await Promise.all([locks.acquire('x', 5_000), others.acquire('x', 5_000)]);
    const [first] = all.filter((lock) => lock !== null);
    expect(all.filter((lock) => lock === null)).toHaveLength(1);
    expect(await first!.extend(60_000)).toBe(true);
    await expect(first!.extend(0)).rejects.toThrow('ms is 0; expected a number of at least 1');
    await expect(others.acquire('x', undefined as never)).rejects.toThrow(
      'ms is missing; expected acquire(resource, ms)',
    );
    expect(await others.acquire('x', 1_000)).toBeNull();
    store.losesReply = () => false;
    await first!.release();
    const second = await others.acquire('x', 60_000);
    expect(second!.token).toBeGreaterThan(first!.token);
    expect(await first!.extend(60_000)).toBe(false);
    await first!.release();
    expect(await locks.acquire('x', 1_000)).toBeNull();
    expect(await locks.acquire('y', 1_000)).not.toBeNull();
  });

  it('holds a lock while work runs, and lets others wait for it', async () => {
    const [{ locks }] = await join('a');
    const order: string[] = [];
    const use = (name: string): Promise<string> =>
      locks.hold('x', async () => {
        order.push(`${name} begins`);
        await new Promise(setImmediate);
        order.push(`${name} ends`);
        return name;
      });
    expect(await Promise.all([use('a'), use('b')])).toEqual(['a', 'b']);
    expect(order).toHaveLength(4);
    expect(order[1]).toBe(order[0]!.replace('begins', 'ends'));
    const lock = await locks.acquire('x', 60_000);
    await expect(locks.hold('x', () => 0, { waitMs: 30 })).rejects.toThrow('was not acquired');
    await store.redis.del('test:{cluster}:lock:x', 'test:{cluster}:tokens');
    await advanceTime(1_000);
    expect((await locks.acquire('x', 60_000))!.token).toBeGreaterThan(lock!.token);
  });

  it('only one concurrent compare-and-swap wins, and increments apply once', async () => {
    const [{ shared }] = await join('a');
    const [{ shared: others }] = await join('b');
    store.losesReply = () => true;
    const swaps = [shared, others].map((one, at) => one.compareAndSwap('k', null, String(at)));
    const won = await Promise.all(swaps);
    expect(won.filter(Boolean)).toHaveLength(1);
    expect(await others.compareAndSwap('k', 'other', 'x')).toBe(false);
    expect(await others.compareAndSwap('k', won[0] ? '0' : '1', '5')).toBe(true);
    expect(await shared.increment('k', 2)).toBe(7);
    expect(await shared.get('k')).toBe('7');
    expect(await shared.delete('k')).toBe(true);
    await shared.set('k', 'x', { ttlMs: 60_000 });
    expect(await store.redis.pttl('test:{cluster}:value:k')).toBeGreaterThan(50_000);
  });

  it('rejects invalid values and options', async () => {
    const [{ shared }] = await join('a');
    const set = (value: unknown, options = {}): Promise<void> =>
      shared.set('k', value as string, options);
    await expect(set({ a: 1 })).rejects.toThrow('expected a string, such as JSON.stringify(value)');
    await expect(set('v', { consistency: 'quorom' })).rejects.toThrow(
      'consistency is "quorom"; expected one, two, three, quorum, all',
    );
    await expect(set('v', { ttlMs: 0 })).rejects.toThrow(
      'ttlMs is 0; expected a number of at least 1',
    );
    expect(await shared.get('k')).toBeNull();
    const state = 'maintenence' as 'maintenance';
    const expected = /^state is "maintenence"; expected .*maintenance$/;
    await expect(wantState(store, PREFIX, 'a', state)).rejects.toThrow(expected);
    await expect(new Cluster(store, 'x').join(state)).rejects.toThrow(expected);
    expect(() => new Cluster(store, 'x', { heartbeatMs: 9_000 })).toThrow(
      'failureMs is 5000; expected more than heartbeatMs (9000)',
    );
  });

  it('sends watchers the current value and later changes', async () => {
    const [{ shared }] = await join('a');
    const seen: (string | null)[] = [];
    const other = new SharedState(store, PREFIX, null, systemClock);
    const end = new AbortController();
    const { signal } = end;
    other.watch('k', (value) => void seen.push(value), { everyMs: 10, signal });
    await vi.waitFor(() => expect(seen).toEqual([null]));
    await shared.set('k', 'x');
    await vi.waitFor(() => expect(seen).toEqual([null, 'x']));
    end.abort();
    await shared.set('k', 'y');
    const late: (string | null)[] = [];
    const stop = other.watch('k', (value) => void late.push(value), { everyMs: 10 });
    await vi.waitFor(() => expect(late).toEqual(['y']));
    stop();
    expect(seen).toHaveLength(2);
  });

  it('recovers after another program overwrites its keys', async () => {
    const [a] = await join('a');
    for (const name of ['nodes', 'leader', 'config', 'wanted', 'clock']) {
      await store.redis.del(`test:{cluster}:${name}`);
      await store.redis.lpush(`test:{cluster}:${name}`, 'foreign');
    }
    await a.announce('active');
    expect(a.view.nodes.map(({ id }) => id)).toEqual(['a']);
    await store.redis.hset('test:{cluster}:nodes', 'b', 'nonsense');
    await a.announce('active');
    expect(errors).toEqual([]);
    expect(await store.redis.keys('*foreign*')).toHaveLength(5);
  });
});

it('a member detects a frozen store and stops leading', async () => {
  const server = await SERVERS[0]![1]();
  const { store } = server;
  const errors: unknown[] = [];
  const timing = { heartbeatMs: 20, failureMs: 1_000 };
  const member = new Cluster(store, 'a', { ...timing, onError: (error) => errors.push(error) });
  await member.join();
  expect(member.isLeader).toBe(true);
  const stateChanged = once(member, 'stateChanged');
  store.script = () => new Promise(() => undefined);
  expect(await stateChanged).toEqual([
    { event: 'stateChanged', from: 'healthy', to: 'split-brain' },
  ]);
  expect(member.isLeader).toBe(false);
  await vi.waitFor(() =>
    expect(String(errors)).toContain('no answer from the store within 1000 ms'),
  );
  await expect(member.leave()).rejects.toThrow('no answer from the store');
  await server.close();
});
