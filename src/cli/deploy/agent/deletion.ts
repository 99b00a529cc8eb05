// Deletes data and backups. It runs as the service user, so a wrong path harms no other program.

import { isBackupName } from '../../../store/backup/names.js';
import { asServiceUser } from './service-user.js';
import { outputOf, runProgram } from './system.js';

/** The directory itself stays, because it may be a mount point. So do backups below it. */
export function deleteData(directory: string, backupDirectory: string): Promise<void> {
  return deleteEntries(directory, (name) => {
    const holdsBackups = `${backupDirectory}/`.startsWith(`${directory}/${name}/`);
    return !holdsBackups && !isBackup(name) && name !== 'lost+found';
  });
}

export function deleteBackups(directory: string): Promise<void> {
  return deleteEntries(directory, isBackup);
}

function isBackup(name: string): boolean {
  return isBackupName(name) || /^before-\d+\.\d+\.\d+/.test(name);
}

async function deleteEntries(directory: string, matches: (name: string) => boolean): Promise<void> {
  const user = await asServiceUser();
  // Without the account, no node has ever run here.
  if (user.length === 0) return;
  if ((await runProgram([...user, 'test', '-d', directory])).status !== 0) return;
  const names = (await outputOf(...user, 'ls', '-A', directory)).split('\n').filter(Boolean);
  for (const name of names.filter(matches))
    await outputOf(...user, 'rm', '-rf', '--one-file-system', `${directory}/${name}`);
}
