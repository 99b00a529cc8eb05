// A mail backlog that is larger than the store's memory: a small run of `npm run tool --
// disk-backlog`, and the upgrade of a full queue.

import { expect, it, onTestFinished } from 'vitest';
import { Deployment, infoOf } from '../tools/disk-backlog/deployment.js';
import { MESSAGE_BYTES } from '../tools/disk-backlog/mail.js';

const MEMORY = '-memory-capacity=8mb';
/** The default is 0 if the temporary directory is in memory. */
const DISK = '-disk-capacity=200mb';
const MESSAGES = 300;
const stepTimeoutMs = 90_000;

function diskIsInUse(deployment: Deployment): Promise<void> {
  return deployment.waitForMembers('the disk counts', (info) => Number(info.disk_hard_limit) > 0);
}

it('a backlog larger than memory survives crashes, a restore and a slot migration', async () => {
  const flags = [MEMORY, DISK, '-raft-election-timeout=2s'];
  const deployment = await Deployment.start({ flags, stepTimeoutMs });
  onTestFinished(() => deployment.stop());
  await diskIsInUse(deployment);
  await deployment.startMailNode();
  expect(await deployment.fill(MESSAGES)).toBe('');
  await deployment.crashAll();
  await deployment.backUp();
  await deployment.restore();
  const info = await infoOf(await deployment.migrate());
  expect(Number(info.external_bytes)).toBeGreaterThan(MESSAGES * MESSAGE_BYTES);
  await deployment.drain();
}, 300_000);
