// The settings of helios-policy. Settings in common with mail nodes reuse their definitions.

import { type Endpoint, parseEndpoint } from '../../config/endpoint.js';
import { boolean, type Kind, kind, list } from '../../config/kinds.js';
import { InvalidValue, quoted } from '../../config/problem.js';
import { defineProgram, setting, type Values } from '../../config/setting.js';
import { limitKind } from '../limits/limit.js';
import { mailSettings, storeSettings } from '../settings/settings.js';

/** A port, or the path of a Unix socket. */
export type PolicyAddress = Endpoint | string;

/** Postfix syntax: `inet:127.0.0.1:10031` or `unix:/path`. The prefix is optional. */
const listenAddressKind: Kind<PolicyAddress> = kind(
  '[host]:port|path',
  'host:port, or the absolute path of a Unix socket',
  (value) => {
    const [, word = '', place = value] = /^(inet|unix|local):(.*)$/.exec(value) ?? [];
    if (word === 'inet' || !(word !== '' || place.startsWith('/'))) {
      return parseEndpoint(place, true);
    }
    if (!place.startsWith('/')) return new InvalidValue(`${quoted(place)} is not an absolute path`);
    // The kernel would truncate a longer socket path (unix(7)).
    return Buffer.byteLength(place) > 107 ? new InvalidValue('has more than 107 bytes') : place;
  },
);

const { nodeId, greylistMs, allow, mynetworks } = mailSettings;
const { greylistClients, greylistClientFiles, greylistRecipientFiles } = mailSettings;
const { metricsHost, metricsPort, logLevel, logFormat } = mailSettings;

export const policySettings = {
  nodeId,
  ...storeSettings,
  listen: setting(
    'policy.listen',
    listenAddressKind,
    '127.0.0.1:10031',
    'address to listen on: host:port, or the path of a Unix socket',
    { needsRestart: true },
  ),
  trusted: setting(
    'policy.trusted',
    mynetworks.kind,
    mynetworks.fallback,
    'networks that may send policy requests; their mail is not greylisted',
  ),
  dryRun: setting(
    'policy.dry_run',
    boolean(),
    'false',
    'refuse nothing: Postfix logs a warning instead',
  ),
  limits: setting('limits', list(limitKind), '', 'rate limits shared by all servers'),
  listSecrets: setting(
    'lists.secret',
    mailSettings.listSecrets.kind,
    '',
    "with the mail nodes' secret, the shared limits take precedence over limits",
    { secret: true },
  ),
  greylistMs,
  greylistClients,
  greylistClientFiles,
  greylistRecipientFiles,
  allow: setting(
    'smtp.allow',
    allow.kind,
    '',
    'clients (by address or name) and sender domains exempt from rate limits and greylisting',
  ),
  metricsHost,
  metricsPort: setting(
    'metrics.port',
    metricsPort.kind,
    '8100',
    'HTTP: /metrics /healthz /livez /readyz; 0: any free port',
    { needsRestart: true },
  ),
  logLevel,
  logFormat,
};

export type PolicySettings = typeof policySettings;
export type PolicyConfig = Values<PolicySettings>;

export const POLICY = defineProgram({
  name: 'helios-policy',
  summary: 'Postfix policy server with rate limits and greylisting shared across servers.',
  rows: policySettings,
  common: [
    'storeUrl',
    'storePassword',
    'listen',
    'trusted',
    'dryRun',
    'limits',
    'greylistMs',
    'allow',
    'metricsPort',
    'logLevel',
  ],
  redisRows: [],
  prefix: '',
  fileVariable: 'HELIOS_POLICY_CONFIG',
});
