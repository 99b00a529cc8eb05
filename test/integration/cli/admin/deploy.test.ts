// What helios-cli deploy finds out before it acts: the state of a data directory, and whether the
// command line means the cluster of the deployment directory.

import { mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { readProfile } from '../../../../src/cli/frame/profile.js';
import { findMismatch } from '../../../../src/deploy/cluster/named-cluster.js';
import { closePorts, openPort, probePort } from '../../../../src/deploy/hosts/port-probe.js';
import { summarizeData } from '../../../../src/deploy/restore/data-summary.js';
import { describePath, newerDataIn } from '../../../../src/deploy/restore/restore-source.js';
import { RESTORE_MARKER_FILE } from '../../../../src/store/storage/restore-mark.js';
import { startAlone } from '../../../harness/daemon.js';
import { freePort } from '../../../harness/ports.js';
import { ask, raftInfo } from '../../../harness/resp-client.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));

it('tells its own listener from another program, and frees the port', async () => {
  const at = { host: '127.0.0.1', port: await freePort() };
  onTestFinished(closePorts);
  expect([await openPort(at, 'ours'), await openPort(at, 'again')]).toEqual(['', 'EADDRINUSE']);
  for (const greeting of ['ours', '']) expect(await probePort(at, greeting)).toBe('');
  for (const greeting of ['theirs', 'ours, too'])
    expect(await probePort(at, greeting)).toContain('another program');
  closePorts();
  expect(await probePort(at, '')).toBe('ECONNREFUSED');
});

it('notices that the file of an earlier restore has other contents', async () => {
  const file = join(directory, 'dump.rdb');
  const write = async (contents: string) => {
    writeFileSync(file, contents);
    return (await describePath(file))!;
  };
  const origin = { cluster: 'a', source: '', last: { index: 0, time: 0 }, ...(await write('old')) };
  expect(newerDataIn([await write('old')], origin)).toBe('');
  expect(newerDataIn([await write('new')], origin)).toBe(`${file} has changed`);
});

it.each([
  ['source:5', ''],
  ['source:6 source:4', 'source:6'],
  ['source:5 stranger:9', ''],
  ['stranger:9', 'stranger:9'],
  ['restored:9 source:6', 'source:6'],
  ['restored:9 stranger:9', ''],
])('after a restore up to entry 5, the newer data in the backups %s is "%s"', (titles, newer) => {
  const items = titles.split(' ').map((title) => {
    const [cluster = '', index] = title.split(':');
    return { kind: 'backup', title, cluster, last: { index: Number(index), time: 1 } } as const;
  });
  const origin = { cluster: 'restored', source: 'source', last: { index: 5, time: 1 } };
  expect(newerDataIn(items, origin).split(' ')[0]).toBe(newer);
});

it('reads the cluster and the last write of a running, crashed or damaged node', async () => {
  const data = join(directory, 'data');
  const summary = () => summarizeData({ data, raft: join(data, 'raft') });
  expect(await summary()).toBeNull();
  const node = await startAlone(data);
  onTestFinished(async () => void (await node.kill()));
  await ask(node.port, 'SET a 1');
  const cluster = (await raftInfo(node.port)).raft_cluster_id;
  const first = (await summary())!.lastWrite!;
  await ask(node.port, 'SET a 2');
  await node.kill();
  const { lastWrite, ...rest } = (await summary())!;
  expect(rest).toMatchObject({ cluster, damage: '', mayHideWrites: false });
  expect(lastWrite!.index).toBeGreaterThan(first.index);
  expect(await summarizeData({ data, raft: join(data, 'missing') })).toMatchObject({ cluster });

  await node.start();
  await ask(node.port, 'GET a');
  expect((await summary())!.lastWrite, 'a restart is not a write').toEqual(lastWrite);
  await node.endWithSnapshot();
  renameSync(join(data, 'raft'), join(directory, 'raft'));
  expect((await summary())!.cluster).toBe(cluster);
  expect((await summary())!.lastWrite!.index).toBeGreaterThanOrEqual(lastWrite!.index);

  renameSync(join(directory, 'raft'), join(data, 'raft'));
  await node.start();
  await ask(node.port, 'SET a 3');
  await node.kill();
  const log = join(data, 'appendonlydir');
  const damage = (suffix: string): void => {
    for (const name of readdirSync(log).filter((each) => each.endsWith(suffix)))
      writeFileSync(join(log, name), 'damaged'.repeat(100));
  };
  writeFileSync(join(data, RESTORE_MARKER_FILE), '');
  expect(await summary()).toMatchObject({
    damage: 'a restore is unfinished',
    mayHideWrites: false,
  });
  rmSync(join(data, RESTORE_MARKER_FILE));
  expect((await summary())!.snapshotLevel).toBeGreaterThan(8);
  writeFileSync(join(log, 'helios.ring'), 'damaged');
  expect(await summary()).toMatchObject({
    damage: expect.stringMatching(/ring/),
    mayHideWrites: true,
  });
  rmSync(join(log, 'helios.ring'));
  damage('.rdb');
  expect(await summary()).toMatchObject({
    damage: expect.stringMatching(/./),
    mayHideWrites: false,
  });
  damage('.aof');
  expect(await summary()).toMatchObject({ lastWrite: null, mayHideWrites: true });
  for (const name of readdirSync(log)) writeFileSync(join(log, name), 'damaged');
  expect(await summary()).toMatchObject({
    lastWrite: null,
    damage: expect.stringMatching(/damaged/),
    mayHideWrites: true,
  });
});

describe('the cluster that the command line names', () => {
  const profileOf = (name: string): string => join(directory, name, 'profile.yaml');
  const PROFILES = [
    ['own', 'a.test', 'AAAA'],
    ['balancer', 'balancer.test', 'AAAA'],
    ['twin', 'a.test', 'BBBB'],
    ['system-ca', 'a.test', ''],
    ['staging', 'staging.test', 'CCCC'],
  ] as const;

  beforeAll(() => {
    for (const [name, host, ca] of PROFILES) {
      mkdirSync(join(directory, name));
      writeFileSync(profileOf(name), `url: valkeys://${host}\n${ca && 'cacert: ca.pem\n'}`);
      const pem = `-----BEGIN CERTIFICATE-----\n${ca}\n-----END CERTIFICATE-----\n`;
      writeFileSync(join(directory, name, 'ca.pem'), pem);
    }
  });

  it.each([
    ['deploy', 'profile', 'staging', 'refused'],
    ['uninstall', 'profile', 'staging', 'refused'],
    ['uninstall --dir', 'profile', 'staging', 'warned'],
    ['uninstall', 'profile', 'own', 'accepted'],
    ['uninstall', 'profile', 'balancer', 'accepted'],
    ['uninstall', 'profile', 'twin', 'refused'],
    ['deploy', 'profile', 'twin', 'accepted'],
    ['uninstall', 'profile', 'system-ca', 'accepted'],
    ['uninstall', 'variable', 'staging', 'refused'],
    ['deploy', 'variable', 'staging', 'warned'],
    ['uninstall --dir', 'variable', 'staging', 'accepted'],
    ['uninstall', 'variable', 'missing', 'accepted'],
    ['uninstall', 'host', 'staging.test', 'refused'],
    ['uninstall', 'host', 'A.test', 'accepted'],
    ['uninstall', 'url', 'valkeys://staging.test', 'refused'],
  ])('%s with the %s %s is %s', async (command, kind, name, expected) => {
    const value = ['host', 'url'].includes(kind) ? name : profileOf(name);
    const named = kind === 'variable' ? {} : { [kind]: value };
    const mismatch = await findMismatch(
      { ...named, ambientProfile: kind === 'variable' ? value : undefined },
      {
        goal: command === 'deploy' ? 'deploy' : 'uninstall',
        restore: null,
        hasDefaultDirectory: !command.includes('--dir'),
      },
      { path: 'own', profile: await readProfile(profileOf('own')), hosts: ['a.test'] },
    );
    const verdict = mismatch?.isRefused ? 'refused' : 'warned';
    expect(mismatch === null ? 'accepted' : verdict).toBe(expected);
  });
});
