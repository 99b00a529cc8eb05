// Blocked clients and WAIT during member failures, with real processes.
// `npm run tool -- chaos-blocking` tests thousands of blocked clients.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { parseInfo } from '../../../src/base/protocol/info-reply.js';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { RawClient } from '../../harness/raw-client.js';
import { ask, RespClient } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';

let cluster: Cluster;
let leader: Daemon;
let others: Daemon[];

beforeAll(async () => {
  cluster = await Cluster.start(3, ['-write-timeout=1s']);
  leader = await cluster.leader();
  others = cluster.others(leader);
});

afterAll(() => cluster.stop());

/** The reply to WAIT after a write on the same connection. */
async function writeThenWait({ port }: Daemon, command: string): Promise<unknown> {
  const client = await RespClient.connect('127.0.0.1', port, 10_000);
  void client.call(['INCR', 'n']);
  const reply = await client.call(command.split(' '));
  client.close();
  return reply;
}

it('blocked clients are served exactly once after a failover, and WAIT counts replicas', async () => {
  for (const daemon of cluster.daemons) expect(await writeThenWait(daemon, 'WAIT 2 0')).toBe(2);
  expect(await writeThenWait(others[0]!, 'WAITAOF 1 2 0')).toEqual([1, 2]);

  const [first, last] = others as [Daemon, Daemon];
  const waiters = others.flatMap(({ port }) =>
    Array.from({ length: 20 }, () => new RawClient(port)),
  );
  for (const waiter of waiters) waiter.lines('BLPOP queue 0');
  const unserved = new RawClient(last.port).lines('BLPOP other 0');
  await eventually('all wait', async () => {
    const infos = await Promise.all(others.map(({ port }) => ask(port, 'INFO clients')));
    return infos.map((info) => parseInfo(info).blocked_clients).join() === '20,21';
  });
  await leader.kill();
  const elements = waiters.slice(1).map((_, i) => `e${100 + i}`);
  expect(await ask(first.port, `RPUSH queue ${elements.join(' ')}`)).toBe(String(elements.length));
  const served = await eventually('all but one are served', () => {
    const found = waiters.filter(({ received }) => received !== '');
    return found.length === elements.length ? found : null;
  });
  const got = served.map(({ received }) => /e\d+/.exec(received)?.[0]);
  expect(got.sort()).toEqual(elements);
  expect(await writeThenWait(last, 'WAIT 2 100')).toBe(1);

  // Without a quorum no element can arrive.
  await first.kill();
  expect(await unserved.answer(/\n/)).toMatch(/^-UNBLOCKED No leader /);
});
