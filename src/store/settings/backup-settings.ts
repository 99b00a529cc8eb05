// Settings of helios-atlasd for backups on a schedule; part of atlas-settings.ts.

import { duration, integer, text } from '../../config/kinds.js';
import { setting } from '../../config/setting.js';

export const backupSettings = {
  backupTo: setting(
    'atlas.backup_to',
    text('path', 'a directory, s3://bucket/prefix, or nothing', /^/),
    '',
    'directory or s3://bucket/prefix to which a follower makes backups; empty: none',
  ),
  backupInterval: setting(
    'atlas.backup_interval',
    duration('1s', '8760h'),
    '24h',
    'time between two backups',
  ),
  backupKeep: setting('atlas.backup_keep', integer(1), '7', 'backups that are kept'),
  backupLogInterval: setting(
    'atlas.backup_log_interval',
    duration('10ms', '24h'),
    '1m',
    'time after which new entries of the log follow the last backup',
  ),
} as const;
