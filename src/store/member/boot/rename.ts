// Renames a single-node cluster's member to or from the default node ID. Its data becomes the first
// snapshot of a new cluster under the new ID. An interrupted rename starts over.

import { Machine } from '../../machine/machine.js';
import { loadDirectoryData, luaOf } from '../../offline/directory-data.js';
import { writeFirstSnapshot } from '../../offline/first-snapshot.js';
import type { MemberOptions } from '../../replica/group-context.js';
import { withValueFile } from '../../replica/open-value-file.js';
import { atlasSettings } from '../../settings/atlas-settings.js';
import type { Config } from '../../settings/load.js';
import { findBackup } from '../../storage/backup.js';
import { installStagedLog } from '../../storage/foreign-data.js';
import type { StableState } from '../../storage/stable-state.js';
import type { StableStore } from '../../storage/stable-store.js';
import { parseRoster } from '../../supervision/membership/member-addresses.js';

/** True if the ID has changed to or from the default, and the cluster has no other member. */
function needsRename(
  { raftNodeId, origins }: Config,
  { identity, membership, rejoining }: StableState,
): boolean {
  if (identity === null || identity.nodeId === raftNodeId || rejoining) return false;
  const { nodeId: oldId } = identity;
  const isAlone = parseRoster(membership).members.every(({ id }) => id === oldId);
  const wasUnnamed = oldId === atlasSettings.raftNodeId.fallback;
  return isAlone && (wasUnnamed || origins.raftNodeId.source === 'default');
}

export async function renameIfNeeded(options: MemberOptions, stable: StableStore): Promise<void> {
  const { config, commands, platform, logger, fatal } = options;
  const { clock, disk, entropy } = platform;
  const { dataDir, raftNodeId: nodeId, skipEntry } = config;
  const state = await stable.load();
  if (!needsRename(config, state)) return;
  const { uuid: owner, nodeId: oldId } = state.identity!;
  const lock = await disk.lock(`${dataDir}/helios.lock`);
  try {
    await installStagedLog(disk, dataDir);
    const data = await findBackup(disk, dataDir);
    if (!('directory' in data)) return;
    const machine = new Machine({ node: nodeId, incarnation: 0 }, luaOf(platform), commands);
    const store = {
      disk,
      clock,
      owner,
      directory: dataDir,
      fsync: 'every',
      onFatal: fatal,
    } as const;
    const clusterId = entropy.uuid();
    await withValueFile(machine.keyspace, platform, dataDir, async () => {
      await loadDirectoryData({ platform, skipEntry, logger }, data, machine);
      await writeFirstSnapshot(machine, { nodeId, clusterId, store, stable, now: clock.now() });
    });
    await stable.rename(nodeId);
    logger.info('Node renamed', { former: oldId, name: nodeId });
  } finally {
    await lock.release();
  }
}
