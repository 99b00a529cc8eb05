// Finds and deletes old data and backups. It runs as the service user, so a wrong path harms no
// other program.

import { DESCRIPTION, isBackupName } from '../../store/backup/names.js';
import { findClearTextUpgradeBackups } from '../../store/backup/upgrade-backups.js';
import type { OwnedBackup } from '../hosts/protocol.js';
import { asServiceUser } from './service-user.js';
import { listDirectory, outputOf, runProgram } from './system.js';

const BEFORE_UPGRADE = /^before-\d+\.\d+\.\d+/;

/** The directory itself stays, because it may be a mount point. So do backups below it. */
export async function deleteData(directory: string, backupDirectory: string): Promise<void> {
  const stays = (name: string): boolean =>
    `${backupDirectory}/`.startsWith(`${directory}/${name}/`) ||
    isBackupName(name) ||
    BEFORE_UPGRADE.test(name) ||
    name === 'lost+found';
  await remove(
    directory,
    (await namesIn(directory)).filter((name) => !stays(name)),
  );
}

/** Includes the backups that were taken before upgrades. */
export async function listBackupOwners(directory: string): Promise<OwnedBackup[]> {
  const entries = await namesIn(directory);
  const names = entries.filter(isBackupName);
  for (const folder of entries.filter((name) => BEFORE_UPGRADE.test(name)))
    names.push(...(await namesIn(`${directory}/${folder}`)).map((name) => `${folder}/${name}`));
  const user = await asServiceUser();
  const backups: OwnedBackup[] = [];
  for (const name of names) {
    const { out } = await runProgram([...user, 'cat', `${directory}/${name}/${DESCRIPTION}`]);
    backups.push({ name, cluster: /"cluster":\s*"([^"]*)"/.exec(out)?.[1] ?? '' });
  }
  return backups;
}

export function clearTextUpgradeBackups(directory: string): Promise<string[]> {
  // After becomeServiceUser(), the agent cannot switch users again.
  const list = process.getuid!() === 0 ? namesIn : listDirectory;
  return findClearTextUpgradeBackups(directory, async (folder) => list(`${directory}/${folder}`));
}

export async function deleteBackups(directory: string, names: readonly string[]): Promise<void> {
  await remove(directory, names);
  // rmdir leaves a folder that still has another cluster's backups.
  for (const folder of (await namesIn(directory)).filter((name) => BEFORE_UPGRADE.test(name)))
    await runProgram([...(await asServiceUser()), 'rmdir', `${directory}/${folder}`]);
}

async function namesIn(directory: string): Promise<string[]> {
  const user = await asServiceUser();
  // Without the account, no node has ever run here.
  if (user.length === 0) return [];
  if ((await runProgram([...user, 'test', '-d', directory])).status !== 0) return [];
  return (await outputOf(...user, 'ls', '-A', directory)).split('\n').filter(Boolean);
}

async function remove(directory: string, names: readonly string[]): Promise<void> {
  const user = await asServiceUser();
  for (const name of names)
    await outputOf(...user, 'rm', '-rf', '--one-file-system', `${directory}/${name}`);
}
