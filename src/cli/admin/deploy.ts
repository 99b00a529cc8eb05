// `deploy`: installs this package and the files of `init` on their hosts.

import { basename } from 'node:path';
import { DIRECTORY_OPTION, directoryOf } from './init.js';
import type { Subcommand } from './subcommand.js';
import { parseDurationMs } from './values.js';

const DEFAULT_TIMEOUT_MS = 600_000;

export const DEPLOY_SUBCOMMAND: Subcommand = {
  name: 'deploy',
  args: '[nodes...]',
  help: 'install, reconfigure or upgrade the nodes of a deployment over ssh',
  options: [
    DIRECTORY_OPTION,
    { flags: '--dry-run', help: 'check the hosts, and print what would change' },
    {
      flags: '--timeout <time>',
      help: 'how long a node may load or catch up (default: 10m)',
      read: parseDurationMs,
    },
    { flags: '--allow-low-maxmemory', help: 'apply a maxmemory that is below the data' },
    { flags: '--skip-backup', help: 'neither take nor check backups' },
  ],
  isOffline: true,
  async run(session, nodes, given) {
    const { deploy } = await import('../deploy/deploy.js');
    return deploy(session, directoryOf(given), {
      // Shell completion gives the path of a folder.
      ids: nodes.map((name) => basename(name)),
      isDryRun: given.dryRun === true,
      skipsBackups: given.skipBackup === true,
      allowsLowMaxmemory: given.allowLowMaxmemory === true,
      timeoutMs: Number(given.timeout ?? DEFAULT_TIMEOUT_MS),
    });
  },
};
