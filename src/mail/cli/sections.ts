// Lists mail's subcommands of helios-cli, in the order of --help.

import type { DeploymentBackups } from '../../cli/backup/backup-source.js';
import type { HelpSection } from '../../cli/frame/subcommand.js';
import { MAIL_OVERRIDE_SUBCOMMANDS } from './limits/overrides.js';
import { MAIL_LIMITS_SUBCOMMAND } from './limits/rejections.js';
import { LIMIT_SUBCOMMANDS } from './limits/usage.js';
import { DOMAIN_SUBCOMMANDS } from './lists/domains.js';
import { LOGIN_STATS_SUBCOMMAND } from './lists/login-stats.js';
import { LOGIN_WEBHOOK_SUBCOMMANDS } from './lists/login-webhooks.js';
import { LOGIN_SUBCOMMANDS } from './lists/logins.js';
import { recoverSubcommand } from './lists/recover.js';
import { RESEAL_SUBCOMMAND } from './lists/reseal.js';
import { SETTINGS_SUBCOMMANDS } from './lists/settings.js';
import { SUPPRESSION_SUBCOMMANDS } from './lists/suppressions.js';
import { TOKEN_SUBCOMMAND } from './lists/token.js';
import { MAIL_NODE_SUBCOMMANDS } from './nodes/nodes.js';
import { FORGET_RECIPIENTS_SUBCOMMAND } from './nodes/recipients.js';
import { MAIL_TEST_SUBCOMMAND } from './nodes/smtp-test.js';
import { QUEUE_SUBCOMMANDS } from './queue/queue.js';

export function mailSections(deployments: DeploymentBackups): HelpSection[] {
  return [
    {
      heading: 'Rate limits:',
      parents: { limits: 'show and reset the usage of a rate limit' },
      subcommands: LIMIT_SUBCOMMANDS,
    },
    {
      heading: 'Mail queue:',
      parents: { queue: 'inspect and manage queued mail' },
      subcommands: QUEUE_SUBCOMMANDS,
    },
    {
      heading: 'SMTP nodes:',
      parents: {
        smtp: 'manage SMTP nodes, logins, domains, suppressions and rate limits',
        settings: 'share settings among all mail nodes',
        logins: 'manage the logins of all mail nodes',
        webhook: "manage the logins' own webhooks",
        domains: 'manage DKIM keys, and check DNS',
        suppressions: 'manage the addresses that get no mail',
      },
      subcommands: [
        ...MAIL_NODE_SUBCOMMANDS,
        MAIL_TEST_SUBCOMMAND,
        MAIL_LIMITS_SUBCOMMAND,
        ...MAIL_OVERRIDE_SUBCOMMANDS,
        FORGET_RECIPIENTS_SUBCOMMAND,
        ...SETTINGS_SUBCOMMANDS,
        ...LOGIN_SUBCOMMANDS,
        LOGIN_STATS_SUBCOMMAND,
        ...LOGIN_WEBHOOK_SUBCOMMANDS,
        ...DOMAIN_SUBCOMMANDS,
        ...SUPPRESSION_SUBCOMMANDS,
        TOKEN_SUBCOMMAND,
        RESEAL_SUBCOMMAND,
        recoverSubcommand(deployments),
      ],
    },
  ];
}
