// WAIT and WAITAOF against a fake Raft group with scripted responses.

import { beforeEach, describe, expect, it } from 'vitest';
import { DEFERRED } from '../../../../../src/store/server/command.js';
import { plain } from '../../../../harness/plain-reply.js';
import { MEMBERSHIP } from '../fake-group.js';
import { errorOf, type FakeClient, FakeServer } from '../fake-server.js';

let server: FakeServer;
let caller: FakeClient;

beforeEach(() => {
  server = new FakeServer();
  server.group.leads = false;
  caller = server.connect();
  caller.activity.lastWriteIndex = 40;
});

const run = (...args: string[]): ReturnType<FakeServer['run']> => server.run(caller, ...args);

/** Sets the match indexes that the leader reports for the other members. */
function setMatchIndexes(...matches: number[]): void {
  const [own, other] = MEMBERSHIP.members;
  const others = matches.map((match, i) => ({ ...other!, id: `other-${i}`, uuid: `${i}`, match }));
  server.group.outcome = { outcome: 'done', text: JSON.stringify([own, ...others]) };
}

/** Lets the leader answer. */
const leaderResponse = () => new Promise(setImmediate);

it("WAITAOF on a follower uses the leader's replication progress", async () => {
  setMatchIndexes(40, 39);
  expect(run('waitaof', '1', '1', '0')).toBe(DEFERRED);
  await leaderResponse();
  expect(caller.resolved).toEqual([[1, 1]]);
  expect(server.clock.timers.size).toBe(0);
});

it('WAITAOF at the leader replies at once if enough members have the write', () => {
  server.group.leads = true;
  caller.activity.lastWriteIndex = 7;
  expect(run('waitaof', '0', '1', '0')).toEqual([1, 1]);
  expect(server.group.asked).toEqual([]);
});

it('WAITAOF waits for more members until the timeout, and returns their number', async () => {
  setMatchIndexes(40, 39);
  run('waitaof', '0', '2', '100');
  await leaderResponse();
  expect(caller.resolved).toEqual([]);
  setMatchIndexes(40, 40);
  server.clock.advance(50);
  await leaderResponse();
  expect(caller.resolved).toEqual([[1, 2]]);
  setMatchIndexes(41, 0);
  run('waitaof', '0', '2', '100');
  await leaderResponse();
  server.clock.advance(101);
  expect(caller.resolved).toEqual([
    [1, 2],
    [1, 1],
  ]);
});

it("WAITAOF waits for the fsync of the connection's own write, not of later ones", async () => {
  server.group.leads = true;
  server.group.disk = { ...server.group.disk, pendingFsync: 1, unsyncedFrom: 40 };
  expect(run('waitaof', '0', '0', '0')).toEqual([0, 0]);
  expect(run('waitaof', '1', '0', '0')).toBe(DEFERRED);
  await leaderResponse();
  expect(caller.resolved).toEqual([]);
  server.group.disk = { ...server.group.disk, unsyncedFrom: 41 };
  server.clock.advance(50);
  await leaderResponse();
  expect(caller.resolved).toEqual([[1, 0]]);
  expect(run('waitaof', '1', '0', '0')).toEqual([1, 0]);
});

it('concurrent WAITAOFs share one request to the leader', async () => {
  setMatchIndexes(0, 0);
  for (let i = 0; i < 100; i++) run('waitaof', '0', '2', '0');
  await leaderResponse();
  expect(server.group.asked).toHaveLength(1);
});

it('a wait ends with the connection or by CLIENT UNBLOCK, and does not begin inside MULTI', async () => {
  setMatchIndexes(40, 0);
  run('waitaof', '0', '2', '0');
  await leaderResponse();
  const other = server.connect();
  expect(server.run(other, 'client', 'unblock', '1')).toBe(1);
  expect(caller.resolved).toEqual([[1, 1]]);
  run('waitaof', '0', '2', '1000');
  server.run(other, 'client', 'unblock', '1', 'error');
  expect(plain(caller.resolved[1]!)).toEqual({
    error: 'UNBLOCKED client unblocked via CLIENT UNBLOCK',
  });
  run('waitaof', '0', '2', '1000');
  server.clients.delete(caller.id);
  server.clock.advance(200);
  await leaderResponse();
  expect(caller.resolved).toHaveLength(2);
  expect(server.clock.timers.size).toBe(0);
  caller.inMulti = true;
  expect(run('wait', '2', '0')).toBe(0);
});

it('WAITAOF falls back to the commit quorum if the leader does not respond', async () => {
  server.group.outcome = { outcome: 'refused', text: 'no leader' };
  run('waitaof', '0', '0', '0');
  await leaderResponse();
  expect(caller.resolved).toEqual([[1, 0]]);
});

describe('WAIT counts the members that have applied the write', () => {
  let queries: { index: number; answer(applied: number | null): void }[];

  beforeEach(() => {
    const [own, other] = MEMBERSHIP.members;
    const others = ['a', 'b'].map((id) => ({
      ...other!,
      id,
      uuid: id,
      connected: true,
      match: 99,
    }));
    queries = [];
    server.group.leads = true;
    server.group.membership = () => ({ ...MEMBERSHIP, members: [own!, ...others] });
    server.group.reports.awaitApplied = (_id, index) =>
      new Promise((answer) => queries.push({ index, answer }));
  });

  async function answer(...applied: (number | null)[]): Promise<void> {
    for (const [i, query] of queries.splice(0, applied.length).entries()) query.answer(applied[i]!);
    await leaderResponse();
  }

  it('and replies as soon as enough have, with one query per member for all clients', async () => {
    for (const wanted of ['1', '2', '2']) expect(run('wait', wanted, '0')).toBe(DEFERRED);
    expect(queries.map(({ index }) => index)).toEqual([40, 40]);
    await answer(40);
    expect(caller.resolved).toEqual([1]);
    await answer(41);
    expect(caller.resolved).toEqual([1, 2, 2]);
    expect(run('wait', '2', '0')).toBe(2);
  });

  it('and asks again if a member is behind or silent', async () => {
    run('wait', '2', '0');
    await answer(39, null);
    server.clock.advance(100);
    expect(caller.resolved).toEqual([]);
    await answer(40, 40);
    expect(caller.resolved).toEqual([2]);
  });

  it('and gives a connected member 250 ms to answer, even with a shorter timeout', async () => {
    run('wait', '2', '50');
    await answer(40);
    server.clock.advance(51);
    expect(caller.resolved).toEqual([]);
    server.clock.advance(200);
    expect(caller.resolved).toEqual([1]);
  });

  it('until its timeout, or until its client has left', async () => {
    run('wait', '2', '500');
    await answer(40);
    server.clock.advance(499);
    expect(caller.resolved).toEqual([]);
    server.clock.advance(2);
    expect(caller.resolved).toEqual([1]);
    run('wait', '2', '0');
    server.clients.delete(caller.id);
    server.clock.advance(200);
    expect(server.clock.timers.size).toBe(0);
  });
});

it.each([
  [['wait', 'x', '0'], 'ERR value is not an integer or out of range'],
  [['wait', '1', 'x'], 'ERR timeout is not an integer or out of range'],
  [['wait', '1', '-1'], 'ERR timeout is negative'],
  [['waitaof', '2', '0', '0'], 'ERR value is out of range, value must between 0 and 1'],
  [['waitaof', '0', '-1', '0'], 'ERR value is out of range, must be positive'],
  [['waitaof', '0', '0', 'x'], 'ERR timeout is not an integer or out of range'],
])('rejects the invalid arguments %j', (args, error) => {
  expect(errorOf(run(...args))).toBe(error);
});
