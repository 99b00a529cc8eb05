// The settings of the SMTP node, one row each. config/setting.ts derives flags, environment
// variables and YAML keys from the rows.

import { isIP } from 'node:net';
import { DEFAULT_MAIL_NAMESPACE } from '../../base/protocol/key-declarations.js';
import { parseStoreUrl, type StoreAddress } from '../../client/connection/store-url.js';
import { parseEndpoint } from '../../config/endpoint.js';
import {
  boolean,
  choice,
  duration,
  host,
  integer,
  type Kind,
  kind,
  list,
  nodeId,
  optional,
  password,
  size,
  text,
  words,
} from '../../config/kinds.js';
import { InvalidValue, quoted } from '../../config/problem.js';
import { defineProgram, setting, type Values } from '../../config/setting.js';
import { senderRuleList } from '../access/sender-rules.js';
import { userList } from '../access/user-setting.js';
import { accessEntryKind } from '../address/access-list.js';
import { balancerKind } from '../address/balancers.js';
import { parseDomainEntry } from '../address/domains.js';
import { type Network, parseNetwork } from '../address/networks.js';
import { logins } from '../deliver/routing/logins.js';
import { nextHopName } from '../deliver/routing/next-hop-name.js';
import { routeKind, TLS_RULES, tlsRuleKind } from '../deliver/routing/route-kinds.js';
import { dnsZone, hasAccountKey } from '../filter/dns-zone.js';
import { EXEMPTION_FILES } from '../limits/greylist-exemptions.js';
import { DEFAULT_LIMITS, nodeLimits } from '../limits/node-limits.js';
import { exemptClients } from '../limits/postgrey-entries.js';
import { REPEAT_LAST_DELAY } from '../queue/retry.js';
import { listedRecipient } from '../recipients/recipient-table.js';
import { bounceSettings } from './bounce-settings.js';
import { deliverySettings } from './delivery-settings.js';
import { historySettings } from './history-settings.js';
import { listSettings } from './list-settings.js';
import { portKind } from './ports.js';
import { rewriteSettings } from './rewrite-settings.js';
import { tableFile } from './table-file.js';

const storeUrl: Kind<StoreAddress> = kind('url', '', (value) => {
  const parsed = parseStoreUrl(value);
  return typeof parsed === 'string' ? new InvalidValue(parsed) : parsed;
});

const port = integer(0, 65_535);
const file = optional(text('path', 'the path of a PEM file'));
const singleLine = text('text', 'one line');
const prefix = text('prefix', 'text without spaces and braces, as helios:mail:', /^[^\s{}]+$/);
const network: Kind<Network> = kind(
  'network',
  'networks such as 10.0.0.0/8 or 2001:db8::/32, or addresses',
  parseNetwork,
);
const delayKind = duration('1ms', '8760h');
const retryDelayKind = kind(
  delayKind.name,
  `${delayKind.expected}, and ... at the end to repeat the last`,
  (value) => (value === '...' ? REPEAT_LAST_DELAY : delayKind.parse(value)),
);
const dnsServer = kind('address', 'an IP address, or address:port', (value) => {
  if (isIP(value) !== 0) return value;
  const endpoint = parseEndpoint(value, false);
  if (endpoint instanceof InvalidValue || isIP(endpoint.host.replace(/[[\]]/g, '')) === 0) {
    return new InvalidValue(`${quoted(value)} is not the address of a server`);
  }
  return value;
});
const filterAddress = kind('url', 'the HTTP address of a normal worker of rspamd', (value) => {
  if (/^(?:inet6?|unix|local):/.test(value))
    return new InvalidValue(`${quoted(value)} is a milter address`);
  const url = /^[a-z]+:\/\//i.test(value) ? value : `http://${value}`;
  const isValid = URL.canParse(url) && /^http:\/\/[^/?#@]+\/?$/i.test(url);
  return isValid ? url : new InvalidValue(`${quoted(value)} is not valid`);
});
const domain = kind('domain', 'a domain such as example.org', (value) => {
  return parseDomainEntry(value) ?? new InvalidValue(`${quoted(value)} is not valid`);
});

export interface DkimKeyFile {
  readonly domain: string;
  readonly selector: string;
  readonly file: string;
}

const dkimKey: Kind<DkimKeyFile> = kind(
  'domain:selector:file',
  'domain:selector:file, where the file has a private RSA or Ed25519 key in PEM',
  (value) => {
    const [, name = '', selector = '', path = ''] =
      /^([^.:][^:]*):([\w.-]+):(.+)$/.exec(value) ?? [];
    const domain = parseDomainEntry(name);
    return domain === null || path === ''
      ? new InvalidValue(`${quoted(value)} is not valid`)
      : { domain, selector, file: path };
  },
  { itemKeys: ['domain', 'selector', 'file'] },
);

/** The connection to the store, which the other mail programs share. */
export const storeSettings = {
  storeUrl: setting(
    'store.url',
    storeUrl,
    'valkey://127.0.0.1:6379',
    'the store: valkey[s]://[user:password@]host:port[,host:port...][/db], or a name after valkey[s]+srv:// or +mdns://',
    { flag: 'valkey-url', secret: true },
  ),
  storePassword: setting(
    'store.password',
    optional(password()),
    '',
    'replaces the password in store.url, and needs no percent-encoding',
    { secret: true },
  ),
  storeCluster: setting(
    'store.cluster',
    boolean(),
    'false',
    'connect to store.url as a Redis Cluster; also detected automatically',
    { needsRestart: true },
  ),
  storeDns: setting(
    'store.dns',
    list(dnsServer),
    '',
    'DNS servers for valkey+srv://, as address or address:port; empty: the system resolvers',
    { needsRestart: true },
  ),
  storeDiscoverySecret: setting(
    'store.discovery_secret',
    list(password()),
    '',
    'discovery.secret of the store, for valkey+mdns://; list several during rotation',
    { secret: true },
  ),
  storeZone: setting(
    'store.zone',
    text('name', 'the name of a zone, or nothing', /^/),
    '',
    'prefer store nodes with this availability_zone; empty: no preference',
    { needsRestart: true },
  ),
  storeLearnsMembers: setting(
    'store.learn_members',
    boolean(),
    'true',
    'also fail over to Helios members that store.url does not list',
    { needsRestart: true },
  ),
  commandTimeoutMs: setting(
    'store.command_timeout',
    duration('10ms', '1m'),
    '1s',
    'calls move on from a store node that is silent for this long; rises while the store is slow',
    { needsRestart: true },
  ),
  ratePrefix: setting(
    'store.rate_limit_prefix',
    prefix,
    'elemta:ratelimit:',
    'prefix of rate limit keys',
    { flag: 'valkey-key-prefix', needsRestart: true },
  ),
  namespace: setting(
    'store.namespace',
    prefix,
    DEFAULT_MAIL_NAMESPACE,
    'prefix of all other keys',
    {
      needsRestart: true,
    },
  ),
  storeCa: setting('store.tls.ca', file, '', 'CA of the store'),
  storeCert: setting('store.tls.cert', file, '', 'client certificate for the store'),
  storeKey: setting('store.tls.key', file, '', 'key of store.tls.cert'),
  storeVerify: setting('store.tls.verify', boolean(), 'true', 'check the certificate of the store'),
};

export const mailSettings = {
  nodeId: setting('node_id', nodeId(), '<host name>', 'name of this node', { needsRestart: true }),
  ...storeSettings,
  smtpHost: setting(
    'smtp.host',
    host(),
    '127.0.0.1',
    'address to listen on; 0.0.0.0: all of IPv4; :: all of IPv4 and IPv6',
    { needsRestart: true },
  ),
  smtpPort: setting('smtp.port', port, '2525', 'SMTP port', { needsRestart: true }),
  smtpPorts: setting(
    'smtp.ports',
    list(portKind),
    '',
    'replaces smtp.port: 25 for relay; 587 and 465 for authenticated submission; others as submission:2587',
    { needsRestart: true },
  ),
  hostname: setting('smtp.hostname', host(), '<host name>', 'host name announced in SMTP', {
    needsRestart: true,
  }),
  banner: setting(
    'smtp.banner',
    text('text', 'one line', /^/),
    'Helios',
    'text after the host name in the greeting',
  ),
  maxMessageBytes: setting(
    'smtp.max_message_size',
    size('1kb', '1gb'),
    '25mb',
    'larger messages get 552',
  ),
  maxRecipients: setting(
    'smtp.max_recipients',
    integer(1, 10_000),
    '100',
    'maximum recipients per message; further ones get 452',
  ),
  maxClients: setting(
    'smtp.max_clients',
    integer(1, 100_000),
    '1000',
    'maximum concurrent connections; beyond it, the client with the most gets 421',
  ),
  idleTimeoutMs: setting(
    'smtp.idle_timeout',
    duration('100ms', '1h'),
    '5m',
    'idle time after which a client is disconnected (RFC 5321 asks for 5m)',
  ),
  drainTimeoutMs: setting(
    'smtp.drain_timeout',
    duration('100ms', '10m', 'at once'),
    '20s',
    'how long shutdown waits for running transactions and deliveries',
    { needsRestart: true },
  ),
  mynetworks: setting(
    'smtp.mynetworks',
    words(network),
    '127.0.0.0/8,::1',
    'clients that may relay to any domain without authentication',
  ),
  relayDomains: setting(
    'smtp.relay_domains',
    words(domain),
    '',
    'domains that any client may send to, including subdomains; .example.org: subdomains only',
  ),
  senderDomains: setting(
    'smtp.sender_domains',
    words(domain),
    '',
    'envelope sender domains that mynetworks and authenticated users may use, including subdomains; empty: any',
  ),
  proxyFrom: setting(
    'smtp.proxy_from',
    words(balancerKind),
    '',
    'addresses or networks of load balancers that send a PROXY protocol header (version 1 or 2)',
  ),
  allow: setting(
    'smtp.allow',
    words(accessEntryKind),
    '',
    'clients and sender domains exempt from rate limits, greylisting and smtp.deny',
  ),
  deny: setting('smtp.deny', words(accessEntryKind), '', 'clients and sender domains to reject'),
  greylistMs: setting(
    'smtp.greylist',
    duration('1s', '24h', 'off'),
    '0',
    'greylisting delay: how long mail from an unknown client gets 450',
  ),
  greylistClients: setting(
    'smtp.greylist_exempt.clients',
    exemptClients,
    '',
    'clients that skip greylisting, by confirmed name or address; limits still apply',
  ),
  greylistClientFiles: setting(
    EXEMPTION_FILES.greylistClientFiles,
    list(tableFile),
    '',
    "files of clients that skip greylisting, such as postgrey's whitelist_clients",
  ),
  greylistRecipientFiles: setting(
    EXEMPTION_FILES.greylistRecipientFiles,
    list(tableFile),
    '',
    "files of recipients that skip greylisting, such as postgrey's whitelist_recipients",
  ),
  dnsLists: setting(
    'smtp.dns_lists',
    list(dnsZone),
    '',
    'DNSBL zones checked for untrusted clients, as bl.example or, with a weight, bl.example*2',
    { mayHoldSecret: hasAccountKey },
  ),
  dnsListsThreshold: setting(
    'smtp.dns_lists_threshold',
    integer(1, 10_000),
    '1',
    'total DNSBL weight at which a client is rejected',
  ),
  tlsCert: setting('smtp.tls.cert', file, '', 'certificate for STARTTLS'),
  tlsKey: setting('smtp.tls.key', file, '', 'key of smtp.tls.cert'),
  authUsers: setting(
    'smtp.auth.users',
    userList,
    '',
    'users for SMTP AUTH, in addition to the shared logins',
    { secret: true, fileBytesMax: 64 * 1024 * 1024 },
  ),
  authSenders: setting(
    'smtp.auth.senders',
    senderRuleList,
    '',
    'senders per user, as ann:ann@example.org, ann:@example.org or app:*; or any. Users need it with lists.secret or several DKIM domains',
  ),
  authRequired: setting('smtp.auth.required', boolean(), 'false', 'require authentication'),
  authInsecure: setting(
    'smtp.auth.allow_without_tls',
    boolean(),
    'false',
    'allow AUTH on unencrypted connections',
  ),
  apiPort: setting(
    'smtp.api.port',
    optional(port, 'off'),
    'off',
    'port of the sending API, which takes mail over HTTP and HTTPS',
    { needsRestart: true },
  ),
  apiHost: setting('smtp.api.host', host(), '<smtp.host>', 'address of the sending API', {
    needsRestart: true,
  }),
  apiProxies: setting(
    'smtp.api.proxies',
    words(balancerKind),
    '',
    'addresses or networks of reverse proxies that set X-Forwarded-For and X-Forwarded-Proto',
  ),
  proxyPort: setting(
    'proxy.port',
    port,
    '0',
    'port for helios-proxy, open only while one runs; 0: any free port',
    {
      needsRestart: true,
    },
  ),
  proxyAddress: setting(
    'proxy.address',
    host(),
    '<smtp.host, or the first address of this machine>',
    'where helios-proxy reaches this node',
    { needsRestart: true },
  ),
  proxyWeight: setting(
    'proxy.weight',
    integer(1, 100),
    '1',
    'share of the clients that helios-proxy gives to this node, relative to the other nodes',
    { needsRestart: true },
  ),
  region: setting(
    'proxy.region',
    text('name', 'a name', /^[\w.-]*$/),
    '',
    'region of this node; helios-proxy prefers nodes of its own region',
    { needsRestart: true },
  ),
  limits: setting(
    'limits',
    nodeLimits,
    DEFAULT_LIMITS,
    'rate limits shared by all nodes; a list keeps each default unless it has its name, or its of and by. name=ip max=unlimited turns one off',
  ),
  sessionTtlMs: setting(
    'sessions.ttl',
    duration('500ms', '24h'),
    '1m',
    "how long a dead node's sessions stay listed",
    { needsRestart: true },
  ),
  retryScheduleMs: setting(
    'queue.retry_schedule',
    list(retryDelayKind),
    '1m,5m,15m,30m,1h,...',
    'retry delays, with 10% jitter; the message bounces after the last one, unless ... repeats it',
  ),
  maxAgeMs: setting(
    'queue.max_age',
    duration('1ms', '8760h'),
    '120h',
    'a message of this age gets its last delivery attempt',
  ),
  queueMaxBytes: setting(
    'queue.max_size',
    optional(size('64kb', '', 'no limit'), 'auto'),
    'auto',
    "with a larger queue, new mail gets 452; auto: what the store's disk can hold; 0: no limit",
  ),
  idempotencyKeysMax: setting(
    'queue.max_idempotency_keys',
    integer(1),
    '500000',
    'idempotency keys that one login may use in 24 hours; further mail with a key gets 452',
  ),
  delayWarningMs: setting(
    'queue.delay_warning',
    duration('1ms', '8760h', 'never'),
    '4h',
    'time in the queue after which the sender gets one delay warning',
  ),
  holdsRefused: setting(
    'queue.hold_refused',
    boolean(),
    'false',
    'hold mail from mynetworks and authenticated users that a smarthost refuses for a cause in queue.hold_causes, instead of bouncing it',
  ),
  holdCauses: setting(
    'queue.hold_causes',
    list(choice(['sender', 'account', 'relay', 'client'])),
    'sender,account,relay,client',
    'what queue.hold_refused holds: a refused sender, account or quota, relay access, or client address',
  ),
  leaseMs: setting(
    'queue.lease',
    duration('200ms', '1h'),
    '60s',
    'a worker that does not renew its lease within this time is considered dead',
  ),
  concurrency: setting(
    'queue.concurrency',
    integer(0, 1_000),
    '100',
    'concurrent deliveries; 0: this node only accepts mail',
  ),
  destinationConcurrency: setting(
    'queue.destination_concurrency',
    integer(1, 100_000),
    '20',
    'maximum connections to one smarthost or provider, across all nodes',
  ),
  destinationRate: setting(
    'queue.destination_rate',
    integer(0, 1_000_000),
    '0',
    'messages per minute to one smarthost or provider, across all nodes; 0: no limit',
  ),
  commitTimeoutMs: setting(
    'queue.commit_timeout',
    duration('100ms', '5m'),
    '5s',
    'how long clients wait for the store before it counts as down and mail gets 451',
    { needsRestart: true },
  ),
  orphanTtlMs: setting(
    'queue.orphan_ttl',
    duration('1s', '24h'),
    '30m',
    'how long the parts of an incomplete message are kept',
    { needsRestart: true },
  ),
  failedRetentionMs: setting(
    'queue.failed_retention',
    duration('1s', '8760h'),
    '168h',
    'how long failed messages are listed, and kept for a resend',
    { needsRestart: true },
  ),
  dkimKeys: setting(
    'dkim.keys',
    list(dkimKey),
    '',
    "DKIM keys by author's domain, for mail from mynetworks and authenticated users: example.org:mail:/etc/helios/dkim.pem",
  ),
  ...rewriteSettings,
  recipients: setting(
    'recipients.list',
    list(listedRecipient),
    '',
    'valid recipients in smtp.relay_domains: ann@example.org, or example.org for all; others in these domains get 550',
  ),
  recipientFile: setting(
    'recipients.file',
    optional(tableFile),
    '',
    'file of valid recipients, one per line; reloaded when it changes',
  ),
  verifyRecipients: setting(
    'recipients.verify',
    choice(['never', 'if-reachable', 'always']),
    'if-reachable',
    'recipient verification for untrusted clients and domains without a list; always: 450 if the next hop is unavailable',
  ),
  probeSender: setting(
    'recipients.probe_sender',
    text('address', 'an ASCII address, a local part, or <>', /^(?:<>|[\w.+=-]+(?:@[\w.-]+)?)$/),
    'double-bounce',
    'sender of recipient verification probes; the default domain is smtp.hostname; <>: the null sender',
  ),
  filterUrl: setting(
    'filter.url',
    optional(filterAddress),
    '',
    'HTTP address of an rspamd that checks each message, such as http://127.0.0.1:11333',
  ),
  filterOnError: setting(
    'filter.on_error',
    choice(['defer', 'accept']),
    'defer',
    'what to do with mail while rspamd is unavailable; defer: 451',
  ),
  filterTimeoutMs: setting(
    'filter.timeout',
    duration('100ms', '5m'),
    '20s',
    'how long rspamd may take; less than nodes.reply_timeout of helios-proxy',
  ),
  filterMaxBytes: setting(
    'filter.max_size',
    size('1kb', '1gb'),
    '50mb',
    'larger messages pass unchecked; keep it at or below max_message of rspamd',
  ),
  nextHopHost: setting(
    'next_hop.host',
    optional(nextHopName),
    '',
    "smarthost; empty: deliver to the MX hosts of the recipient's domain",
  ),
  nextHopPort: setting(
    'next_hop.port',
    integer(1, 65_535),
    '25',
    'port of next_hop.host; without a host, of mail exchangers',
  ),
  nextHopRoutes: setting(
    'next_hop.routes',
    list(routeKind),
    '',
    'next hops by recipient domain: example.org:10.0.0.5:2525, .example.org:mx',
  ),
  nextHopTls: setting(
    'next_hop.tls',
    choice(TLS_RULES),
    'opportunistic',
    'outbound TLS policy; opportunistic: if the server offers it, with any certificate',
  ),
  nextHopTlsRules: setting(
    'next_hop.tls_rules',
    list(tlsRuleKind),
    '',
    'TLS policy by recipient domain or next hop: bank.example:required',
  ),
  nextHopVerify: setting(
    'next_hop.tls_verify',
    boolean(),
    'true',
    'check the certificate when TLS is required or implicit',
  ),
  nextHopCa: setting('next_hop.tls_ca', file, '', 'additional CAs trusted for next hops'),
  nextHopCert: setting(
    'next_hop.tls_cert',
    file,
    '',
    'client certificate for next hops that ask for one',
  ),
  nextHopKey: setting('next_hop.tls_key', file, '', 'key of next_hop.tls_cert'),
  nextHopTlsFallback: setting(
    'next_hop.tls_fallback',
    boolean(),
    'false',
    'from the second attempt, deliver in plaintext if opportunistic TLS fails',
  ),
  nextHopDns: setting(
    'next_hop.dns',
    list(dnsServer),
    '',
    'DNS servers for mail exchangers and smtp.dns_lists, as address or address:port; empty: the system resolvers',
  ),
  nextHopUser: setting(
    'next_hop.user',
    optional(singleLine),
    '',
    'user name at the smarthost; a remote host needs valid TLS, unless next_hop.tls is none',
  ),
  nextHopPassword: setting(
    'next_hop.password',
    optional(password()),
    '',
    'password of next_hop.user',
    {
      secret: true,
    },
  ),
  nextHopLogins: setting(
    'next_hop.logins',
    logins,
    '',
    'logins by next hop or by sender; remote hops need valid TLS: smtp.isp.example:587 user:password',
    { secret: true },
  ),
  ...deliverySettings,
  nextHopTimeoutMs: setting(
    'next_hop.timeout',
    duration('100ms', '10m', 'the limits of RFC 5321'),
    '0',
    'timeout for a server to respond; the reply to the end of DATA always gets 10m',
  ),
  nextHopDrainMs: setting(
    'next_hop.drain_timeout',
    duration('1ms', '10m', 'not at all'),
    '40s',
    'extra time that shutdown waits for replies to messages that were sent in full',
  ),
  ...listSettings,
  ...historySettings,
  ...bounceSettings,
  metricsHost: setting('metrics.host', host(), '127.0.0.1', 'address of the HTTP listener', {
    needsRestart: true,
  }),
  metricsPort: setting(
    'metrics.port',
    port,
    '8080',
    'HTTP: /metrics /healthz /livez /readyz /sessions /queue /nodes',
    { needsRestart: true },
  ),
  metricsToken: setting(
    'metrics.token',
    optional(password()),
    '',
    'password for /sessions /queue /nodes; without it nobody can read or change queued mail',
    { secret: true, needsRestart: true },
  ),
  logLevel: setting(
    'log.level',
    choice(['debug', 'info', 'warn', 'error', 'silent']),
    'info',
    'minimum log level',
  ),
  logFormat: setting('log.format', choice(['text', 'json']), 'text', 'log format', {
    needsRestart: true,
  }),
};

export type MailSettings = typeof mailSettings;
export type MailConfig = Values<MailSettings>;

export const MAIL = defineProgram({
  name: 'helios-smtp',
  summary: `SMTP node whose limits, sessions and queue are in Helios, Valkey or Redis.
With -hash-password it asks for a password, prints its hash for smtp.auth.users, and exits.`,
  rows: mailSettings,
  common: [
    'nodeId',
    'storeUrl',
    'storePassword',
    'smtpHost',
    'smtpPort',
    'smtpPorts',
    'hostname',
    'mynetworks',
    'relayDomains',
    'tlsCert',
    'tlsKey',
    'authUsers',
    'nextHopHost',
    'nextHopPort',
    'nextHopUser',
    'nextHopPassword',
    'metricsPort',
    'logLevel',
  ],
  redisRows: [],
  removedVariables: {
    RECIPIENTS_ASK_NEXT_HOP: 'expected RECIPIENTS_VERIFY',
    FILTER_WHEN_AWAY: 'expected FILTER_ON_ERROR',
  },
  prefix: '',
  fileVariable: 'HELIOS_SMTP_CONFIG',
});
