// Which settings of an SMTP node a reload changes. Changes also apply to open sessions.

import { planReload, type ReloadPlan } from '../../service/reload.js';
import { type MailConfig, type MailSettings, mailSettings } from './settings.js';

const NEEDS_RESTART: ReadonlySet<keyof MailSettings> = new Set([
  'nodeId',
  'storeUrl',
  'storeCluster',
  'storeDns',
  'storeDiscoverySecret',
  'storeZone',
  'commandTimeoutMs',
  'ratePrefix',
  'namespace',
  'storeCa',
  'storeCert',
  'storeKey',
  'storeVerify',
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

export function planMailReload(before: MailConfig, next: MailConfig): ReloadPlan<MailSettings> {
  return planReload(mailSettings, NEEDS_RESTART, before, next);
}
