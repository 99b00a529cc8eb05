// The states of a shard, on a client that reports nothing but the outcome of each command.

import { beforeEach, expect, it } from 'vitest';
import { type CallPath, callPathOf } from '../../../../src/client/calls/call-path.js';
import { TIMES } from '../../../../src/client/calls/times.js';
import type { JobStore } from '../../../../src/client/jobs/store.js';
import { pause } from '../../../../src/platform/deadline.js';
import { TestClock } from '../../../../src/testing/exports.js';

let clock: TestClock;
let path: CallPath;
let sent: string[];
/** How the shard of each key answers. A key is its own shard. */
let answer: (key: string) => Promise<unknown>;

const fail = (): Promise<never> => Promise.reject(new Error('the connection broke'));
const hang = (): Promise<never> => new Promise(() => {});
const succeed = async (): Promise<string> => 'OK';

const stateOf = (key: string) => path.shards.outageOf(key)?.state ?? 'up';
const outcomeOf = (view: JobStore, key = 'a') => view.command('set', key).catch(({ code }) => code);

beforeEach(() => {
  clock = new TestClock();
  sent = [];
  const command: JobStore['command'] = (name, key) => {
    sent.push(name);
    return answer(String(key));
  };
  const store = { clock, command, isCluster: true, shardOf: (key: string) => key };
  path = callPathOf(store as Partial<JobStore> as JobStore);
});

it.each([
  ['fails', fail],
  ['never settles', hang],
])('a call that %s waits out a failover, while only probes are sent', async (_, fault) => {
  answer = fault;
  const first = outcomeOf(path.waiting);
  await clock.advance(TIMES.overdue);
  expect(stateOf('a')).toBe('failing over');
  const second = outcomeOf(path.waiting);
  await clock.advance(2_000);
  expect(sent.filter((name) => name === 'set')).toHaveLength(1);
  answer = succeed;
  await clock.advance(TIMES.probe);
  expect([await first, await second, stateOf('a')]).toEqual(['OK', 'OK', 'up']);
});

it.each([
  ['E_STORE_UNKNOWN', fail],
  ['E_STORE_TIMEOUT', hang],
])('after %s, a shard that is down fails its waiting calls at once', async (code, fault) => {
  answer = (key) => (key === 'a' ? fault() : succeed());
  const first = outcomeOf(path.waiting);
  await clock.advance(TIMES.failover);
  expect([await first, stateOf('a')]).toEqual([code, 'down']);
  expect(await outcomeOf(path.waiting)).toBe('E_STORE_DOWN');
  expect(await outcomeOf(path.waiting, 'b')).toBe('OK');
  const owed = outcomeOf(path.owed);
  await clock.advance(10 * TIMES.forget);
  answer = succeed;
  await clock.advance(TIMES.failover);
  expect(await owed).toBe('OK');
});

it('a slow call is not repeated', async () => {
  answer = () => pause(clock, 20_000).then(succeed);
  const slow = outcomeOf(path.within(60_000));
  await clock.advance(25_000);
  expect([await slow, stateOf('a')]).toEqual(['OK', 'up']);
  expect(sent.filter((name) => name === 'set')).toHaveLength(1);
});

it("a caller's short deadline holds up no other call", async () => {
  answer = () => pause(clock, 100).then(succeed);
  const hasty = outcomeOf(path.waitingFor(50));
  await clock.advance(50);
  expect([await hasty, stateOf('a')]).toEqual(['E_STORE_TIMEOUT', 'up']);
});

it('the probes stop once nobody uses the store', async () => {
  answer = fail;
  void outcomeOf(path.waiting);
  await clock.advance(2 * TIMES.forget);
  sent = [];
  await clock.advance(TIMES.forget);
  expect(sent).toEqual([]);
});
