// Checks when a whole node has a commit ring, and that older versions cannot start meanwhile.

import type { Config } from '../../../src/store/settings/load.js';
import { RING_NAME } from '../../../src/store/storage/ring/frame.js';
import { type EpisodeContext, expect, isServing, ScriptedClient, until } from './episode.js';
import type { SimHost } from './host.js';

const SEAL = '/data/raft/stable.seal';

export async function checkRingLifecycle(
  context: EpisodeContext,
  host: SimHost,
  config: Config,
): Promise<void> {
  const hasRing = (): boolean => host.disk.files().some((path) => path.endsWith(`/${RING_NAME}`));
  const refusesOlderVersions = (): boolean =>
    /HELIOS-STABLE\/5 .*\n$/.test(host.disk.inode(SEAL)!.readDurable(0).toString());
  const restart = async (changes: Partial<Config>, bytesLeft = Infinity): Promise<void> => {
    if (host.running) host.crash(true);
    await context.runFor(1, () => false);
    host.reconfigure({ ...config, ...changes });
    host.start();
    host.disk.faultState.bytesLeft = bytesLeft;
    await until(context, 'the node does not serve', () => isServing(host));
    await new ScriptedClient(context, host).call('INCR n');
    await context.runFor(5000, () => host.active!.components!.store.hasRing);
  };

  // The next start fails if the admission has reached the disk, and the log has not.
  await restart({ aofFsync: 'none' });
  await restart({ aofFsync: 'interval' });
  expect(!hasRing(), 'a node has a ring that it does not use');
  await restart({}, config.diskFreeMin + config.diskReserve + 2 ** 20);
  expect(!hasRing(), 'a ring takes scarce disk space');
  await restart({});
  expect(hasRing(), 'a node creates no ring');
  expect(refusesOlderVersions(), 'an older version could start without the ring');
  host.stop(false);
  await until(context, 'a shutdown hangs', () => !host.running);
  expect(!hasRing() && !refusesOlderVersions(), 'a clean shutdown leaves the ring');
}
