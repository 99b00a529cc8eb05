// The settings that all delivering nodes need alike, because any of them may get any message. Each
// heartbeat carries their digests, and `doctor` compares those. Passwords are left out: nodes may
// have their own, and every reader of the store could test guesses against a digest.

import { hash } from 'node:crypto';
import { type MailConfig, mailSettings } from './settings.js';

const COMMON_SETTINGS = [
  'limits',
  'ratePrefix',
  'retryScheduleMs',
  'maxAgeMs',
  'queueMaxBytes',
  'delayWarningMs',
  'holdsRefused',
  'holdCauses',
  'destinationConcurrency',
  'destinationRate',
  'destinations',
  'dkimKeys',
  'nextHopHost',
  'nextHopPort',
  'nextHopRoutes',
  'nextHopSenderRoutes',
  'nextHopPools',
  'nextHopLoginPools',
  'nextHopFallback',
  'nextHopTls',
  'nextHopTlsRules',
  'nextHopVerify',
  'nextHopTlsFallback',
  'suppressionsEnabled',
  'historyEnabled',
  'webhooks',
  'returnDomains',
  'returnPathLogins',
  'webhookLogins',
  'webhookSenders',
] as const;

/** Those that `smtp settings apply` stores. Secrets and paths of files stay with each node. */
export const SHAREABLE_SETTINGS: readonly (keyof MailConfig)[] = COMMON_SETTINGS.filter((name) => {
  const { secret, needsRestart } = mailSettings[name];
  return !secret && !needsRestart && name !== 'dkimKeys';
});

/** The YAML paths of those that act when a node accepts outgoing mail. */
export const SUBMISSION_SETTINGS: readonly string[] = (
  [
    'dkimKeys',
    'suppressionsEnabled',
    'historyEnabled',
    'queueMaxBytes',
    'limits',
    'ratePrefix',
  ] as const
).map((name) => mailSettings[name].path);

/** The parts of a route that belong to one node. */
const LOCAL_FIELDS = ['sourceAddresses', 'helo'];
const DIGEST_LENGTH = 6;

/** By YAML path. Settings that are empty or off are omitted, to keep the heartbeat small. */
export function commonSettingDigests(config: MailConfig): Record<string, string> {
  const values = {
    ...config,
    // Nodes may keep their keys in different places, and under their own selectors.
    dkimKeys: [...new Set(config.dkimKeys.map(({ domain }) => domain))],
    // The order matters only here.
    retryScheduleMs: config.retryScheduleMs.join(),
  };
  const digests: Record<string, string> = {};
  for (const name of COMMON_SETTINGS) {
    const text = textOf(values[name]);
    if (text === '') continue;
    const digest = hash('sha256', text, 'base64url');
    digests[mailSettings[name].path] = digest.slice(0, DIGEST_LENGTH);
  }
  return digests;
}

function textOf(value: unknown): string {
  if (Array.isArray(value)) return value.map(sharedJsonOf).sort().join();
  return value === null || value === false ? '' : sharedJsonOf(value);
}

function sharedJsonOf(value: unknown): string {
  return JSON.stringify(value, (key, field) => (LOCAL_FIELDS.includes(key) ? undefined : field));
}
