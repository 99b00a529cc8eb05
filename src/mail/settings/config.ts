// Loads an SMTP node's configuration from flags, environment variables and YAML, and validates
// combinations of settings.

import { isLoopback } from '../../base/addresses/host-port.js';
import { discoverySecretProblem } from '../../client/connection/store-url.js';
import { InvalidValue } from '../../config/problem.js';
import {
  type DerivedDefaults,
  type Invocation,
  type Loaded,
  type ParsedInvocation,
  type Rule,
  readCommand,
  Sources,
} from '../../config/sources.js';
import { externalAddress } from '../../platform/process.js';
import { allowsAnySender } from '../access/sender-rules.js';
import { namedDomains } from '../address/return-path.js';
import { parseNextHop } from '../deliver/routing/next-hop-name.js';
import { type PoolAddress, poolsProblem, unknownPoolProblem } from '../deliver/routing/pools.js';
import { reportsFailuresOf } from '../history/webhook-request.js';
import { exemptFromConnectionLimit } from '../limits/default-limit.js';
import { isAddedLimit } from '../limits/node-limits.js';
import { REPEAT_LAST_DELAY } from '../queue/retry.js';
import { isSubmission } from './ports.js';
import { MAIL, type MailConfig, type MailSettings, mailSettings } from './settings.js';

type LoadedConfig = Loaded<MailSettings>;
type SettingKey = keyof MailSettings;

const ELEMTA_NOTE =
  "ELEMTA_CONFIG_PATH: has no effect: Helios does not read Elemta's TOML file; pass a YAML file " +
  `with -config or ${MAIL.fileVariable} (see docs/migrate/other-systems.md)`;

/** Throws ConfigError with all problems. `machineName` is the default for the names of the node. */
export function loadMailConfig(
  invocation: Invocation,
  machineName: string,
): ParsedInvocation<LoadedConfig> {
  return readCommand(MAIL, invocation, (sources, options) => {
    sources.takeOptions(options);
    if (invocation.env.ELEMTA_CONFIG_PATH?.trim()) sources.notes.push(ELEMTA_NOTE);
    return resolveConfig(sources, machineName);
  });
}

function resolveConfig(
  sources: Sources<MailSettings>,
  machineName: string,
  rules = RULES,
): LoadedConfig {
  splitNextHopPort(sources);
  const loaded = sources.finish(rules, computedDefaults(machineName));
  const { values, origins } = loaded;
  const isDefault = origins.limits.source === 'default';
  const defaults = isDefault ? values.limits : values.limits.filter(isAddedLimit);
  exemptFromConnectionLimit(defaults, values.mynetworks);
  return loaded;
}

/**
 * Loads the configuration from an object with the structure of the YAML file. It may have logins
 * without smtp.tls, because a custom server can bring its own certificate.
 */
export function mailConfigFrom(settings: object, machineName: string): LoadedConfig {
  const sources = new Sources(MAIL);
  sources.readText(
    '',
    JSON.stringify(settings, (_, value) => stringifyNonJson(value)),
  );
  return resolveConfig(sources, machineName, [
    ...RULES.filter((one) => one !== LOGIN_TLS_RULE),
    ONE_PORT_RULE,
    NO_API_RULE,
  ]);
}

/** Stringifies values that JSON would drop or throw on, so that the error names the setting. */
function stringifyNonJson(value: unknown): unknown {
  return ['bigint', 'function', 'symbol'].includes(typeof value) ? String(value) : value;
}

/** A Postfix-style relayhost such as `[smtp.isp.example]:587` also sets next_hop.port. */
export function splitNextHopPort(sources: Sources<MailSettings>): void {
  const { nextHopHost, nextHopPort } = mailSettings;
  const given = sources.givenTo(nextHopHost);
  const found = given === undefined ? null : parseNextHop(given.text);
  if (given === undefined || found === null || found instanceof InvalidValue || found.isLmtp)
    return;
  sources.give(nextHopHost, { ...given, text: found.host });
  if (found.port !== null) sources.give(nextHopPort, { ...given, text: String(found.port) });
}

function computedDefaults(machineName: string): DerivedDefaults<MailSettings> {
  return {
    nodeId: () => machineName,
    hostname: () => machineName,
    apiHost: ({ values }) => values.smtpHost,
    proxyAddress: ({ values: { smtpHost } }) =>
      smtpHost === '0.0.0.0' || smtpHost === '::' ? externalAddress() : smtpHost,
  };
}

/** Validation rules common to all mail programs. */
export const STORE_RULES = [
  ...bothOrNone('storeCert', 'storeKey'),
  rule(['storeUrl', 'storeCluster', 'storeCa'], checkStoreUrl),
  rule(['storeUrl', 'storeDiscoverySecret'], ({ values, origins, problems }) => {
    const problem = discoverySecretProblem(values.storeUrl, values.storeDiscoverySecret);
    if (problem !== null) problems.add(origins.storeDiscoverySecret.label, problem);
  }),
];

/** Validation rules shared with helios-proxy. */
export const SHARED_RULES = [
  ...bothOrNone('tlsCert', 'tlsKey'),
  ...STORE_RULES,
  rule(['smtpPort', 'smtpPorts'], checkPortsUnique),
  rule(['smtpPorts', 'tlsCert'], checkImplicitTls),
];

/** The validation rule shared with helios-policy. */
export const LIMIT_RULE = rule(['limits'], uniqueLimits);

const LOGIN_TLS_RULE: Rule<MailSettings> = {
  about: ['authUsers', 'listSecrets', 'authRequired', 'smtpPorts', 'tlsCert', 'authInsecure'],
  check: checkLoginsHaveTls,
};

const ONE_PORT_RULE = rule(['smtpPorts'], ({ values, origins, problems }) => {
  if (values.smtpPorts.length === 0) return;
  const expectation = 'expected smtp.port, and a server from createServer() for each further port';
  problems.add(origins.smtpPorts.label, `SharedMail opens only one port; ${expectation}`);
});

/** The sending API would bypass the callbacks of the program's server. */
const NO_API_RULE = rule(['apiPort'], ({ values, origins, problems }) => {
  if (values.apiPort === null) return;
  problems.add(origins.apiPort.label, 'SharedMail has no sending API; expected off');
});

export const RULES: readonly Rule<MailSettings>[] = [
  ...SHARED_RULES,
  ...bothOrNone('nextHopCert', 'nextHopKey'),
  ...bothOrNone('nextHopUser', 'nextHopPassword'),
  { about: ['authRequired', 'authUsers', 'listSecrets'], check: checkAuthHasUsers },
  { about: ['smtpPorts', 'authUsers', 'listSecrets'], check: checkSubmissionHasUsers },
  { about: ['authUsers', 'authSenders', 'dkimKeys', 'listSecrets'], check: checkUsersHaveSenders },
  { about: ['apiPort', 'authUsers', 'listSecrets'], check: checkApiHasUsers },
  { about: ['apiPort', 'apiHost', 'apiProxies', 'tlsCert', 'authInsecure'], check: checkApiHasTls },
  LOGIN_TLS_RULE,
  LIMIT_RULE,
  { about: ['retryScheduleMs'], check: checkRetrySchedule },
  { about: ['nextHopPools', 'nextHopLoginPools', 'nextHopSenderRoutes'], check: checkPools },
  { about: ['webhooks', 'historyEnabled'], check: checkWebhooks },
  { about: ['returnDomains', 'historyEnabled'], check: checkReturnDomains },
  { about: ['returnPathLogins', 'returnDomains'], check: checkReturnPath },
  {
    about: ['webhookLogins', 'webhookSenders', 'webhooks', 'listSecrets'],
    check: checkFailureWebhook,
  },
];

function rule<K extends SettingKey>(
  about: readonly K[],
  check: Rule<Pick<MailSettings, K>>['check'],
): Rule<Pick<MailSettings, K>> {
  return { about, check };
}

function bothOrNone<K extends SettingKey>(one: K, other: K): Rule<Pick<MailSettings, K>>[] {
  const needs = (set: K, missing: K): Rule<Pick<MailSettings, K>> =>
    rule([one, other], ({ values, origins, problems }) => {
      if (values[set] === null || values[missing] !== null) return;
      const { path } = mailSettings[missing];
      problems.add(origins[set].label, `is set without ${path}; expected both or none`);
    });
  return [needs(one, other), needs(other, one)];
}

function checkPools({ values, origins, problems }: LoadedConfig): void {
  const { nextHopPools: pools, nextHopLoginPools: logins, nextHopSenderRoutes: routes } = values;
  const ofLogins = logins.map(([, pool]) => pool);
  const ofRoutes = routes.flatMap(([, { pool }]) => pool ?? []);
  const twice = new Map(logins).size < logins.length ? 'has a login twice; expected it once' : null;
  for (const [{ label }, problem] of [
    [origins.nextHopPools, poolsProblem(pools) ?? overflowProblem(pools)],
    [origins.nextHopLoginPools, twice ?? unknownPoolProblem(ofLogins, pools)],
    [origins.nextHopSenderRoutes, unknownPoolProblem(ofRoutes, pools)],
  ] as const) {
    if (problem !== null) problems.add(label, problem);
  }
}

function overflowProblem(items: readonly PoolAddress[]): string | null {
  const overflows = new Map<string, string>();
  for (const { pool, overflow } of items) {
    if (overflow !== undefined && overflows.getOrInsert(pool, overflow) !== overflow)
      return `gives ${pool} two overflow pools; expected one`;
  }
  const chained = [...overflows.values()].find((name) => overflows.has(name));
  if (chained !== undefined) return `the overflow pool ${chained} has an overflow; expected none`;
  return unknownPoolProblem([...overflows.values()], items);
}

function checkWebhooks({ values, origins, problems }: LoadedConfig): void {
  const urls = values.webhooks.map(({ url }) => url);
  const { label } = origins.webhooks;
  if (new Set(urls).size < urls.length) problems.add(label, 'has a URL twice; expected it once');
  if (urls.length > 0 && !values.historyEnabled) {
    problems.add(label, 'webhooks send events from the history; expected history.enabled: true');
  }
}

function checkReturnDomains({ values, origins, problems }: LoadedConfig): void {
  if (values.returnDomains.length === 0 || values.historyEnabled) return;
  const what = 'reports are matched with the history; expected history.enabled: true';
  problems.add(origins.returnDomains.label, what);
}

function checkReturnPath({ values, origins, problems }: LoadedConfig): void {
  if (values.returnPathLogins.length === 0 || namedDomains(values.returnDomains).length > 0) return;
  const expected = 'expected one without a leading dot in bounces.return_domains';
  problems.add(origins.returnPathLogins.label, `a return path needs a domain; ${expected}`);
}

function checkFailureWebhook({ values, origins, problems }: LoadedConfig): void {
  const { webhooks, webhookLogins, listSecrets } = values;
  const isReported = {
    // A stored login may get its own webhook at any time.
    webhookLogins:
      listSecrets.length > 0 ||
      webhookLogins.every((name) => name !== '*' && reportsFailuresOf(webhooks, name)),
    // Any login may use such a sender.
    webhookSenders: webhooks.some(({ logins }) => reportsFailuresOf(webhooks, logins?.[0] ?? '')),
  };
  for (const key of ['webhookLogins', 'webhookSenders'] as const) {
    if (values[key].length === 0 || isReported[key]) continue;
    const what =
      'needs a webhook; expected one in history.webhooks with the events bounced and expired ' +
      'that does not filter out this mail';
    const forAll = '* stands for the stored logins with their own webhook; expected lists.secret';
    problems.add(origins[key].label, values[key].includes('*') ? forAll : what);
  }
}

function checkAuthHasUsers({ values, origins, problems }: LoadedConfig): void {
  if (!values.authRequired || values.authUsers.length + values.listSecrets.length > 0) return;
  const { label } = origins.authRequired;
  problems.add(
    label,
    'requires logins, but there are no users; expected smtp.auth.users or lists.secret',
  );
}

/**
 * Shared domains can be added at any time, so lists.secret counts as several domains. The check
 * never reads the store: a new domain must neither stop mail nor keep a node from restarting.
 */
function checkUsersHaveSenders({ values, origins, problems }: LoadedConfig): void {
  if (values.authUsers.length === 0 || values.authSenders.length > 0) return;
  if (allowsAnySender(origins.authSenders.text)) return;
  const hasSharedDomains = values.listSecrets.length > 0;
  const fileDomains = new Set(values.dkimKeys.map(({ domain }) => domain));
  if (!hasSharedDomains && fileDomains.size <= 1) return;
  const domains = hasSharedDomains
    ? 'every shared domain (lists.secret)'
    : 'every domain in dkim.keys';
  problems.add(
    origins.authUsers.label,
    `each of these users could send signed mail as ${domains}; expected smtp.auth.senders ` +
      'with their senders, such as [ann:@example.org], or smtp.auth.senders: any',
  );
}

type PortConfig<K extends SettingKey> = Loaded<Pick<MailSettings, 'smtpPorts' | K>>;

function checkPortsUnique({ values, origins, problems }: PortConfig<'smtpPort'>): void {
  const ports = values.smtpPorts.map(({ port }) => port);
  const { label } = origins.smtpPorts;
  if (ports.length > 0 && origins.smtpPort.source !== 'default') {
    problems.add(label, `duplicates ${origins.smtpPort.label}; expected only one of them`);
  }
  const twice = ports.find((port, at) => port !== 0 && ports.indexOf(port) < at);
  if (twice !== undefined) problems.add(label, `has the port ${twice} twice; expected it once`);
}

function checkSubmissionHasUsers({ values, origins, problems }: LoadedConfig): void {
  const port = values.smtpPorts.find(({ purpose }) => isSubmission(purpose))?.port;
  const { label } = origins.smtpPorts;
  if (port !== undefined && values.authUsers.length + values.listSecrets.length === 0) {
    problems.add(
      label,
      `submission port ${port} has no users; expected smtp.auth.users or lists.secret`,
    );
  }
}

function checkApiHasUsers({ values, origins, problems }: LoadedConfig): void {
  if (values.apiPort === null || values.authUsers.length + values.listSecrets.length > 0) return;
  const what = 'the sending API has no users; expected smtp.auth.users or lists.secret';
  problems.add(origins.apiPort.label, what);
}

function checkApiHasTls({ values, origins, problems }: LoadedConfig): void {
  const { apiPort, apiHost, apiProxies, tlsCert, authInsecure } = values;
  if (apiPort === null || isLoopback(apiHost)) return;
  if (tlsCert !== null || authInsecure || apiProxies.length > 0) return;
  const what =
    'the sending API needs TLS; expected smtp.tls.cert and smtp.tls.key, smtp.api.proxies, ' +
    'or smtp.auth.allow_without_tls: true';
  problems.add(origins.apiPort.label, what);
}

function checkImplicitTls({ values, origins, problems }: PortConfig<'tlsCert'>): void {
  const { label } = origins.smtpPorts;
  const implicit = values.smtpPorts.find(({ purpose }) => purpose === 'submissions')?.port;
  if (implicit !== undefined && values.tlsCert === null) {
    const expectation = 'expected smtp.tls.cert and smtp.tls.key as well';
    problems.add(label, `port ${implicit} uses implicit TLS; ${expectation}`);
  }
}

/** The setting whose logins nobody can use without a certificate; null if there is none. */
export function loginsThatNeedTls(config: MailConfig): 'listSecrets' | 'authUsers' | null {
  if (config.authInsecure) return null;
  // lists.secret alone may be meant for DKIM keys only.
  const needsLogins =
    config.authRequired || config.smtpPorts.some(({ purpose }) => isSubmission(purpose));
  const source = needsLogins && config.authUsers.length === 0 ? 'listSecrets' : 'authUsers';
  return config[source].length === 0 ? null : source;
}

function checkLoginsHaveTls({ values, origins, problems }: LoadedConfig): void {
  const source = loginsThatNeedTls(values);
  if (values.tlsCert !== null || source === null) return;
  const expectation = 'smtp.tls.cert and smtp.tls.key, or smtp.auth.allow_without_tls: true';
  problems.add(origins[source].label, `logins need TLS; expected ${expectation}`);
}

function uniqueLimits({ values, origins, problems }: Loaded<Pick<MailSettings, 'limits'>>): void {
  const names = values.limits.map(({ name }) => name);
  const twice = names.find((name, at) => names.indexOf(name) < at);
  if (twice === undefined) return;
  problems.add(origins.limits.label, `two limits are called ${twice}; expected different names`);
}

function checkRetrySchedule({ values, origins, problems }: LoadedConfig): void {
  const { retryScheduleMs: schedule } = values;
  const at = schedule.indexOf(REPEAT_LAST_DELAY);
  if (at === -1 || (at > 0 && at === schedule.length - 1)) return;
  problems.add(
    origins.retryScheduleMs.label,
    '... repeats the previous delay; expected it once, at the end',
  );
}

function checkStoreUrl({
  values,
  origins,
  problems,
}: Loaded<Pick<MailSettings, 'storeUrl' | 'storeCluster' | 'storeCa'>>): void {
  const { storeUrl, storeCluster, storeCa } = values;
  if (storeCluster && storeUrl.service !== undefined) {
    const what = 'a Redis Cluster does not use SRV records; expected valkey:// with seed nodes';
    problems.add(origins.storeUrl.label, what);
  }
  if (storeCluster && storeUrl.db !== 0) {
    const what = 'a Redis Cluster has only database 0; expected no /db';
    problems.add(origins.storeUrl.label, what);
  }
  if (storeCa !== null && !storeUrl.tls) {
    const what = 'the store is used without TLS; expected valkeys:// in its URL';
    problems.add(origins.storeCa.label, what);
  }
}
