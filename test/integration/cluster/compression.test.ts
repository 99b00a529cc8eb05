// The log and snapshots are compressed between zones only. The kernel counts the bytes.

import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { ask } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';

const VALUE_BYTES = 400_000;
const VALUES = 25;
const BYTES = VALUES * VALUE_BYTES;
const FLAGS = [
  [
    '-availability-zone=a',
    '-raft-compression',
    '-raft-priority=9',
    '-log-history-size=0',
    '-raft-snapshot-threshold=0',
  ],
  ['-availability-zone=a', '-raft-compression'],
  ['-availability-zone=b', '-raft-compression'],
  ['-availability-zone=b'],
];

/** Bytes that the process has read or written, on sockets and files. */
function ioBytes({ pid }: Daemon, name: 'rchar' | 'wchar'): number {
  return Number(new RegExp(`${name}: (\\d+)`).exec(readFileSync(`/proc/${pid}/io`, 'utf8'))![1]);
}

describe.skipIf(process.platform !== 'linux')('members in two zones', () => {
  let cluster: Cluster;
  let leader: Daemon;
  let remote: Daemon;

  async function writeAt({ port }: Daemon): Promise<void> {
    for (let i = 0; i < VALUES; i++) {
      const value = ''.padEnd(VALUE_BYTES, `value-${i}-at-${port}`);
      expect(await ask(port, `SET key:${i} ${value}`)).toBe('OK');
    }
  }

  async function expectEqualData(): Promise<void> {
    expect(new Set(await cluster.digests()).size).toBe(1);
  }

  beforeAll(async () => {
    cluster = await Cluster.prepare(
      FLAGS.map(() => [1, 2, 3, 4]),
      (node) => FLAGS[node]!,
    );
    leader = cluster.daemons[0]!;
    remote = cluster.daemons[2]!;
    await cluster.startAll();
    await eventually('the preferred member leads', async () => (await cluster.leader()) === leader);
    await cluster.ready();
  });
  afterAll(() => cluster.stop());

  test('compress writes and the log between zones, only if both ends turn that on', async () => {
    const before = cluster.daemons.map((daemon) => ioBytes(daemon, 'rchar'));
    await writeAt(remote);
    await expectEqualData();
    const read = cluster.daemons.map((daemon, i) => ioBytes(daemon, 'rchar') - before[i]!);
    // The remote member reads the values once, from its client.
    expect(read.map((bytes) => Math.round(bytes / BYTES))).toEqual([0, 1, 1, 1]);
  });

  test('compress a snapshot for the other zone', async () => {
    await remote.kill();
    await writeAt(leader);
    expect(await ask(leader.port, 'SAVE')).toBe('OK');
    const before = ioBytes(leader, 'wchar');
    await remote.start();
    await eventually('it has the snapshot', async () =>
      remote.output.includes('Snapshot installed'),
    );
    await cluster.ready();
    await expectEqualData();
    expect(ioBytes(leader, 'wchar') - before).toBeLessThan(BYTES / 4);
  });
});
