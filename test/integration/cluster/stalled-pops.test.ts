// Workers and a mutex on lists survive stalls with default settings: no job is lost or repeated,
// and the token is neither lost nor doubled. The clients give up during the stall, as Sidekiq does.

import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { ask, infoAt, type Reply, RespClient } from '../../harness/resp-client.js';
import { eventually, sleep } from '../../harness/waiting.js';

const JOBS = Array.from({ length: 20 }, (_, at) => `job-${at}`);
/** Long enough for an election, and for a node to notice its own absence. */
const STALL_MS = 2500;
/** Before any election, so that no reply crosses the end of its connection. */
const GIVE_UP_MS = 300;

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start(3, ['-write-timeout=2s']);
});
afterAll(() => cluster.stop());

async function connect({ port }: Daemon): Promise<RespClient> {
  const client = await RespClient.connect('127.0.0.1', port, 60_000);
  onTestFinished(() => client.close());
  await client.call(['PING']);
  return client;
}

interface Stall {
  /** The node of the workers. */
  readonly origin: Daemon;
  /** Stalled before the pops are sent, so that they cannot commit. */
  readonly first: readonly Daemon[];
  /** Stalled once the pops are proposed. The first ones then resume, and commit them. */
  readonly second: readonly Daemon[];
}

type StallOf = (leader: Daemon, followers: readonly Daemon[]) => Stall;

const STALLS: Readonly<Record<string, StallOf>> = {
  'the quorum': (leader, followers) => ({ origin: leader, first: followers, second: [] }),
  'the leader': (leader, followers) => ({ origin: leader, first: followers, second: [leader] }),
  'the leader of a follower': (leader, [origin]) => ({
    origin: origin!,
    first: [leader],
    second: [],
  }),
  'the follower of the clients': (leader, [origin]) => ({
    origin: origin!,
    first: [leader],
    second: [origin!],
  }),
};

it.each(Object.entries(STALLS))('jobs and a mutex survive a stall of %s', async (name, stallOf) => {
  await cluster.ready();
  const leader = await cluster.leader();
  const { origin, first, second } = stallOf(leader, cluster.others(leader));
  const queue = `queue of ${name}`;
  const mutex = `mutex of ${name}`;
  const admin = await connect(origin);
  await admin.call(['LPUSH', queue, ...JOBS]);
  await admin.call(['LPUSH', mutex, 'token']);
  await admin.call(['EXPIRE', mutex, '1000']);
  const pops = [
    ...Array.from({ length: 4 }, () => ['BRPOP', 'critical', queue, '1']),
    ['RPOP', queue],
    ['BLPOP', mutex, '1'],
    ['BLPOP', mutex, '1'],
  ];
  const clients = await Promise.all(pops.map(() => connect(origin)));
  const patient = await connect(origin);

  for (const daemon of first) daemon.pause();
  const replies = clients.map((client, at) => client.call(pops[at]!).catch((): Reply => null));
  const patientReply = patient.call(['BRPOP', queue, '0']).catch((): Reply => null);
  await sleep(150);
  for (const daemon of second) daemon.pause();
  if (second.length > 0) for (const daemon of first) daemon.resume();
  await sleep(GIVE_UP_MS);
  for (const client of clients) client.close();
  await sleep(STALL_MS - GIVE_UP_MS);
  for (const daemon of cluster.daemons) daemon.resume();

  const received = (await Promise.all([...replies, patientReply])).flat();
  const jobs = received.filter((each) => JOBS.includes(String(each)));
  const reader = await eventually('the node serves again', async () => {
    // This write follows the pops in the log.
    return (await ask(origin.port, 'SET barrier 1')) === 'OK' && connect(origin);
  });
  const elementsOf = (key: string) => reader.call(['LRANGE', key, '0', '-1']) as Promise<string[]>;
  await expect
    .poll(async () => [...jobs, ...(await elementsOf(queue))].sort(), { timeout: 15_000 })
    .toEqual(JOBS.toSorted());
  const held = received.filter((each) => each === 'token');
  await expect
    .poll(async () => [...held, ...(await elementsOf(mutex))], { timeout: 15_000 })
    .toEqual(['token']);
  expect(await reader.call(['TTL', mutex])).not.toBe(-1);
  expect((await infoAt(origin.port, 'stats')).pops_unconfirmed).toBe('0');
  expect(new Set(await cluster.digests()).size).toBe(1);
});
