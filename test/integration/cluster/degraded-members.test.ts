// Faults of members that `npm run tool -- chaos-degraded` does not cover, and what `doctor` says.

import { cpSync, rmSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { connectStore } from '../../../src/client/connection/connect-store.js';
import { certificate } from '../../harness/certificates.js';
import { allocateNodes, Cluster } from '../../harness/cluster.js';
import { Daemon, memberFlags, startAlone } from '../../harness/daemon.js';
import { FAULT_DAEMON, injectFault } from '../../harness/faults.js';
import { run } from '../../harness/programs.js';
import { REPOSITORY } from '../../harness/repository.js';
import { ask, raftInfo } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';

const CLI = join(REPOSITORY, 'bin/helios-cli');
const THREE_PEERS = [0, 1, 2].map(() => [1, 2, 3]);

async function started(prepared: Promise<Cluster>, expectedErrors?: RegExp): Promise<Cluster> {
  const cluster = await prepared;
  onTestFinished(() => cluster.stop(expectedErrors));
  await cluster.startAll();
  await cluster.ready();
  return cluster;
}

function doctorSays({ port }: Daemon, text: string): Promise<string> {
  return eventually(`doctor says "${text}"`, async () => {
    const report = (await run(CLI, ['-p', String(port), 'doctor'])).output.replace(/\s+/g, ' ');
    expect(report).toContain(text);
    return report;
  });
}

/** Follows the advice to restore a data directory, and reads a key from the result. */
async function readFromRestored(cluster: Cluster, from: Daemon, key: string): Promise<string> {
  const dataDir = join(cluster.directory, 'restored');
  const { code, output } = await run(CLI, [
    'restore',
    '--from',
    from.dataDir,
    '--data-dir',
    dataDir,
  ]);
  expect(code, output).toBe(0);
  const restored = await startAlone(dataDir);
  return ask(restored.port, `GET ${key}`).finally(() => restored.kill());
}

it('a member with writes that a rolled-back quorum has lost is fenced, and both ways out work', async () => {
  const cluster = await started(Cluster.prepare(THREE_PEERS));
  const intact = await cluster.leader();
  const [rolledBack, behind] = cluster.others(intact) as [Daemon, Daemon];
  const image = join(cluster.directory, 'image');
  await behind.kill();
  cpSync(rolledBack.dataDir, image, { recursive: true });
  expect(await ask(intact.port, 'SET order 1')).toBe('OK');
  await rolledBack.kill();
  await intact.end('SIGTERM');
  rmSync(rolledBack.dataDir, { recursive: true });
  cpSync(image, rolledBack.dataDir, { recursive: true });
  await Promise.all([rolledBack.start(), behind.start()]);
  await cluster.leader();
  await intact.start();

  await doctorSays(behind, `${intact.id}: has committed writes that the leader lacks`);
  expect((await raftInfo(intact.port)).raft_conditions).toMatch(/^diverged,fenced/);
  expect(await ask(intact.port, 'GET order')).toMatch(/^CLUSTERDOWN This node is fenced/);
  expect(await readFromRestored(cluster, intact, 'order')).toBe('1');
  await ask(intact.port, `RAFT.RESET ${intact.id}`);
  await doctorSays(behind, '3 of 3 voters are up: 1 more can fail');
  expect(new Set(await cluster.digests()).size).toBe(1);
});

it('a single node refuses a log that was cut within a record after its shutdown, and names the way out', async () => {
  const cluster = await started(Cluster.start(1), /E_LOG_CORRUPT/);
  const [node] = cluster.daemons as [Daemon];
  const log = join(node.dataDir, 'appendonlydir/appendonly.aof.1.incr.aof');
  await ask(node.port, 'SET order 1');
  const { size } = statSync(log);
  await ask(node.port, 'SET order 2');
  await node.end('SIGTERM');
  truncateSync(log, size + 10);
  await expect(node.start()).rejects.toThrow(/when this node shut down.*helios-cli restore/);
  expect(await readFromRestored(cluster, node, 'order')).toBe('1');
});

it('a single node accepts saved copies of its log, with a warning', async () => {
  const cluster = await started(Cluster.start(1));
  const [node] = cluster.daemons as [Daemon];
  const log = join(node.dataDir, 'appendonlydir');
  for (const order of ['1', '2']) {
    if (!node.running) await node.start();
    await ask(node.port, `SET order ${order}`);
    await node.end('SIGTERM');
    cpSync(log, join(cluster.directory, order), { recursive: true });
  }
  for (const order of ['1', '2']) {
    rmSync(log, { recursive: true });
    cpSync(join(cluster.directory, order), log, { recursive: true });
    await node.start();
    expect(await ask(node.port, 'SET order 3 GET')).toBe(order);
    expect(node.output).toContain('The log was replaced since the last shutdown');
    await node.end('SIGTERM');
  }
});

it('a single node whose directory was deleted refuses writes, and still serves reads', async () => {
  const cluster = await started(Cluster.start(1), /directory was deleted/);
  const [node] = cluster.daemons as [Daemon];
  await ask(node.port, 'SET order 1');
  rmSync(join(node.dataDir, 'appendonlydir'), { recursive: true });
  expect(await doctorSays(node, 'its data directory was deleted')).toContain('Do not restart it');
  expect(await ask(node.port, 'SET order 2')).toMatch(/^MISCONF/);
  await ask(node.port, 'SAVE');
  expect(await ask(node.port, 'GET order')).toBe('1');
});

it('a follower whose disk hangs blocks the removal of the healthy one, until a spare replaces it', async () => {
  const flags = ['-raft-replication=3', '-raft-replace-after=3s'];
  const cluster = await started(Cluster.start(4, flags, { command: FAULT_DAEMON }));
  const leader = await eventually('one member is a spare', async () => {
    const node = await cluster.leader();
    const { raft_voters: voters, raft_pending_change: change } = await raftInfo(node.port);
    return voters === '3' && change === 'none' && node;
  });
  const peers = (): Promise<string> => ask(leader.port, 'RAFT.LISTPEERS');
  const listed = await peers();
  const [hung, healthy] = cluster.daemons.filter(({ id }) => listed.includes(`${id} role=voter`));
  const spare = cluster.daemons.find(({ id }) => listed.includes(`${id} role=learner`))!;
  await spare.kill();
  await injectFault(hung!, 'stall');
  await ask(leader.port, 'SET order 1');
  await eventually('the leader knows', async () => (await peers()).includes('disk-stalled'));
  expect(await ask(leader.port, `RAFT.REMOVEPEER ${healthy!.id}`)).toMatch(
    /is degraded .*disk-stalled.* the cluster would stop/,
  );
  await spare.start();
  await eventually('the spare votes', async () =>
    (await peers()).includes(`${spare.id} role=voter`),
  );
  await injectFault(hung!, 'flow');
});

it('doctor advises a recovery when two of three volumes are lost, and the recovery works', async () => {
  const cluster = await started(Cluster.prepare(THREE_PEERS));
  const survivor = await cluster.leader();
  const wiped = cluster.others(survivor);
  await ask(survivor.port, 'SET order 1');
  await Promise.all(wiped.map((node) => node.kill()));
  for (const { dataDir } of wiped) rmSync(dataDir, { recursive: true });
  await Promise.all(wiped.map((node) => node.start()));
  for (const node of [survivor, wiped[0]!]) {
    const report = await doctorSays(node, '2 of 3 voters have lost their data');
    expect(report).toContain('run helios-cli recover');
    expect(report).not.toMatch(/firewall|do not use|catches up automatically/);
  }
  await eventually('the survivor is recovered', async () => {
    expect(await ask(survivor.port, `RAFT.RECOVER ${survivor.id}`)).not.toMatch(/^ERR/);
    return true;
  });
  expect(await ask(survivor.port, 'GET order')).toBe('1');
});

it('a clone of the leader is refused and reported', async () => {
  const cluster = await started(Cluster.prepare(THREE_PEERS));
  const leader = await cluster.leader();
  const [free] = await allocateNodes(join(cluster.directory, 'clone'), 1);
  const place = { ...free!, id: leader.id };
  cpSync(leader.dataDir, place.dataDir, {
    recursive: true,
    filter: (path) => !path.endsWith('.lock'),
  });
  const clone = new Daemon(place, memberFlags(place));
  cluster.daemons.push(clone);
  await clone.start();
  await doctorSays(leader, `${leader.id}: two processes have its identity`);
  expect(await ask(leader.port, 'SET order 1')).toBe('OK');
  expect((await raftInfo(clone.port)).raft_leader).toBe('');
});

it('expiring member certificates are reported, and a wiped member is told of an expired one', async () => {
  const directory = temporaryDirectory();
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const authority = certificate(directory, 'ca', null, 20.5);
  const flags = (node: number): string[] => {
    const { cert, key } = certificate(directory, `node-${node + 1}`, authority, 10.5);
    return [
      `-raft-tls-cert-file=${cert}`,
      `-raft-tls-key-file=${key}`,
      `-raft-tls-ca-file=${authority.cert}`,
    ];
  };
  const cluster = await started(
    Cluster.prepare(THREE_PEERS, flags, { env: { HELIOS_CLUSTER_SECRET: '' } }),
  );
  const leader = await cluster.leader();
  const wiped = cluster.others(leader)[0]!;
  const report = await doctorSays(leader, 'node-2: its member certificate expires in 10 days');
  expect(report).toContain('the CA of its member certificate expires in 20 days');
  await wiped.kill();
  rmSync(wiped.dataDir, { recursive: true });
  certificate(directory, wiped.id, authority, -1, Date.now() - 2 * 86_400_000);
  wiped.launch();
  await wiped.prints(`the member certificate of ${wiped.id}, or that of its CA, has expired`);
});

it('equally slow disks keep the leader, and a priority does not return leadership to a slow disk', async () => {
  const flags = (node: number): string[] => [
    `-raft-priority=${node === 0 ? 2 : 1}`,
    '-raft-election-timeout=2s',
  ];
  const cluster = await started(Cluster.prepare(THREE_PEERS, flags, { command: FAULT_DAEMON }));
  const [preferred, other] = cluster.daemons as [Daemon, Daemon];
  const writeUntilLeads = (leads: boolean) =>
    eventually('leadership moves', async () => {
      await ask(other.port, 'INCR n');
      return ((await cluster.leader()) === preferred) === leads;
    });
  const expectNoElection = async (): Promise<void> => {
    const { raft_term: term } = await raftInfo(other.port);
    for (let i = 0; i < 32; i++) await ask(preferred.port, 'INCR n');
    expect((await raftInfo(other.port)).raft_term).toBe(term);
  };
  await writeUntilLeads(true);
  await Promise.all(cluster.daemons.map((daemon) => injectFault(daemon, 'slow 250')));
  await expectNoElection();
  await Promise.all(cluster.others(preferred).map((daemon) => injectFault(daemon, 'slow 0')));
  await writeUntilLeads(false);
  await expectNoElection();
});

it('a follower with a slow disk is not ready, and clients with other addresses leave it', async () => {
  const flags = () => ['-raft-election-timeout=2s'];
  const cluster = await started(Cluster.prepare(THREE_PEERS, flags, { command: FAULT_DAEMON }));
  const [slow, healthy] = cluster.others(await cluster.leader()) as [Daemon, Daemon];
  const store = await connectStore(`valkey://127.0.0.1:${slow.port},127.0.0.1:${healthy.port}`);
  onTestFinished(() => store.close());
  const isConnectedTo = async ({ port }: Daemon) =>
    String(await store.command('info', 'server')).includes(`tcp_port:${port}\r`);
  expect(await isConnectedTo(slow)).toBe(true);

  await injectFault(slow, 'slow 300');
  await eventually('the client moves', async () => {
    await store.command('incr', 'n');
    return isConnectedTo(healthy);
  });
  await eventually('the node serves, but is not ready', async () => {
    expect(await ask(slow.port, 'SET order 1')).toBe('OK');
    return /^CLUSTERDOWN The disk .* much slower/.test(await ask(slow.port, 'RAFT.READY'));
  });

  await healthy.kill();
  await eventually('the quorum needs the slow node', async () => {
    return (await ask(slow.port, 'RAFT.READY')) === 'OK';
  });
});
