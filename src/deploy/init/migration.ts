// Brings a deployment directory of an earlier version to the present layout. The changes are only
// staged, so they reach the disk with the first command that succeeds in changing the directory.

import { packagePath } from '../../platform/process.js';
import { atlasSettings } from '../../store/settings/atlas-settings.js';
import { SHARED_DROP_INS } from '../files/units.js';
import type { DeploymentDirectory } from './directory.js';
import { INVENTORY_FILE, Inventory, parseLogin } from './inventory.js';
import { configNameOf, NodeConfig } from './node-config.js';
import {
  type NodeRecord,
  RECORDS_FILE,
  readNodeRecords,
  stageNodeRecords,
} from './node-records.js';
import { deployScript } from './templates.js';

/** `folders` has the names of the folders that `init` has generated. Safe to repeat. */
export function stageMigration(directory: DeploymentDirectory, folders: readonly string[]): void {
  if (!directory.has(RECORDS_FILE)) {
    const records = recordsOfHostFiles(directory, folders);
    stageNodeRecords(directory, records);
    for (const { id } of records) directory.stageRemoval(`${id}/host`);
  }
  const listed = readNodeRecords(directory).filter(({ state }) => state === 'listed');
  if (!directory.has(INVENTORY_FILE)) {
    const inventory = new Inventory();
    for (const node of listed) inventory.add(node);
    directory.stage(INVENTORY_FILE, inventory.text);
  }
  for (const node of listed) mergeSharedDropIns(directory, node);
  replaceInstallScript(directory);
}

/** Version 0.5.0 kept part of each unit in drop-ins that apply to every unit named helios-*. */
function mergeSharedDropIns(directory: DeploymentDirectory, { id, role }: NodeRecord): void {
  const folder = `${id}/systemd/${SHARED_DROP_INS}`;
  const unit = `${id}/systemd/helios-${role === 'mail' ? 'smtp' : 'atlasd'}.service`;
  const files = directory.filesIn(folder).sort();
  if (files.length === 0 || !directory.has(unit)) return;
  const parts = [unit, ...files.filter((name) => name.endsWith('.conf'))];
  directory.stage(unit, parts.map((name) => directory.read(name)).join('\n'));
  directory.stageRemoval(folder);
}

/** The deploy.sh of version 0.5.0 verifies nothing. A copy keeps the operator's edits. */
function replaceInstallScript(directory: DeploymentDirectory): void {
  const script = directory.has('deploy.sh') ? directory.read('deploy.sh') : '';
  if (!script.includes('install.sh')) return;
  directory.stage('deploy-0.5.0.sh', script);
  directory.stage('deploy.sh', deployScript(packagePath('bin/helios-cli')));
}

/**
 * Before version 0.7.0, each folder named its host, and deleting the folder retired the node. Nodes
 * whose peer lists overlap form a shard.
 */
function recordsOfHostFiles(
  directory: DeploymentDirectory,
  folders: readonly string[],
): NodeRecord[] {
  const ids = (kind: string): string[] =>
    folders.filter((id) => id.startsWith(kind) && directory.has(id));
  const loginOf = (id: string) => parseLogin(directory.read(`${id}/host`).trim());
  const shards: Set<string>[] = [];
  const stores = ids('node-').map((id): NodeRecord => {
    const settings = directory.has(configNameOf(id))
      ? new NodeConfig(directory, id).settings
      : null;
    const peers = settings?.value(atlasSettings.raftPeers).map((peer) => peer.id) ?? [];
    const names = [id, ...peers];
    let at = peers.length === 0 ? 0 : shards.findIndex((set) => names.some((it) => set.has(it)));
    if (at < 0) at = shards.length;
    shards[at] = new Set([...(shards[at] ?? []), ...names]);
    const role = settings?.value(atlasSettings.raftRole) ?? 'voter';
    return { id, ...loginOf(id), role, shard: at + 1, state: 'listed' };
  });
  const mail = ids('mail-').map(
    (id): NodeRecord => ({ id, ...loginOf(id), role: 'mail', shard: 0, state: 'listed' }),
  );
  return [...stores, ...mail];
}
