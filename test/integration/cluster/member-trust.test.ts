// Peer authentication with a shared secret or a private CA. Both are rotated under load.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type Certificate, certificate } from '../../harness/certificates.js';
import { allocateNodes, Cluster, peerList } from '../../harness/cluster.js';
import { Daemon, memberFlags } from '../../harness/daemon.js';
import { addPeer, waitForVoters } from '../../harness/membership.js';
import { hasPrograms } from '../../harness/programs.js';
import { ask } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { Load, verifyWrites } from './load.js';

const UNTRUSTED = 'do not have the same secret';

let cluster: Cluster;
let load: Load | null = null;
afterEach(async () => {
  await load?.stop();
  load = null;
  await cluster?.stop();
});

/** Starts `count` members. `flagsOf` creates a member's credential files and returns its flags. */
async function start(
  count: number,
  flagsOf: (id: string, directory: string) => readonly string[],
): Promise<void> {
  const directory = temporaryDirectory();
  const places = await allocateNodes(directory, count);
  const env = { HELIOS_RAFT_PEERS: peerList(places) };
  const daemons = places.map((place) => {
    return new Daemon(place, [...memberFlags(place), ...flagsOf(place.id, directory)], { env });
  });
  cluster = new Cluster(directory, daemons);
  await cluster.startAll();
}

/** For each member in turn, calls `change` to update its files and then sends SIGHUP. */
async function reloadAll(change: (daemon: Daemon) => void): Promise<void> {
  for (const daemon of cluster.daemons) {
    change(daemon);
    process.kill(daemon.pid, 'SIGHUP');
    await sleep(300);
  }
}

/** Starts node-4 with these flags, and returns the leader's reply to adding it. */
async function addFourthNode(flags: readonly string[]): Promise<string> {
  await cluster.daemons[3]?.kill();
  const leader = await cluster.leader();
  const [place] = await allocateNodes(join(cluster.directory, 'more'), 1);
  const late = { ...place!, id: 'node-4' };
  const node = new Daemon(late, [...memberFlags(late), '-raft-bootstrap-grace=1s', ...flags]);
  cluster.daemons[3] = node;
  await node.start();
  return addPeer(leader, node);
}

async function expectNoFailedWrites(): Promise<void> {
  await eventually('the clients have written enough', () => load!.acknowledged > 20);
  const tally = await load!.stop();
  expect(tally.maybePushed.size + tally.unknownIncrements).toBe(0);
  expect(await verifyWrites(cluster.ports[0]!, tally)).toEqual({ lost: [], doubled: [] });
}

it('the secret rotates under load without a failed command', async () => {
  const fileOf = (id: string, directory = cluster.directory) => join(directory, `${id}.secret`);
  await start(3, (id, directory) => {
    writeFileSync(fileOf(id, directory), 'the first secret\n');
    return [`-cluster-secret-file=${fileOf(id, directory)}`];
  });
  load = new Load(cluster.ports, 2);
  const rotateTo = (text: string) => reloadAll(({ id }) => writeFileSync(fileOf(id), text));
  await rotateTo('the second secret,the first secret\n');
  await rotateTo('the second secret\n');
  await expectNoFailedWrites();
  expect(await addFourthNode(['-cluster-secret=the first secret'])).toContain(UNTRUSTED);
  expect(await addFourthNode(['-cluster-secret=the second secret'])).toContain('is a learner');
});

describe.skipIf(!hasPrograms('openssl'))('peer certificates with a private CA', () => {
  let authority: Certificate;

  function flags(id: string, directory: string, signer = authority): string[] {
    const own = certificate(directory, id, signer);
    return [
      `-raft-tls-key-file=${own.key}`,
      `-raft-tls-cert-file=${own.cert}`,
      `-raft-tls-ca-file=${signer.cert}`,
    ];
  }

  beforeEach(() =>
    start(3, (id, directory) => {
      if (id === 'node-1') authority = certificate(directory, 'authority');
      return flags(id, directory);
    }),
  );

  it('are rejected if another CA issued them', async () => {
    const { directory } = cluster;
    const other = certificate(directory, 'other-authority');
    expect(await addFourthNode(flags('node-4', directory, other))).toContain(UNTRUSTED);
    expect(await addFourthNode(flags('node-4', directory))).toContain('is a learner');
  });

  it('authenticate members, even after renewal under load', async () => {
    const leader = await cluster.leader();
    await waitForVoters(leader, 3);
    const keys = async () =>
      [...(await ask(leader.port, 'RAFT.LISTPEERS')).matchAll(/key=([0-9a-f]+)/g)].map(
        ([, key]) => key,
      );
    const before = await keys();
    expect(new Set(before).size).toBe(3);
    load = new Load(cluster.ports, 2);
    await reloadAll(({ id }) => certificate(cluster.directory, id, authority));
    await eventually('the roster has the new keys', async () => {
      return (await keys()).every((key) => !before.includes(key));
    });
    await expectNoFailedWrites();
    await cluster.killAll();
    await cluster.startAll();
    await cluster.ready();
    expect(await ask(leader.port, 'SET after 1')).toBe('OK');
  });
});
