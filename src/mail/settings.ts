// Every setting of the SMTP node. A new one is one row here; config/setting.ts says what follows
// from it.

import { isIP } from 'node:net';
import { parseStoreUrl, type StoreAddress } from '../client/connection/store-url.js';
import { parseEndpoint } from '../config/endpoint.js';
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
} from '../config/kinds.js';
import { shown, Wrong } from '../config/problem.js';
import { programOf, setting, type Values } from '../config/setting.js';
import { listed } from './address/access-list.js';
import { parseDomainEntry } from './address/domains.js';
import { type Network, parseNetwork } from './address/networks.js';
import { deliverySettings } from './deliver/delivery-settings.js';
import { logins } from './deliver/logins.js';
import { nextHopName } from './deliver/next-hop-name.js';
import { routeKind, TLS_RULES, tlsRuleKind } from './deliver/route-kinds.js';
import { dnsZone } from './filter/dns-zone.js';
import { formerSettings } from './legacy/settings.js';
import { limitKind } from './limits/limit.js';
import { exemptClients } from './limits/postgrey-entries.js';
import { REPEATED } from './queue/retry.js';
import { portKind } from './receive/ports.js';
import { senderKind } from './receive/sender-rules.js';
import { userList } from './receive/user-setting.js';
import { listedRecipient } from './recipients/recipient-table.js';

const storeUrl: Kind<StoreAddress> = kind('url', '', (value) => {
  const parsed = parseStoreUrl(value);
  return typeof parsed === 'string' ? new Wrong(parsed) : parsed;
});

const port = integer(0, 65_535);
const file = optional(text('path', 'the path of a PEM file'));
/** The types that Postfix has for tables whose source is a text. */
const TEXT_TABLE = /^(?:hash|btree|lmdb|cdb|dbm|texthash):/;
const tableFile = kind('path', 'the path of a text file', (value) => {
  const path = value.replace(TEXT_TABLE, '');
  const [type] = /^[a-z]+:/.exec(path) ?? [];
  return type === undefined ? path : new Wrong(`${shown(value)} is a table of the type ${type}`);
});
const line = text('text', 'one line');
const prefix = text('prefix', 'text without spaces and braces, as helios:mail:', /^[^\s{}]+$/);
const address = kind('address', 'an IP address', (value) =>
  isIP(value) === 0 ? new Wrong(`${shown(value)} is not an IP address`) : value,
);
const network: Kind<Network> = kind(
  'network',
  'networks such as 10.0.0.0/8 or 2001:db8::/32, or addresses',
  parseNetwork,
);
const wait = duration('1ms', '8760h');
const retryWait = kind(
  wait.name,
  `${wait.expected}, and ... at the end to repeat the last`,
  (value) => (value === '...' ? REPEATED : wait.parse(value)),
);
const dnsServer = kind('address', 'an IP address, or address:port', (value) => {
  if (isIP(value) !== 0) return value;
  const endpoint = parseEndpoint(value, false);
  if (endpoint instanceof Wrong || isIP(endpoint.host.replace(/[[\]]/g, '')) === 0) {
    return new Wrong(`${shown(value)} is not the address of a server`);
  }
  return value;
});
const filterAddress = kind('url', 'the HTTP address of a normal worker of rspamd', (value) => {
  if (/^(?:inet6?|unix|local):/.test(value))
    return new Wrong(`${shown(value)} is that of a milter`);
  const url = /^[a-z]+:\/\//i.test(value) ? value : `http://${value}`;
  const isFit = URL.canParse(url) && /^http:\/\/[^/?#@]+\/?$/i.test(url);
  return isFit ? url : new Wrong(`${shown(value)} does not fit`);
});
const domain = kind('domain', 'a domain such as example.org', (value) => {
  return parseDomainEntry(value) ?? new Wrong(`${shown(value)} does not fit`);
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
      ? new Wrong(`${shown(value)} does not fit`)
      : { domain, selector, file: path };
  },
  { itemKeys: ['domain', 'selector', 'file'] },
);

export const mailSettings = {
  nodeId: setting('node_id', nodeId(), '<host name>', 'name of this node'),
  storeUrl: setting(
    'store.url',
    storeUrl,
    'valkey://127.0.0.1:6379',
    'the store: valkey[s]://[user:password@]host:port[,host:port...][/db], or valkey[s]+srv://name',
    { flag: 'valkey-url', secret: true },
  ),
  storeCluster: setting(
    'store.cluster',
    boolean(),
    'false',
    'the hosts of store.url are members of a Redis Cluster; nodes also find that out by themselves',
  ),
  storeDns: setting(
    'store.dns',
    list(dnsServer),
    '',
    'DNS servers for valkey+srv://, as address or address:port; empty: those of the system',
  ),
  commandTimeoutMs: setting(
    'store.command_timeout',
    duration('10ms', '1m'),
    '1s',
    'how long one command may take',
  ),
  ratePrefix: setting(
    'store.rate_limit_prefix',
    prefix,
    'elemta:ratelimit:',
    'prefix of the keys of limits',
    { flag: 'valkey-key-prefix', alias: 'key-prefix' },
  ),
  namespace: setting('store.namespace', prefix, 'helios:mail:', 'prefix of all other keys'),
  storeCa: setting('store.tls.ca', file, '', 'CA of the store'),
  storeCert: setting('store.tls.cert', file, '', 'our certificate'),
  storeKey: setting('store.tls.key', file, '', 'key of store.tls.cert'),
  storeVerify: setting('store.tls.verify', boolean(), 'true', 'check the certificate of the store'),
  smtpHost: setting(
    'smtp.host',
    host(),
    '127.0.0.1',
    'address to listen on; 0.0.0.0: all of IPv4; :: all of IPv4 and IPv6',
  ),
  smtpPort: setting('smtp.port', port, '2525', 'SMTP port'),
  smtpPorts: setting(
    'smtp.ports',
    list(portKind),
    '',
    'several in place of smtp.port: 25 for servers; 587 and 465 for users, who log in; others as submission:2587',
  ),
  hostname: setting('smtp.hostname', host(), '<host name>', 'our name in SMTP'),
  banner: setting(
    'smtp.banner',
    text('text', 'one line', /^/),
    'Helios',
    'text after our name in the greeting',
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
    'more in one message get 452',
  ),
  maxClients: setting(
    'smtp.max_clients',
    integer(1, 100_000),
    '1000',
    'more connections at once get 421',
  ),
  idleTimeoutMs: setting(
    'smtp.idle_timeout',
    duration('100ms', '1h'),
    '5m',
    'silent clients are disconnected (RFC 5321 asks for 5m)',
  ),
  drainTimeoutMs: setting(
    'smtp.drain_timeout',
    duration('100ms', '10m', 'at once'),
    '20s',
    'how long a stop waits for running transactions and deliveries',
  ),
  mynetworks: setting(
    'smtp.mynetworks',
    words(network),
    '127.0.0.0/8,::1',
    'clients that may send to any domain without login',
  ),
  relayDomains: setting(
    'smtp.relay_domains',
    words(domain),
    '',
    'domains that every client may send to, with all below them; .example.org: only those below',
  ),
  proxyFrom: setting(
    'smtp.proxy_from',
    words(address),
    '',
    "proxies that begin each connection with a PROXY protocol v1 line, which has the client's address",
  ),
  allow: setting(
    'smtp.allow',
    words(listed),
    '',
    'clients, and domains of senders, that no limit, greylist or smtp.deny applies to',
  ),
  deny: setting(
    'smtp.deny',
    words(listed),
    '',
    'clients, and domains of senders, that are refused',
  ),
  greylistMs: setting(
    'smtp.greylist',
    duration('1s', '24h', 'off'),
    '0',
    'how long the first mail of an unknown client is refused with 450',
  ),
  greylistClients: setting(
    'smtp.greylist_exempt.clients',
    exemptClients,
    '',
    'clients that skip greylisting, by confirmed name or address; limits still apply',
  ),
  greylistClientFiles: setting(
    'smtp.greylist_exempt.client_files',
    list(tableFile),
    '',
    "the same in files, such as postgrey's whitelist_clients",
  ),
  greylistRecipientFiles: setting(
    'smtp.greylist_exempt.recipient_files',
    list(tableFile),
    '',
    "files of recipients that skip greylisting, such as postgrey's whitelist_recipients",
  ),
  dnsLists: setting(
    'smtp.dns_lists',
    list(dnsZone),
    '',
    'public lists of bad clients in DNS, as bl.example or bl.example*2; asked about strangers',
  ),
  dnsListsThreshold: setting(
    'smtp.dns_lists_threshold',
    integer(1, 10_000),
    '1',
    'sum of the weights of lists from which a client is refused',
  ),
  tlsCert: setting('smtp.tls.cert', file, '', 'certificate for STARTTLS'),
  tlsKey: setting('smtp.tls.key', file, '', 'key of smtp.tls.cert'),
  authUsers: setting(
    'smtp.auth.users',
    userList,
    '',
    'who may log in; empty: AUTH is not offered',
    { secret: true },
  ),
  authSenders: setting(
    'smtp.auth.senders',
    list(senderKind),
    '',
    'from which addresses users may write, as ann:ann@example.org, ann:@example.org or app:*; empty: from all',
  ),
  authRequired: setting('smtp.auth.required', boolean(), 'false', 'no mail without login'),
  authInsecure: setting(
    'smtp.auth.allow_without_tls',
    boolean(),
    'false',
    'take passwords over a connection that anybody can read',
  ),
  proxyPort: setting('proxy.port', port, '0', 'port for helios-proxy; 0: any free one'),
  proxyAddress: setting(
    'proxy.address',
    host(),
    '<smtp.host, or the first address of this machine>',
    'where helios-proxy reaches this node',
  ),
  proxyWeight: setting(
    'proxy.weight',
    integer(1, 100),
    '1',
    'share of the clients that helios-proxy gives to this node, relative to the other nodes',
  ),
  region: setting(
    'proxy.region',
    text('name', 'a name', /^[\w.-]*$/),
    '',
    'where this node is; helios-proxy prefers nodes of its own region',
  ),
  limits: setting(
    'limits',
    list(limitKind),
    'name=ip of=connections by=client max=100 per=1m, name=logins of=failed-logins by=client max=10 per=15m',
    'limits over all nodes; a list replaces these two',
  ),
  sessionTtlMs: setting(
    'sessions.ttl',
    duration('500ms', '24h'),
    '1m',
    "how long a dead node's sessions stay listed",
  ),
  retryScheduleMs: setting(
    'queue.retry_schedule',
    list(retryWait),
    '1m,5m,15m,30m,1h,...',
    'waits between delivery attempts, each +-10 %; after the last the sender gets a bounce, unless ... repeats it',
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
    "with a larger queue, new mail gets 452; auto: half of the store's memory limit; 0: no limit",
  ),
  delayWarningMs: setting(
    'queue.delay_warning',
    duration('1ms', '8760h', 'never'),
    '4h',
    'a sender is told once if a message waits for so long',
  ),
  leaseMs: setting(
    'queue.lease',
    duration('200ms', '1h'),
    '60s',
    'a worker that does not extend its lease for so long is considered dead',
  ),
  concurrency: setting(
    'queue.concurrency',
    integer(0, 1_000),
    '100',
    'deliveries at once; 0: this node only accepts',
  ),
  destinationConcurrency: setting(
    'queue.destination_concurrency',
    integer(1, 100_000),
    '20',
    'most connections to one smarthost or provider, across all nodes',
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
    'how long a message waits for the store before 451',
  ),
  orphanTtlMs: setting(
    'queue.orphan_ttl',
    duration('1s', '24h'),
    '30m',
    'when parts of a message that was never completed are deleted',
  ),
  failedRetentionMs: setting(
    'queue.failed_retention',
    duration('1s', '8760h'),
    '168h',
    'how long /queue lists failed messages',
  ),
  dkimKeys: setting(
    'dkim.keys',
    list(dkimKey),
    '',
    "keys that sign mail of clients in mynetworks and users, by the author's domain: example.org:mail:/etc/helios/dkim.pem",
  ),
  recipients: setting(
    'recipients.list',
    list(listedRecipient),
    '',
    'who exists in smtp.relay_domains: ann@example.org, or example.org for all; others of these domains get 550',
  ),
  recipientFile: setting(
    'recipients.file',
    optional(tableFile),
    '',
    'the same in a file, one a line; read again when it changes',
  ),
  askNextHop: setting(
    'recipients.ask_next_hop',
    choice(['never', 'if-reachable', 'always']),
    'if-reachable',
    'who exists in domains without a list, when strangers send; always: they get 450 while it does not say',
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
  filterAway: setting(
    'filter.when_away',
    choice(['defer', 'accept']),
    'defer',
    'what becomes of mail while rspamd gives no answer; defer: 451',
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
    'larger messages pass unchecked; rspamd takes none above its max_message',
  ),
  nextHopHost: setting(
    'next_hop.host',
    optional(nextHopName),
    '',
    "where mail goes; empty: to the mail exchangers (MX) of the recipient's domain",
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
    'other next hops by recipient domain: example.org:10.0.0.5:2525, .example.org:mx',
  ),
  nextHopTls: setting(
    'next_hop.tls',
    choice(TLS_RULES),
    'opportunistic',
    'TLS when sending; opportunistic: if the server has it, with any certificate',
  ),
  nextHopTlsRules: setting(
    'next_hop.tls_rules',
    list(tlsRuleKind),
    '',
    'other TLS by recipient domain, or by name of the next hop: bank.example:required',
  ),
  nextHopVerify: setting(
    'next_hop.tls_verify',
    boolean(),
    'true',
    'check the certificate when TLS is required or implicit',
  ),
  nextHopCa: setting('next_hop.tls_ca', file, '', 'more CAs for certificates of next hops'),
  nextHopDns: setting(
    'next_hop.dns',
    list(dnsServer),
    '',
    'DNS servers for mail exchangers and smtp.dns_lists, as address or address:port; empty: those of the system',
  ),
  nextHopUser: setting(
    'next_hop.user',
    optional(line),
    '',
    'login at the next hop, with TLS unless next_hop.tls is none',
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
    'logins by next hop or by sender, sent with valid TLS only: smtp.isp.example:587 user:password',
    { secret: true },
  ),
  ...deliverySettings,
  nextHopTimeoutMs: setting(
    'next_hop.timeout',
    duration('100ms', '10m', 'the limits of RFC 5321'),
    '0',
    'silence after which a server is given up; its reply to the text always has 10m',
  ),
  nextHopDrainMs: setting(
    'next_hop.drain_timeout',
    duration('1ms', '10m', 'not at all'),
    '40s',
    'how long a stop then still waits for servers that have a whole message and have not answered',
  ),
  metricsHost: setting('metrics.host', host(), '127.0.0.1', 'address of the HTTP listener'),
  metricsPort: setting(
    'metrics.port',
    port,
    '8080',
    'HTTP: /metrics /healthz /readyz /sessions /queue /nodes',
  ),
  metricsToken: setting(
    'metrics.token',
    optional(password()),
    '',
    'password for /sessions /queue /nodes; without it nobody can read or change queued mail',
    { secret: true },
  ),
  logLevel: setting(
    'log.level',
    choice(['debug', 'info', 'warn', 'error', 'silent']),
    'info',
    'least important line that is written',
  ),
  logFormat: setting('log.format', choice(['text', 'json']), 'text', 'form of a log line'),
};

export type MailSettings = typeof mailSettings;
export type MailConfig = Values<MailSettings>;

export const MAIL = programOf({
  name: 'helios-smtp',
  summary: `SMTP node whose limits, sessions and queue are in Helios, Valkey or Redis.
With -hash-password it asks for a password, prints its hash for smtp.auth.users, and ends.`,
  rows: mailSettings,
  redisRows: [],
  fileRows: Object.values(formerSettings),
  prefix: '',
  fileVariable: 'HELIOS_SMTP_CONFIG',
});
