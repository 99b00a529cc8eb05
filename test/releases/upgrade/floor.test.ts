// No client is served below FLOOR_LEVEL: in new clusters, with older data, and beside 0.13.0.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { FLOOR_LEVEL } from '../../../src/base/feature-levels.js';
import { FEATURE_LEVEL } from '../../../src/store/commands/spec.js';
import { encodeRefusal, refusalOf } from '../../../src/store/peer/handshake.js';
import { allocateNodes, Cluster } from '../../harness/cluster.js';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { hasRelease, PREVIOUS_RELEASE, versionOptions } from '../../harness/releases.js';
import { REPOSITORY } from '../../harness/repository.js';
import { ask, raftInfo } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { cli } from '../../integration/cli/run-cli.js';
import { createMember } from './released-nodes.js';

type Three = [Daemon, Daemon, Daemon];

const EVERYONE = [1, 2, 3];
const WITHOUT_THIRD = '-raft-form-without=node-3';
const CAP = `-max-feature-level=${FLOOR_LEVEL}`;

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));

function unpack(release: string, name: 'one' | 'three'): string {
  const target = mkdtempSync(join(directory, `${release}-`));
  const file = join(REPOSITORY, `test/releases/fixtures/${release}-${name}.tgz`);
  execFileSync('tar', ['-xzf', file, '-C', target]);
  return join(target, name);
}

async function killedCluster(release: string): Promise<Cluster> {
  const data = unpack(release, 'three');
  const places = await allocateNodes(data, 3);
  const members = places.map((place) => createMember(REPOSITORY, place, places));
  const cluster = new Cluster(data, members);
  onTestFinished(() => cluster.stop());
  return cluster;
}

/** Only the first two members skip the third. */
async function prepareThree(flags: readonly string[], options = {}): Promise<Cluster> {
  const flagsOf = (node: number) => flags.filter((flag) => node < 2 || flag !== WITHOUT_THIRD);
  const cluster = await Cluster.prepare([EVERYONE, EVERYONE, EVERYONE], flagsOf, options);
  onTestFinished(() => cluster.stop());
  return cluster;
}

async function levelAt({ port }: Daemon): Promise<number> {
  return Number((await raftInfo(port)).raft_feature_level);
}

async function serves({ id, port }: Daemon): Promise<void> {
  await eventually(`${id} is ready`, async () => (await ask(port, 'RAFT.READY')) === 'OK');
}

function logFiles({ dataDir }: Daemon, ending = ''): Buffer[] {
  const log = join(dataDir, 'appendonlydir');
  const names = readdirSync(log).filter((name) => name.endsWith(ending));
  return names.map((name) => readFileSync(join(log, name)));
}

describe('older data', () => {
  it.each(['0.1.0', '0.4.0', '0.12.0'])(
    'of %s rises without an absent member, and a snapshot follows',
    async (release) => {
      const cluster = await killedCluster(release);
      const [first, second, third] = cluster.daemons as Three;
      await Promise.all([first.start(), second.start()]);
      expect(await ask(first.port, 'PFADD new-visitors ann')).toBe('1');
      for (const member of [first, second]) {
        expect(await levelAt(member)).toBe(FLOOR_LEVEL);
        await member.prints('Snapshot written');
      }
      await third.start();
      await eventually('the level rises', async () => (await levelAt(third)) === FEATURE_LEVEL);
      expect(new Set(await cluster.digests()).size).toBe(1);
    },
  );

  it('rises only to its cap after a restore, and then takes the settings of that level', async () => {
    const target = join(directory, 'restored');
    await cli(['restore', '--from', unpack('0.2.0', 'one'), '--data-dir', target]);
    const node = await startAlone(target, [CAP, '-reliable-pops=true']);
    onTestFinished(async () => void (await node.kill()));
    await serves(node);
    expect(await ask(node.port, 'CONFIG GET reliable-pops')).toContain('yes');
    expect(await levelAt(node)).toBe(FLOOR_LEVEL);
  });

  it('of 0.1.0 stays unchanged until the last member of that version has stopped', async () => {
    const [first, second, third] = (await killedCluster('0.1.0')).daemons as Three;
    const refusal = encodeRefusal(refusalOf('peer protocol version 7, this node speaks 4'));
    const standIn = createServer((socket) => socket.on('error', () => {}).end(refusal));
    await new Promise<void>((resolve) => standIn.listen(third.raftPort, '127.0.0.1', resolve));
    const before = logFiles(first);
    first.launch();
    await first.prints('running on node-3');
    expect(first.output).toContain('stop all members, then start them with the new version');
    expect(logFiles(first)).toEqual(before);
    standIn.close();
    await second.start();
    await serves(first);
  });
});

it('a cluster that forms without a peer has the level of its members, and takes no snapshot', async () => {
  const [first, second] = (await prepareThree([WITHOUT_THIRD])).daemons as Three;
  await Promise.all([first.start(), second.start()]);
  await serves(first);
  expect(await levelAt(first)).toBe(FEATURE_LEVEL);
  expect(logFiles(first, '.rdb')).toEqual([]);
});

describe.skipIf(!hasRelease(PREVIOUS_RELEASE))(`beside ${PREVIOUS_RELEASE}`, () => {
  const previous = versionOptions(PREVIOUS_RELEASE);
  const current = versionOptions('current');

  it('the first upgraded member raises a cluster that an absent member holds down', async () => {
    const cluster = await killedCluster('0.12.0');
    const formed = cluster.daemons.slice(0, 2);
    await Promise.all(formed.map((member) => member.restartAs(previous)));
    const leader = await cluster.leader();
    const follower = formed.find((member) => member !== leader)!;
    expect(await ask(leader.port, 'SET key value')).toBe('OK');
    expect(await levelAt(leader)).toBe(FLOOR_LEVEL - 1);
    await follower.restartAs(current);
    await serves(follower);
    expect(await levelAt(follower)).toBe(FLOOR_LEVEL);
    expect(await ask(leader.port, 'PFADD new-visitors ann')).toBe('1');
    await leader.restartAs(current);
    await cluster.daemons[2]!.start();
    await eventually('the level rises', async () => (await levelAt(leader)) === FEATURE_LEVEL);
    expect(await ask(leader.port, 'GET key')).toBe('value');
  });

  it('an upgraded member waits while the others hold the level below the floor', async () => {
    const cluster = await Cluster.prepare(
      [EVERYONE, EVERYONE, EVERYONE],
      (node) => (node === 0 ? [] : ['-max-feature-level=11']),
      previous,
    );
    onTestFinished(() => cluster.stop());
    await cluster.startAll();
    await cluster.ready();
    const [first, ...others] = cluster.daemons as Three;
    await first.restartAs({ ...current, printsWhenOpen: 'max_feature_level on node-2, node-3' });
    for (const member of others) {
      expect(await levelAt(member)).toBe(11);
      expect(await ask(member.port, 'CONFIG SET max-feature-level 12')).toBe('OK');
    }
    await serves(first);
    expect(await levelAt(first)).toBe(FLOOR_LEVEL);
  });

  it('a skipped peer that arrives with the previous release is told to upgrade', async () => {
    const [first, second, third] = (await prepareThree([WITHOUT_THIRD])).daemons as Three;
    await Promise.all([first.start(), second.start()]);
    await serves(first);
    await third.restartAs(previous);
    await third.prints('upgrade node-3');
    await third.restartAs(current);
    await serves(third);
  });

  it('a new cluster with a cap accepts that peer, and can be rolled back', async () => {
    const cluster = await prepareThree([WITHOUT_THIRD, CAP]);
    const [first, second, third] = cluster.daemons as Three;
    await Promise.all([first.start(), second.start()]);
    await serves(first);
    expect(await ask(first.port, 'SET key value')).toBe('OK');
    for (const member of [third, second, first]) {
      await member.restartAs(previous);
      await serves(member);
      expect(await ask(member.port, 'GET key')).toBe('value');
    }
  });
});
