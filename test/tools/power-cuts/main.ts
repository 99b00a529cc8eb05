// Cuts the power of all members under load, on ext4 and XFS, with three members and with one. Each
// member must restart with its own log, and have every acknowledged write. Needs root and xfsprogs.

import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { Rng } from '../../../src/store/base/rng.js';
import { incrName } from '../../../src/store/storage/manifest.js';
import { RING_NAME } from '../../../src/store/storage/ring/frame.js';
import { scanRing } from '../../../src/store/storage/ring/scan-ring.js';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { ask, RespClient } from '../../harness/resp-client.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { Volume } from './volume.js';

const { values } = parseArgs({
  options: { cuts: { type: 'string', default: '50' }, seed: { type: 'string', default: '1' } },
});
const rng = new Rng(Number(values.seed));
const WRITERS = 4;
/** The first writer sends only large values, with pauses, so that most of them get a frame. */
const LARGE_BYTES_MAX = 2_000_000;
const PAUSE_MS_MAX = 200;

const logOf = ({ dataDir }: Daemon): string => `${dataDir}/appendonlydir`;

/** Writes until the first error. Returns the last acknowledged value of its counter. */
async function write({ port }: Daemon, writer: number): Promise<number> {
  const client = await RespClient.connect('127.0.0.1', port, 10_000);
  let acknowledged = 0;
  try {
    for (;;) {
      if (writer === 0) await sleep(rng.below(PAUSE_MS_MAX));
      const bytes = rng.below(writer === 0 ? LARGE_BYTES_MAX : 3000);
      const replies = await client.transaction([
        ['INCR', `counter:${writer}`],
        ['SET', `value:${writer}`, 'v'.repeat(bytes)],
      ]);
      acknowledged = Number(replies![0]);
    }
  } catch {
    client.close();
    return acknowledged;
  }
}

/** True if the segment has lost bytes that the ring has. */
function dependsOnRing(node: Daemon): boolean {
  const ring = scanRing(readFileSync(`${logOf(node)}/${RING_NAME}`));
  if (typeof ring === 'string') return false;
  const segment = readFileSync(`${logOf(node)}/${incrName(ring.segment)}`);
  return ring.frames.some(
    ({ offset, bytes }) => !bytes.equals(segment.subarray(offset, offset + bytes.length)),
  );
}

/** Returns the number of members that needed their ring. */
async function cutOnce(cluster: Cluster, volumes: readonly Volume[]): Promise<number> {
  const { daemons, ports } = cluster;
  const hasRing = (node: Daemon): boolean => existsSync(`${logOf(node)}/${RING_NAME}`);
  await eventually('every member has a ring', () => daemons.every(hasRing));
  const writers = Array.from({ length: WRITERS }, (_, i) => write(daemons[i % daemons.length]!, i));
  for (const policy of rng.below(3) === 0 ? ['no', 'always'] : []) {
    await sleep(200);
    for (const port of ports) await ask(port, `CONFIG SET appendfsync ${policy}`);
  }
  await sleep(300 + rng.below(1500));
  await Promise.all(volumes.map((volume) => volume.cutPower(rng.below(2) === 0)));
  await cluster.killAll();
  const counters = await Promise.all(writers);
  for (const volume of volumes) await volume.unmount().then(() => volume.mount());
  const dependent = daemons.filter(dependsOnRing).length;

  await cluster.startAll();
  await cluster.ready();
  for (const node of daemons) {
    assert.doesNotMatch(node.output, /rejoin|later writes are lost/);
    for (const [writer, acknowledged] of counters.entries()) {
      const stored = Number(await ask(node.port, `GET counter:${writer}`));
      const isComplete = stored === acknowledged || stored === acknowledged + 1;
      assert.ok(isComplete, `${node.id} has ${stored} of ${acknowledged} acknowledged writes`);
    }
  }
  return dependent;
}

async function drill(fileSystem: string, members: readonly number[]): Promise<void> {
  const cluster = await Cluster.prepare(members.map(() => members));
  const volumes = cluster.daemons.map(({ dataDir }) => new Volume(dataDir));
  try {
    for (const volume of volumes) await volume.format(fileSystem).then(() => volume.mount());
    await cluster.startAll();
    let recoveries = 0;
    for (let cut = 0; cut < Number(values.cuts); cut++)
      recoveries += await cutOnce(cluster, volumes);
    assert.ok(recoveries > 0, 'no power cut has removed anything from a segment');
    const result = `${values.cuts} power cuts lost nothing; ${recoveries} restarts needed the ring`;
    console.log(`${fileSystem}, cluster of ${members.length}: ${result}`);
  } finally {
    await cluster.killAll();
    await Promise.allSettled(volumes.map((volume) => volume.unmount()));
    // A member exits when its disk fails.
    for (const node of cluster.daemons) node.unexpectedExits.length = 0;
    await cluster.stop(/./);
  }
}

for (const fileSystem of ['ext4', 'xfs']) {
  await drill(fileSystem, [1]);
  await drill(fileSystem, [1, 2, 3]);
}
