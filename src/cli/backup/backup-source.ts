// Opens the --from of the subcommands that read backups. A deployment directory stands for the
// backups of its cluster, wherever they are.

import { basename, dirname } from 'node:path';
import { isMeantAsUrl } from '../../base/addresses/backup-location.js';
import type { NodeFolder } from '../../deploy/files/node-folder.js';
import { DeploymentDirectory, STATE_FILE } from '../../deploy/init/directory.js';
import { systemDisk } from '../../platform/files/disk.js';
import { hasBackups, noBackupsError } from '../../store/backup/catalogue.js';
import { withKeys } from '../../store/backup/encryption.js';
import { isBackupName } from '../../store/backup/names.js';
import { openSource } from '../../store/backup/open-target.js';
import type { BackupTarget } from '../../store/backup/target.js';
import { CliError } from '../frame/errors.js';
import type { CliSession } from '../frame/session.js';
import type { Flags } from '../frame/subcommand.js';
import { readBackupKeys } from './backup-keys.js';

/** Like withBackupSource(), with the keys of --identity and of a deployment directory. */
export async function withReadableBackups<T>(
  session: CliSession,
  given: Flags,
  use: (place: BackupTarget) => Promise<T>,
  onUnreachable?: (problem: string) => void,
): Promise<T> {
  const from = String(given.from);
  const directory = directoryOf(from);
  const keys = await readBackupKeys({
    files: (given.identity ?? []) as readonly string[],
    variable: session.variable,
    directory: directory.has(STATE_FILE) ? directory.path : undefined,
    warn: (problem) => session.terminal.error(`Warning: ${problem}`),
  });
  return withBackupSource(session, from, (place) => use(withKeys(place, keys)), onUnreachable);
}

function directoryOf(from: string): DeploymentDirectory {
  return new DeploymentDirectory(isBackupName(basename(from)) ? dirname(from) : from);
}

/** Calls `onUnreachable` for each host whose backups are missing from the location. */
export async function withBackupSource<T>(
  session: CliSession,
  from: string,
  use: (place: BackupTarget) => Promise<T>,
  onUnreachable = (problem: string): void => session.terminal.error(`Warning: ${problem}`),
): Promise<T> {
  const directory = directoryOf(from);
  if (!directory.has(STATE_FILE)) return use(await openSource(from, systemDisk, session.variable));
  const { readNodeFolders } = await import('../../deploy/files/node-folder.js');
  return withNodeBackups(session, from, readNodeFolders(directory), use, onUnreachable);
}

/** `from` is the deployment directory, or one backup in it. */
export async function withNodeBackups<T>(
  session: CliSession,
  from: string,
  folders: readonly NodeFolder[],
  use: (place: BackupTarget) => Promise<T>,
  onUnreachable: (problem: string) => void,
): Promise<T> {
  const { HostBackups } = await import('../../deploy/backup/host-backups.js');
  const only = isBackupName(basename(from)) ? basename(from) : '';
  const nodes = folders.filter(({ backupTo }) => backupTo !== '');
  const bucket = nodes.find(({ backupTo }) => isMeantAsUrl(backupTo));
  const useIfFilled = async (place: BackupTarget): Promise<T> => {
    if (!(await hasBackups(place))) throw await noBackupsError(place);
    return use(place);
  };
  if (bucket !== undefined) {
    if (nodes.some(({ backupTo }) => backupTo !== bucket.backupTo)) {
      throw new CliError(
        'the nodes have different values of backup_to; pass one of them to --from',
      );
    }
    const { openNodeBucket } = await import('../../deploy/backup/node-bucket.js');
    return useIfFilled(await openNodeBucket(bucket, only, session.variable));
  }
  const place = new HostBackups(from.replace(/(?<=.)\/+$/, ''));
  try {
    for (const node of nodes) await place.addHost(node, only);
    if (only === '' || !(await hasBackups(place))) {
      for (const problem of place.unreachable) onUnreachable(problem);
    }
    return await useIfFilled(place);
  } finally {
    place.close();
  }
}
