// ACL users are replicated to all members and survive restarts. Members stay consistent when a user
// is changed or deleted while its writes are in flight.

import { rmSync } from 'node:fs';
import { Redis } from 'ioredis';
import { afterEach, expect, it } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { waitForVoters } from '../../harness/membership.js';
import { ask, raftInfo } from '../../harness/resp-client.js';
import { eventually, sleep } from '../../harness/waiting.js';

let cluster: Cluster | null = null;
let stopLoad = (): void => {};
const open: Redis[] = [];
afterEach(async () => {
  stopLoad();
  for (const client of open.splice(0)) client.disconnect();
  await cluster?.stop();
  cluster = null;
});

function connect({ port }: Daemon, username: string): Redis {
  const options = { username, password: 'pw', enableReadyCheck: false };
  const client = new Redis({ port, host: '127.0.0.1', ...options, retryStrategy: () => 5 });
  client.on('error', () => {});
  open.push(client);
  return client;
}

it('members stay consistent while users are restricted and deleted under load', async () => {
  cluster = await Cluster.start(3);
  const { daemons } = cluster;
  const [one, two, three] = daemons as [Daemon, Daemon, Daemon];
  expect(await ask(one.port, 'ACL SETUSER ann on >pw +@all -@admin ~*')).toBe('OK');
  // The user is available on another node immediately.
  expect(await ask(three.port, 'AUTH ann pw')).toBe('OK');
  const outcomes = { done: 0, denied: 0 };
  let isStopped = false;
  stopLoad = () => {
    isStopped = true;
  };
  const load = daemons.map(async (daemon) => {
    const client = connect(daemon, 'ann');
    while (!isStopped) {
      await sleep(1);
      const writes = Array.from({ length: 50 }, (_, i) => client.incr(`${i % 2 ? 'a' : 'b'}${i}`));
      for (const write of await Promise.allSettled(writes)) {
        if (write.status === 'fulfilled') outcomes.done++;
        else if (/NOPERM/.test(String(write.reason))) outcomes.denied++;
      }
    }
  });
  for (let round = 0; round < 12; round++) {
    expect(await ask(two.port, 'ACL SETUSER ann resetkeys ~a*')).toBe('OK');
    expect(await ask(one.port, 'ACL SETUSER ann -incr ~b*')).toBe('OK');
    if (round % 4 === 3) expect(await ask(three.port, 'ACL DELUSER ann')).toBe('1');
    expect(await ask(two.port, 'ACL SETUSER ann on >pw +@all -@admin ~*')).toBe('OK');
  }
  stopLoad();
  await Promise.all(load);
  expect(Math.min(outcomes.done, outcomes.denied)).toBeGreaterThan(100);
  await cluster.digests();
  const users = await ask(one.port, 'ACL LIST');
  expect(String(users)).toContain('user ann on sanitize-payload #');
  expect(await ask(two.port, 'SAVE')).toBe('OK');
  await cluster.killAll();
  await Promise.all(daemons.map((each) => each.start()));
  for (const { port } of daemons) expect(await ask(port, 'ACL LIST')).toEqual(users);
  await cluster.digests();
});

it('a wiped member gets the users from a snapshot, and keeps them when run standalone', async () => {
  cluster = await Cluster.start(3, [
    '-snapshot-interval-cmds=20',
    '-snapshot-min-interval=0s',
    '-log-history-size=0',
    '-raft-snapshot-threshold=1',
  ]);
  const [one, two, three] = cluster.daemons as [Daemon, Daemon, Daemon];
  expect(await ask(one.port, 'ACL SETUSER ann on >pw ~a* +get')).toBe('OK');
  const users = await ask(one.port, 'ACL LIST');
  await three.kill();
  rmSync(three.dataDir, { recursive: true });
  await eventually('the others have dropped what it needs', async () => {
    await ask(one.port, 'SET a 1');
    const firsts = [one, two].map(async ({ port }) => (await raftInfo(port)).raft_first_log_index);
    return (await Promise.all(firsts)).every((first) => Number(first) > 10);
  });
  await three.start();
  await three.prints('Snapshot installed');
  await waitForVoters(one, 3);
  expect(await ask(three.port, 'ACL LIST')).toEqual(users);
  await Promise.all([one.kill(), two.kill()]);
  await eventually('it has lost its leader', async () =>
    /goes on alone/.test(await ask(three.port, `RAFT.RECOVER ${three.id}`)),
  );
  await eventually('it serves', async () => (await ask(three.port, 'RAFT.READY')) === 'OK');
  expect(await ask(three.port, 'ACL LIST')).toEqual(users);
  expect(await ask(three.port, 'AUTH ann pw')).toBe('OK');
});
