// `deploy`: installs this package and the files of `init` on their hosts.

import { basename } from 'node:path';
import { type Flags, type Subcommand, usageError } from '../../cli/frame/subcommand.js';
import { parseDurationMs } from '../../cli/frame/values.js';
import { ALLOW_CROSS_SLOT } from '../../cli/shards/cross-slot.js';
import { clusterRestoreOf, DEPLOY_RESTORE_OPTIONS, restoreConflictIn } from './deploy-restore.js';
import { DIRECTORY_OPTION, directoryOf } from './init.js';

const DEFAULT_TIMEOUT_MS = 600_000;
const GOALS = ['finalize', 'rollback', 'uninstall', 'adopt'] as const;

export const DEPLOY_SUBCOMMAND: Subcommand = {
  name: 'deploy',
  args: '[nodes...]',
  help: 'install, reconfigure or upgrade the nodes of a deployment over ssh',
  options: [
    DIRECTORY_OPTION,
    { flags: '--dry-run', help: 'check the hosts, and print what would change' },
    { flags: '--finalize', help: 'enable the features of an upgrade, and give up its rollback' },
    { flags: '--rollback', help: 'return to the version before the upgrade, with all data' },
    {
      flags: '--restart',
      help: 'restart all nodes, one at a time, with the release that they have',
    },
    {
      flags: '--keep-release',
      help: "deploy the files with the hosts' release instead of this one",
    },
    {
      flags: '--force',
      help: 'go on although the plan would discard data or change the release; repeat a finished restore',
    },
    ...DEPLOY_RESTORE_OPTIONS,
    { flags: '--uninstall', help: 'remove the services, their configuration and the package' },
    { flags: '--delete-data', help: 'with --uninstall: also delete the data' },
    { flags: '--delete-backups', help: "with --uninstall: also delete this cluster's backups" },
    {
      flags: '--overwrite-newer',
      help: 'undo the changes that other copies of the directory deployed',
    },
    { flags: '--adopt', help: "copy the running hosts' files into a new directory from init" },
    {
      flags: '--timeout <time>',
      help: 'how long a node may load or catch up (default: 10m)',
      read: parseDurationMs,
    },
    { flags: '--allow-low-maxmemory', help: 'apply a maxmemory that is below the data' },
    ALLOW_CROSS_SLOT,
    { flags: '--skip-backup', help: 'neither take nor check backups' },
  ],
  isOffline: true,
  async run({ session, args: nodes, given }) {
    const problem = conflictIn(nodes, given) || restoreConflictIn(given, nodes);
    if (problem !== '') return usageError(session, problem);
    const { deploy } = await import('../deploy.js');
    return deploy(session, directoryOf(given), {
      goal: GOALS.find((goal) => given[goal] === true) ?? 'deploy',
      // Shell completion gives the path of a folder.
      ids: nodes.map((name) => basename(name)),
      isDryRun: given.dryRun === true,
      restartsAll: given.restart === true,
      keepsRelease: given.keepRelease === true,
      isForced: given.force === true,
      hasDefaultDirectory: given.dir === undefined,
      overwritesNewer: given.overwriteNewer === true,
      deletesData: given.deleteData === true,
      deletesBackups: given.deleteBackups === true,
      skipsBackups: given.skipBackup === true,
      allowsLowMaxmemory: given.allowLowMaxmemory === true,
      allowsCrossSlot: given.allowCrossSlot === true,
      allowsEmpty: given.allowEmpty === true,
      restore: clusterRestoreOf(given),
      timeoutMs: Number(given.timeout ?? DEFAULT_TIMEOUT_MS),
    });
  },
};

function conflictIn(nodes: readonly string[], given: Flags): string {
  const rollouts = given.uninstall || given.adopt ? ['restart', 'restore'] : [];
  const chosen = [...GOALS, ...rollouts].filter((name) => given[name]);
  if (chosen.length > 1) return `--${chosen[0]} cannot be combined with --${chosen[1]}`;
  if (given.keepRelease && (given.rollback || given.uninstall || given.adopt))
    return `--keep-release cannot be combined with --${chosen[0]}`;
  if (given.adopt && nodes.length > 0) return '--adopt takes no nodes, because it needs all hosts';
  if ((given.deleteData || given.deleteBackups) && !given.uninstall)
    return '--delete-data and --delete-backups need --uninstall';
  return '';
}
