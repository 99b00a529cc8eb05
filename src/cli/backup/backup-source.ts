// Opens the --from of the subcommands that read backups. A deployment directory stands for the
// backups of its cluster, wherever they are.

import { systemDisk } from '../../platform/files/disk.js';
import { withKeys } from '../../store/backup/encryption.js';
import { openSource } from '../../store/backup/open-target.js';
import type { BackupTarget } from '../../store/backup/target.js';
import type { CliSession } from '../frame/session.js';
import type { CliCall } from '../frame/subcommand.js';
import { readBackupKeys } from './backup-keys.js';

/** `from` may name a deployment directory, or one backup in it. */
export interface DeploymentBackups {
  /** Undefined if `from` names another kind of source. */
  findDirectory(from: string): string | undefined;
  open<T>(
    session: CliSession,
    from: string,
    use: (place: BackupTarget) => Promise<T>,
    onUnreachable: (problem: string) => void,
  ): Promise<T>;
}

/** Like withBackupSource(), with the keys of --identity and of a deployment directory. */
export async function withReadableBackups<T>(
  { session, given }: CliCall,
  deployments: DeploymentBackups,
  use: (place: BackupTarget) => Promise<T>,
  onUnreachable?: (problem: string) => void,
): Promise<T> {
  const from = String(given.from);
  const keys = await readBackupKeys({
    files: (given.identity ?? []) as readonly string[],
    variable: session.variable,
    directory: deployments.findDirectory(from),
    warn: (problem) => session.terminal.error(`Warning: ${problem}`),
  });
  return withBackupSource(
    session,
    deployments,
    from,
    (place) => use(withKeys(place, keys)),
    onUnreachable,
  );
}

/** Calls `onUnreachable` for each host whose backups are missing from the location. */
export async function withBackupSource<T>(
  session: CliSession,
  deployments: DeploymentBackups,
  from: string,
  use: (place: BackupTarget) => Promise<T>,
  onUnreachable = (problem: string): void => session.terminal.error(`Warning: ${problem}`),
): Promise<T> {
  if (deployments.findDirectory(from) === undefined)
    return use(await openSource(from, systemDisk, session.variable));
  return deployments.open(session, from, use, onUnreachable);
}
