// Reading the configuration again while the node runs. Whatever can change does, for sessions that
// are open too, and the rest is named.

import { isDeepStrictEqual } from 'node:util';
import type { Rows, Values } from '../config/setting.js';
import type { Logger } from '../observe/logger.js';
import { type MailConfig, type MailSettings, mailSettings } from './settings.js';

/** Parts of the node that are made once take these. */
const AT_START: ReadonlySet<keyof MailSettings> = new Set([
  ...(['nodeId', 'storeUrl', 'storeCluster', 'storeDns', 'commandTimeoutMs'] as const),
  ...(['ratePrefix', 'namespace', 'storeCa', 'storeCert', 'storeKey', 'storeVerify'] as const),
  ...(['smtpHost', 'smtpPort', 'smtpPorts', 'hostname'] as const),
  ...(['drainTimeoutMs', 'sessionTtlMs'] as const),
  ...(['proxyPort', 'proxyAddress', 'proxyWeight', 'region'] as const),
  ...(['commitTimeoutMs', 'orphanTtlMs', 'failedRetentionMs'] as const),
  ...(['metricsHost', 'metricsPort', 'metricsToken', 'logFormat'] as const),
]);

export interface MailReload<R extends Rows> {
  /** The present configuration with all that can change. */
  readonly config: Values<R>;
  /** Names of settings that have changed, and of those that only a restart changes. */
  readonly changed: readonly string[];
  readonly kept: readonly string[];
}

export function configAfter(before: MailConfig, next: MailConfig): MailReload<MailSettings> {
  return valuesAfter(mailSettings, AT_START, before, next);
}

/** `atStart`: what only a restart changes. */
export function valuesAfter<R extends Rows>(
  rows: R,
  atStart: ReadonlySet<keyof R>,
  before: Values<R>,
  next: Values<R>,
): MailReload<R> {
  const keys = Object.keys(rows) as (keyof R)[];
  const different = keys.filter((key) => !isDeepStrictEqual(before[key], next[key]));
  const namesOf = (some: readonly (keyof R)[]): string[] => some.map((key) => rows[key]!.path);
  const kept = different.filter((key) => atStart.has(key));
  const old = Object.fromEntries(kept.map((key) => [key, before[key]]));
  const changed = different.filter((key) => !atStart.has(key));
  return { config: { ...next, ...old }, changed: namesOf(changed), kept: namesOf(kept) };
}

export function logReload<R extends Rows>(log: Logger, { changed, kept }: MailReload<R>): void {
  log.info('Configuration read again', { changed: changed.join(' ') });
  if (kept.length === 0) return;
  log.warn('Not changed by reading the configuration again', {
    settings: kept.join(' '),
    needs: 'a restart',
  });
}
