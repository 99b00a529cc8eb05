// Settings of helios-atlasd for backups on a schedule; part of atlas-settings.ts.

import { locationProblem } from '../../base/addresses/backup-location.js';
import { ageRecipient } from '../../config/age-recipient.js';
import { boolean, choice, duration, integer, text, words } from '../../config/kinds.js';
import { setting } from '../../config/setting.js';

export const backupSettings = {
  backupTo: setting(
    'atlas.backup_to',
    text('path', 'a directory, s3://bucket/prefix, gs://bucket/prefix, or nothing', /^/),
    '',
    'directory, s3://bucket/prefix or gs://bucket/prefix for scheduled backups, which a follower writes; empty: none',
    { mayHoldSecret: (location) => locationProblem(location) !== '' },
  ),
  backupCredentials: setting(
    'atlas.backup_credentials',
    choice(['environment', 'metadata']),
    'environment',
    "source of the bucket's credentials; metadata: the EC2 instance profile, or the service account on GKE or Compute Engine",
  ),
  backupRecipients: setting(
    'atlas.backup_recipients',
    words(ageRecipient()),
    '',
    'public keys of age to which backups are encrypted; empty: no encryption',
    { isRepeatable: true },
  ),
  backupClearText: setting(
    'atlas.backup_clear_text',
    boolean(),
    'false',
    'allow unencrypted backups of a cluster that was restored from an encrypted backup',
  ),
  backupInterval: setting(
    'atlas.backup_interval',
    duration('1s', '8760h'),
    '24h',
    'interval between backups',
  ),
  backupKeep: setting('atlas.backup_keep', integer(1), '7', 'number of backups to keep'),
  backupLogInterval: setting(
    'atlas.backup_log_interval',
    duration('10ms', '24h'),
    '1m',
    'interval for archiving new log entries, for point-in-time recovery',
  ),
} as const;
