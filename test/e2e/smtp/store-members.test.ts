// A mail node on a three-node store whose members fail, are replaced, or have slow disks.

import { once } from 'node:events';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import { Daemon } from '../../harness/daemon.js';
import { FAULT_DAEMON, injectFault } from '../../harness/faults.js';
import { ask, raftInfo } from '../../harness/resp-client.js';
import { eventually, until } from '../../harness/waiting.js';
import { cli } from '../../integration/cli/run-cli.js';
import { largeMessage, queueIdOf, SmtpClient, sendOne } from './client.js';
import { FaultyLink } from './faulty-link.js';
import { startSink } from './next-hop.js';
import { httpJson, type LogLine, recordingLogger, startNode, testYaml } from './node.js';
import { connectCalls, urlOf } from './store.js';

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start(3, [], { command: FAULT_DAEMON });
});
beforeEach(async () => {
  await cluster.startAll();
  await cluster.ready();
});
afterAll(() => cluster.stop());

async function start(storeUrl: string, sections: Record<string, string>) {
  const hop = await startSink();
  const lines: LogLine[] = [];
  const yaml = testYaml({ next_hop: '{ tls: none }', ...sections });
  const node = await startNode({
    id: 'mx',
    storeUrl,
    nextHopPort: hop.port,
    yaml,
    log: recordingLogger(lines),
  });
  onTestFinished(() => node.stop().then(() => hop.close()));
  await until(() => node.storeUp);
  return { node, hop, lines };
}

async function open(url: string, ...flags: string[]) {
  const calls = await connectCalls(url, ...flags);
  onTestFinished(() => calls.close());
  return calls;
}

it('delivers each 1 MB message once while every member is killed, frozen and restarted', {
  timeout: 300_000,
}, async () => {
  const sections = { store: '{ command_timeout: 1s }', queue: '{ commit_timeout: 1m }' };
  const { node, hop, lines } = await start(urlOf(cluster.daemons[0]!), sections);
  const body = largeMessage(1_000_000);
  const replies: string[] = [];
  const sendDuring = async (fault: () => unknown): Promise<void> => {
    const [reply] = await Promise.all([sendOne(node.smtpPort, { body }), fault()]);
    replies.push(reply, await sendOne(node.smtpPort, { body }));
  };
  const losses = (): number => lines.filter(({ event }) => event === 'Store lost').length;
  // A fault may miss the member that the node uses, so the first round may not be enough.
  for (let turn = 0; turn < 3 || (turn < 9 && losses() < 2); turn++) {
    const member = cluster.daemons[turn % 3]!;
    await sendDuring(() => member.pause());
    member.resume();
    for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
      await cluster.ready();
      await sendDuring(() => member.end(signal));
      await member.start();
    }
    await cluster.ready();
  }
  expect(replies.filter((reply) => !reply.startsWith('250 '))).toEqual([]);
  await eventually('the queue is empty', async () => {
    const { pending, leased } = await node.service.queue.depth();
    return pending + leased === 0;
  });
  expect(hop.received.map(({ queueId }) => queueId).sort()).toEqual(replies.map(queueIdOf).sort());
  expect(losses()).toBeGreaterThan(1);
});

it('uses other members when its only host is gone, and doctor reports that host', async () => {
  const link = await FaultyLink.open(cluster.ports[0]!);
  const gone = new URL(link.url).host;
  const { node } = await start(link.url, { queue: '{ commit_timeout: 1m }' });
  const fixed = await open(link.url, '--store-learn-members=false');
  link.close();
  expect(await sendOne(node.smtpPort)).toMatch(/^250 /);
  await until(() => node.service.store.staleHosts.length > 0);
  await node.cluster.announce('active');
  await eventually('doctor reports both lists', async () => {
    const { out } = await cli([
      '--host',
      `${gone},127.0.0.1:${cluster.ports[1]}`,
      '--json',
      'doctor',
    ]);
    const text = `lists hosts that are not working members of the store: ${gone}`;
    expect(out).toContain(`SMTP node mx: store.url ${text}`);
    expect(out).toContain(`helios-cli ${text}`);
  });
  expect(fixed.store.up).toBe(false);
});

it('neither uses another cluster at a learned address nor logs in to another server', async () => {
  const [first, second, third] = cluster.daemons as [Daemon, Daemon, Daemon];
  const calls = await open(urlOf(first));
  await cluster.killAll();
  const requests: string[] = [];
  const server = createServer((socket) => {
    socket.on('error', () => {});
    socket.on('data', (chunk) => {
      requests.push(String(chunk));
      socket.end('-ERR unknown command\r\n');
    });
  });
  await once(server.listen(third.port, '127.0.0.1'), 'listening');
  const place = {
    id: 'other',
    port: second.port,
    raftPort: 0,
    dataDir: join(cluster.directory, 'other'),
  };
  const other = new Daemon(place, [
    `-listen=127.0.0.1:${place.port}`,
    `-data-dir=${place.dataDir}`,
  ]);
  onTestFinished(async () => {
    server.close();
    await other.kill();
  });
  await other.start();
  await eventually('the other cluster has been asked twice', async () => {
    const stats = String(await ask(other.port, 'INFO commandstats'));
    return Number(/cmdstat_hello:calls=(\d+)/.exec(stats)?.[1]) >= 2;
  });
  expect(calls.store.up).toBe(false);
  expect(new Set(requests)).toEqual(new Set(['RAFT.READY\r\n']));
});

it('refuses MAIL and stays unready without a quorum, although it keeps reconnecting', async () => {
  const [first, ...others] = cluster.daemons as [Daemon, ...Daemon[]];
  const sections = { store: '{ command_timeout: 500ms }', queue: '{ commit_timeout: 1s }' };
  const { node, lines } = await start(urlOf(first), sections);
  const isReady = async () => (await httpJson(node.httpPort, '/readyz')).status === 'ready';
  await Promise.all(others.map((member) => member.kill()));
  await eventually('the node is not ready', async () => !(await isReady()));
  const client = SmtpClient.open(node.smtpPort);
  await client.reply();
  await client.say('EHLO client.test');
  for (let round = 0; round < 3; round++) {
    lines.length = 0;
    await until(() => lines.some(({ event }) => event === 'Store connected'));
    expect(await isReady()).toBe(false);
    expect(await client.say('MAIL FROM:<ann@example.org>')).toMatch(/^451 /);
  }
  client.end();
  await cluster.startAll();
  await eventually('the node is ready', isReady);
});

function setSyncDelay(ms: number): Promise<boolean[]> {
  return Promise.all(cluster.daemons.map((member) => injectFault(member, `slow ${ms}`)));
}

/** How many log entries `work` takes. */
async function entriesOf(leader: Daemon, work: () => Promise<unknown>): Promise<number> {
  const lastIndex = async () => Number((await raftInfo(leader.port)).raft_last_log_index);
  const before = await lastIndex();
  await work();
  return (await lastIndex()) - before;
}

it('does not spend a commit on each read between writes when disks are slow', async () => {
  const leader = await cluster.leader();
  const { waiting } = await open(urlOf(leader));
  expect(await setSyncDelay(300)).toEqual([true, true, true]);
  onTestFinished(async () => void (await setSyncDelay(0)));
  const writeAndRead = () => Promise.all([waiting.command('set', 'a', 1), waiting.command('time')]);
  await eventually('ten writes share their entries', async () => {
    return (
      (await entriesOf(leader, () => Promise.all(Array.from({ length: 10 }, writeAndRead)))) < 5
    );
  });
});

it('delivers a message once while every write takes longer than the command timeout', async () => {
  const sections = { store: '{ command_timeout: 100ms }', queue: '{ commit_timeout: 10s }' };
  const { node, hop, lines } = await start(urlOf(await cluster.leader()), sections);
  expect(await setSyncDelay(250)).toEqual([true, true, true]);
  onTestFinished(async () => void (await setSyncDelay(0)));
  expect(await sendOne(node.smtpPort)).toMatch(/^250 /);
  await until(() => hop.received.length > 0);
  await eventually('the outcome is recorded', async () => {
    const { pending, leased } = await node.service.queue.depth();
    return pending + leased === 0;
  });
  expect(hop.received).toHaveLength(1);
  expect(lines.map(({ event }) => event)).toContain('Store lost');
});
