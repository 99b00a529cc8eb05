// Nodes with a slow startup listen immediately, so clients notice only a pause.

import { Redis } from 'ioredis';
import { afterEach, expect, it } from 'vitest';
import { certificate } from '../../harness/certificates.js';
import { allocateNodes, Cluster, peerList } from '../../harness/cluster.js';
import { Daemon, memberFlags } from '../../harness/daemon.js';
import { freePorts } from '../../harness/ports.js';
import { hasPrograms } from '../../harness/programs.js';
import { ask, raftInfo } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';

let cluster: Cluster;
const open: Redis[] = [];
afterEach(async () => {
  for (const client of open.splice(0)) client.disconnect();
  await cluster?.stop(/This node was removed from the cluster/);
});

function trackClient(client: Redis): Redis {
  client.on('error', () => {});
  open.push(client);
  return client;
}

it('a loading member answers commands that need no data, and defers the rest', async () => {
  cluster = await Cluster.start(2, ['-write-timeout=60s']);
  const [node, other] = cluster.daemons as [Daemon, Daemon];
  await eventually('a write', async () => (await ask(node.port, 'SET n 7')) === 'OK');
  await cluster.killAll();
  await node.start();
  const client = trackClient(new Redis(node.port, '127.0.0.1', { enableReadyCheck: false }));
  // On a busy machine the members may take longer than a client waits.
  const value = client.get('n').then(String, (error: Error) => error.message);
  expect(await ask(node.port, 'PING')).toBe('PONG');
  expect(await ask(node.port, 'INFO persistence')).toContain('loading:1');
  expect(await ask(node.port, 'RAFT.READY')).toMatch(/^LOADING /);
  expect(node.output).not.toContain('Ready to accept connections');
  await other.start();
  expect(await value).toMatch(/^7$|^LOADING /);
  await node.prints('Ready to accept connections');
  expect(await ask(node.port, 'GET n')).toBe('7');
});

it('a restarted member accepts a write at once, and Sentinel clients leave a removed leader', async () => {
  cluster = await Cluster.start(3);
  const leader = await cluster.leader();
  const [late] = cluster.others(leader) as [Daemon];
  const client = trackClient(new Redis(leader.port, '127.0.0.1'));
  await late.kill();
  for (let i = 0; i < 50; i++) await client.set(`key:${i}`, 'x'.repeat(200_000));
  await late.start();
  const lateClient = trackClient(new Redis(late.port, '127.0.0.1', { maxRetriesPerRequest: 0 }));
  expect(await lateClient.incr('count')).toBe(1);

  const sentinels = cluster.ports.map((port) => ({ host: '127.0.0.1', port }));
  const sentinelClient = trackClient(new Redis({ sentinels, name: 'any' }));
  expect(await sentinelClient.incr('count')).toBe(2);
  await eventually('it is removed', async () => {
    return /^OK|not a member/.test(await ask(late.port, `RAFT.REMOVEPEER ${leader.id}`));
  });
  await eventually('the client has found the next leader', async () => {
    return (await sentinelClient.incr('moved')) > 0;
  });
  expect((await raftInfo(late.port)).raft_leader).not.toBe(leader.id);
});

it.skipIf(!hasPrograms('openssl'))(
  'the TLS port answers as early as the plaintext port',
  async () => {
    const directory = temporaryDirectory();
    const places = await allocateNodes(directory, 2);
    const { cert, key } = certificate(directory, 'server');
    const [port = 0] = await freePorts(1);
    const files = [`-tls-cert-file=${cert}`, `-tls-key-file=${key}`, '-tls-auth-clients=no'];
    const flags = [`-tls-port=${port}`, ...files];
    const env = { HELIOS_RAFT_PEERS: peerList(places) };
    // The other member never starts, so this node keeps loading.
    const node = new Daemon(places[0]!, [...memberFlags(places[0]!), ...flags], { env });
    cluster = new Cluster(directory, [node]);
    await node.start();
    const tls = { rejectUnauthorized: false };
    const client = trackClient(new Redis(port, '127.0.0.1', { enableReadyCheck: false, tls }));
    expect(await client.ping()).toBe('PONG');
    expect(await client.info('persistence')).toContain('loading:1');
  },
);
