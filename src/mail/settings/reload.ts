// Which settings of an SMTP node a reload changes. Changes also apply to open sessions.

import { type MailConfig, type MailSettings, mailSettings } from './settings.js';
import { planStoreReload, type StoreReloadPlan } from './store-reload.js';

export const NEEDS_RESTART: ReadonlySet<keyof MailSettings> = new Set([
  'nodeId',
  'storeCluster',
  'storeDns',
  'storeZone',
  'storeLearnsMembers',
  'commandTimeoutMs',
  'ratePrefix',
  'namespace',
  'smtpHost',
  'smtpPort',
  'smtpPorts',
  'hostname',
  'drainTimeoutMs',
  'sessionTtlMs',
  'proxyPort',
  'proxyAddress',
  'proxyWeight',
  'region',
  'commitTimeoutMs',
  'orphanTtlMs',
  'failedRetentionMs',
  'metricsHost',
  'metricsPort',
  'metricsToken',
  'logFormat',
]);

export function planMailReload(
  before: MailConfig,
  next: MailConfig,
): StoreReloadPlan<MailSettings> {
  return planStoreReload(mailSettings, NEEDS_RESTART, before, next);
}
