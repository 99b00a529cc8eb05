// A background snapshot pauses between its slices only while the node has clients.

import { afterAll, expect, it } from 'vitest';
import { systemDisk } from '../../../../../src/platform/files/disk.js';
import { type Clock, systemClock } from '../../../../../src/platform/time/clock.js';
import { SnapshotWalk } from '../../../../../src/store/replica/snapshots/snapshot-walk.js';
import { SnapshotSink } from '../../../../../src/store/storage/snapshot-sink.js';
import { LoneMachine } from '../../../../harness/lone-machine.js';
import { removeTemporaryDirectories, temporaryDirectory } from '../../storage/store-fixture.js';

afterAll(removeTemporaryDirectories);

it('stops pausing on an idle node, and pauses again when clients return', async () => {
  const member = new LoneMachine();
  member.pipeline(Array.from({ length: 10_000 }, (_, i) => ['SET', `key:${i}`, 'value']));
  /** One letter per slice: p if a pause followed, and y if the snapshot only yielded. */
  let slices = '';
  let now = 0;
  const endSlice = (letter: string, resume: () => void): void => {
    slices += letter;
    now += 100;
    if (slices.length > 30) for (let i = 0; i < 10; i++) member.read('GET', 'key:1');
    resume();
  };
  const clock: Clock = Object.assign(Object.create(systemClock), {
    monotonic: () => ++now,
    after: (_ms: number, resume: () => void) => endSlice('p', resume),
    endOfTurn: (resume: () => void) => endSlice('y', resume),
  });
  const { machine, snapshotMeta } = member;
  const ports = {
    machine,
    disk: systemDisk,
    clock,
    logBytes: () => 0,
    logBytesMax: 1,
    logGrowthMax: 1,
  };
  const walk = new SnapshotWalk(ports, snapshotMeta, false);
  await walk.write(async () => new SnapshotSink(systemDisk, `${temporaryDirectory()}/dump.rdb`));
  expect(slices).toMatch(/^p{9,11}y{20,25}p+$/);
});
