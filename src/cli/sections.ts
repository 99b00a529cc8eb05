// Lists the subcommands of the store and of job queues, in the order of --help.

import { backupSubcommands, logSubcommand } from './backup/backup.js';
import type { DeploymentBackups } from './backup/backup-source.js';
import { EXPORT_SUBCOMMAND } from './export/export-subcommand.js';
import type { HelpSection } from './frame/subcommand.js';
import { IMPORT_SUBCOMMAND } from './import/import-subcommand.js';
import { JOB_CHANGE_SUBCOMMANDS } from './jobs/job-changes.js';
import { JOB_SCHEDULE_SUBCOMMANDS } from './jobs/job-schedules.js';
import { JOB_SUBCOMMANDS, withPrefixOption } from './jobs/jobs.js';
import { DATA_SUBCOMMANDS } from './keys/data.js';
import { FEED_SUBCOMMANDS } from './keys/feeds.js';
import { KEY_RULE_SUBCOMMANDS } from './keys/key-rules.js';
import { MEMBER_SUBCOMMANDS } from './members/members.js';
import { DASHBOARD_SUBCOMMAND } from './monitoring/dashboard.js';
import { doctorSubcommand } from './monitoring/doctor.js';
import { EVENTS_SUBCOMMAND } from './monitoring/events.js';
import { statusSubcommand } from './monitoring/status.js';
import { TOP_SUBCOMMAND } from './monitoring/top.js';
import { USAGE_SUBCOMMANDS } from './monitoring/usage.js';
import type { CliProduct } from './product.js';
import { restoreSubcommand } from './restore/restore-subcommand.js';
import { SHARD_SUBCOMMANDS } from './shards/shards.js';

export function clusterSection(product: CliProduct): HelpSection {
  return {
    heading: 'Cluster:',
    subcommands: [
      statusSubcommand(product),
      doctorSubcommand(product),
      TOP_SUBCOMMAND,
      EVENTS_SUBCOMMAND,
      DASHBOARD_SUBCOMMAND,
    ],
  };
}

export function storeSections(product: CliProduct, deployments: DeploymentBackups): HelpSection[] {
  return [
    { heading: 'Resource use:', subcommands: USAGE_SUBCOMMANDS },
    { heading: 'Members:', subcommands: MEMBER_SUBCOMMANDS },
    {
      heading: 'Sharding:',
      parents: { shards: 'list, add, rebalance, drain and remove shards' },
      subcommands: SHARD_SUBCOMMANDS,
    },
    {
      heading: 'Backups:',
      parents: { backup: 'create, list and verify backups' },
      subcommands: [
        ...backupSubcommands(deployments),
        restoreSubcommand(product, deployments),
        logSubcommand(deployments),
      ],
    },
    {
      heading: 'Keys:',
      parents: {
        'key-rules': 'show and choose which keys may be evicted',
        feeds: 'create, list and delete change feeds',
      },
      subcommands: [
        ...DATA_SUBCOMMANDS,
        ...KEY_RULE_SUBCOMMANDS,
        ...FEED_SUBCOMMANDS,
        IMPORT_SUBCOMMAND,
        EXPORT_SUBCOMMAND,
      ],
    },
  ];
}

export const JOB_SECTION: HelpSection = {
  heading: 'Job queues:',
  parents: { jobs: 'inspect and manage queued jobs' },
  subcommands: [JOB_SUBCOMMANDS, JOB_CHANGE_SUBCOMMANDS, JOB_SCHEDULE_SUBCOMMANDS]
    .flat()
    .map(withPrefixOption),
};
