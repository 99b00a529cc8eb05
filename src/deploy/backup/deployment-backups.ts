// Opens the backups of a deployment's cluster, on its hosts or in its bucket.

import { basename, dirname } from 'node:path';
import { isMeantAsUrl } from '../../base/addresses/backup-location.js';
import type { DeploymentBackups } from '../../cli/backup/backup-source.js';
import { CliError } from '../../cli/frame/errors.js';
import type { CliSession } from '../../cli/frame/session.js';
import { hasBackups, noBackupsError } from '../../store/backup/catalogue.js';
import { isBackupName } from '../../store/backup/names.js';
import type { BackupTarget } from '../../store/backup/target.js';
import type { NodeFolder } from '../files/node-folder.js';
import { DeploymentDirectory, STATE_FILE } from '../init/directory.js';

export const DEPLOYMENT_BACKUPS: DeploymentBackups = {
  findDirectory(from) {
    const directory = directoryOf(from);
    return directory.has(STATE_FILE) ? directory.path : undefined;
  },
  async open(session, from, use, onUnreachable) {
    const { readNodeFolders } = await import('../files/node-folder.js');
    return withNodeBackups(session, from, readNodeFolders(directoryOf(from)), use, onUnreachable);
  },
};

function directoryOf(from: string): DeploymentDirectory {
  return new DeploymentDirectory(isBackupName(basename(from)) ? dirname(from) : from);
}

/** `from` is the deployment directory, or one backup in it. */
export async function withNodeBackups<T>(
  session: CliSession,
  from: string,
  folders: readonly NodeFolder[],
  use: (place: BackupTarget) => Promise<T>,
  onUnreachable: (problem: string) => void,
): Promise<T> {
  const { HostBackups } = await import('./host-backups.js');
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
    const { openNodeBucket } = await import('./node-bucket.js');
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
