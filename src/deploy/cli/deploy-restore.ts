// The options of `deploy` that concern restores and empty clusters.

import { IDENTITY_OPTION } from '../../cli/backup/backup-keys.js';
import type { Flags, SubcommandOption } from '../../cli/frame/subcommand.js';
import { RESTORE_POINT_OPTION } from '../../cli/restore/restore-subcommand.js';
import type { RestorePoint } from '../../store/backup/moment.js';

export interface ClusterRestoreOptions {
  /** Null for the latest state. */
  readonly moment: RestorePoint | null;
  /** Empty for the deployment's own backups. Otherwise one source, or one for each shard. */
  readonly sources: readonly string[];
  /** Files with the private keys of encrypted backups. */
  readonly identities: readonly string[];
  readonly acceptsOlder: boolean;
  readonly areOldHostsGone: boolean;
}

export const DEPLOY_RESTORE_OPTIONS: readonly SubcommandOption[] = [
  { flags: '--restore', help: 'stop all nodes, set their data aside, and start from the backups' },
  { ...RESTORE_POINT_OPTION, help: 'with --restore: a time or log index to stop at' },
  {
    flags: '--from <paths...>',
    help: 'with --restore: any source that "restore" accepts, or one for each shard (default: backup_to)',
  },
  { ...IDENTITY_OPTION, help: `with --restore: ${IDENTITY_OPTION.help}` },
  {
    flags: '--accept-older',
    help: 'with --restore: go on if newer backups are unusable, or the log ends before --at',
  },
  {
    flags: '--old-hosts-gone',
    help: 'with --restore: confirm that unreachable old nodes are down',
  },
  { flags: '--allow-empty', help: 'start an empty cluster although earlier data may exist' },
];

export function clusterRestoreOf(given: Flags): ClusterRestoreOptions | null {
  if (given.restore !== true) return null;
  return {
    moment: (given.at ?? null) as RestorePoint | null,
    sources: (given.from ?? []) as readonly string[],
    identities: (given.identity ?? []) as readonly string[],
    acceptsOlder: given.acceptOlder === true,
    areOldHostsGone: given.oldHostsGone === true,
  };
}

/** Empty if the options fit together. */
export function restoreConflictIn(given: Flags, nodes: readonly string[]): string {
  if (given.restore !== true) {
    const isGiven = ['at', 'from', 'identity', 'acceptOlder', 'oldHostsGone'].some(
      (name) => name in given,
    );
    return isGiven
      ? '--at, --from, --identity, --accept-older and --old-hosts-gone need --restore'
      : '';
  }
  if (nodes.length > 0) return '--restore applies to all nodes, so it takes no names';
  if (given.uninstall || given.allowEmpty)
    return '--restore cannot be combined with --uninstall or --allow-empty';
  return '';
}
