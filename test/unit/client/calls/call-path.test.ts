// The states of a shard, on a client that reports nothing but the outcome of each command.

import { beforeEach, expect, it, vi } from 'vitest';
import { type CallPath, callPathOf } from '../../../../src/client/calls/call-path.js';
import { TIMES } from '../../../../src/client/calls/times.js';
import {
  type JobStore,
  type RedisClient,
  RedisJobStore,
} from '../../../../src/client/jobs/store.js';
import { pause } from '../../../../src/platform/time/deadline.js';
import { TestClock } from '../../../../src/testing/exports.js';

let clock: TestClock;
let path: CallPath;
let sent: string[];
/** How the shard of each key answers. A key is its own shard. */
let answer: (key: string, name: string) => Promise<unknown>;

const fail = (): Promise<never> => Promise.reject(new Error('the connection broke'));
const hang = (): Promise<never> => new Promise(() => {});
const succeed = async (): Promise<string> => 'OK';
const reply = (text: string): Promise<never> =>
  Promise.reject(Object.assign(new Error(text), { name: 'ReplyError' }));

const stateOf = (key: string) => path.shards.outageOf(key)?.state ?? 'up';
const outcomeOf = (view: JobStore, key = 'a') => view.command('set', key).catch(({ code }) => code);

beforeEach(() => {
  clock = new TestClock();
  sent = [];
  const command: JobStore['command'] = (name, key) => {
    sent.push(name);
    return answer(String(key), name);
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

it.each([
  'NOPERM this user has no permissions to run the getex command',
  'WRONGTYPE Operation against a key holding the wrong kind of value',
  'OOM command not allowed when used memory > maxmemory',
  'MISCONF Errors writing to the AOF file',
])('a probe that gets %s ends the outage', async (text) => {
  answer = fail;
  void outcomeOf(path.waiting);
  await clock.advance(TIMES.failover);
  answer = (_, name) => (name === 'getex' ? reply(text) : succeed());
  await clock.advance(TIMES.retryMax);
  expect([stateOf('a'), await outcomeOf(path.waiting)]).toEqual(['up', 'OK']);
});

it.each([
  "READONLY You can't write against a read only replica.",
  'NOREPLICAS Not enough good replicas to write.',
])('a shard that answers writes with %s keeps serving reads', async (text) => {
  const read = () => path.waiting.command('get', 'a').catch(({ code }) => code);
  answer = fail;
  const interrupted = read();
  await clock.advance(100);
  answer = (_, name) => (name === 'get' ? succeed() : reply(text));
  const write = outcomeOf(path.waiting);
  await clock.advance(TIMES.failover);
  expect([await interrupted, await write, await read()]).toEqual(['OK', 'E_STORE_UNKNOWN', 'OK']);
  expect(sent.filter((name) => name === 'set')).toHaveLength(1);
  expect(await outcomeOf(path.waiting)).toBe('E_STORE_UNKNOWN');

  answer = (_, name) => (name === 'get' ? pause(clock, 3_000).then(succeed) : reply(text));
  sent = [];
  const slow = read();
  await clock.advance(3_000);
  expect([await slow, sent.filter((name) => name === 'get').length]).toEqual(['OK', 1]);
});

it("probes do not pile up in a client's offline queue", async () => {
  const client = { status: 'reconnecting', on() {}, call: vi.fn<() => Promise<unknown>>(hang) };
  const { owed } = callPathOf(new RedisJobStore(client as unknown as RedisClient, clock));
  const call = outcomeOf(owed);
  await clock.advance(TIMES.failover);
  client.call.mockClear();
  await clock.advance(TIMES.forget);
  expect(client.call).not.toHaveBeenCalled();
  client.status = 'ready';
  client.call.mockImplementation(succeed);
  await clock.advance(2 * TIMES.retryMax);
  expect(await call).toBe('OK');
});

it('an owed call expires without a timer that would keep the process alive', async () => {
  const { after } = clock;
  const inBackground = (ms: number, run: () => void) => void after.call(clock, ms, run);
  Object.assign(clock, { inBackground });
  answer = fail;
  void outcomeOf(path.waiting);
  await clock.advance(TIMES.failover);
  const foregroundTimers = vi.spyOn(clock, 'after');
  const refund = outcomeOf(path.owedFor(30_000));
  await clock.advance(30_000 + TIMES.retryMax);
  expect([await refund, foregroundTimers.mock.calls]).toEqual(['E_STORE_DOWN', []]);
});

it('waits that begin together share a timer, and each keeps its own outcome', async () => {
  const timers = vi.spyOn(clock, 'after');
  const waits = [succeed(), hang(), hang()].map((work) => path.waitFor(work, 'a', 100));
  expect(timers).toHaveBeenCalledTimes(1);
  await clock.advance(50);
  const later = path.waitFor(pause(clock, 80), 'a', 100);
  await clock.advance(100);
  expect(await Promise.all([...waits, later])).toEqual([true, false, false, true]);
});
