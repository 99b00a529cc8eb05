// The layers of src/, and what each may import. Paths are relative to src/.

const SHARED = 'base platform observe config';
const BELOW_REPLICA = `store/resp store/raft store/keyspace store/lua store/commands store/storage
  store/machine store/backup store/peer store/settings ${SHARED}`;
const MAIL = `client/coordination client/jobs client/connection client/limits service ${SHARED}`;
/** What browsers may load, and the types of the HTTP API. */
const BROWSER = `base/reports/ base/protocol/internal-names base/text/quantities gateway/api-types`;

/** By layer: the other layers, or single files of them, that it may import. */
export const MAY_IMPORT: Readonly<Record<string, string>> = {
  base: '',
  platform: 'base',
  observe: 'base platform',
  config: 'base platform',
  service: SHARED,
  'store/base': 'base',
  'store/platform': 'base platform',
  'store/resp': 'base',
  'store/raft': 'base',
  'store/keyspace': 'base',
  'store/lua': 'base',
  'store/settings': 'base platform config',
  // The codecs of DUMP and of migrated values only handle bytes.
  'store/commands': `base store/keyspace store/lua store/resp/reply store/resp/rows-reply
    store/resp/wire-buffer store/storage/rdb/dump`,
  'store/machine': `base store/commands store/keyspace store/lua store/resp/reply store/resp/request
    store/settings/cluster-settings config/problem store/storage/rdb/migrated-value`,
  'store/storage': 'base platform',
  'store/backup': 'base platform store/storage',
  'store/peer': 'base platform store/raft/messages store/raft/membership-json store/raft/timeline',
  'store/replica': BELOW_REPLICA,
  'store/supervision': `store/replica/node store/replica/observer store/replica/group store/raft store/peer
    store/settings store/storage/stable-state store/machine/origins ${SHARED}`,
  'store/offline': `store/replica ${BELOW_REPLICA}`,
  'store/member': `store/replica store/supervision store/offline ${BELOW_REPLICA}`,
  'store/server': `store/resp store/commands store/keyspace store/machine/machine
    store/machine/payload store/machine/acl/users store/machine/pops/ store/machine/replay/
    store/machine/sharding/
    store/machine/subscriber-table store/machine/key-rules store/machine/declared-rules
    store/machine/library-keys
    store/storage/rdb/migrated-value store/replica/group store/backup store/settings ${SHARED}`,
  'store/metrics': `store/server/server store/server/info/process store/server/info/sections
    store/server/sharding/cluster-view store/replica/group service base platform observe`,
  'store/discovery': `store/member store/settings client/connection ${SHARED}`,
  programs: `store/ gateway mail/routes mail/diagnostics client/ service ${SHARED}`,
  'programs/cluster': `cli ${SHARED}`,
  'client/platform': 'base platform',
  'client/calls': 'base platform client/jobs/store',
  'client/jobs': 'base platform client/calls',
  'client/limits': 'base platform client/calls client/jobs/store client/jobs/lua',
  'client/coordination': `base platform client/calls client/jobs/store client/jobs/lua
    client/jobs/node-redis-store client/limits`,
  'client/connection': 'base platform observe client/calls client/jobs/store client/jobs/lua',
  mail: MAIL,
  'mail/diagnostics': `mail diagnostics ${MAIL}`,
  'mail/cli': `mail mail/diagnostics cli diagnostics store/backup store/settings ${MAIL}`,
  'mail/routes': `mail gateway ${MAIL}`,
  'mail/node': `mail ${MAIL}`,
  'mail/proxy': `mail mail/node ${MAIL}`,
  'mail/policy': `mail mail/node ${MAIL}`,
  diagnostics: 'client/jobs/store base platform',
  gateway: `client/calls client/coordination client/jobs store/server store/keyspace store/machine/audit-log
    store/machine/acl/users store/resp store/replica/group store/metrics store/settings
    diagnostics service ${SHARED}`,
  dashboard: BROWSER,
  'mail/dashboard': `dashboard mail/base/ ${BROWSER}`,
  'programs/dashboard': 'dashboard mail/dashboard',
  deploy: `cli client/calls store/backup store/settings diagnostics mail mail/cli mail/diagnostics
    ${MAIL}`,
  cli: `client/ store/backup store/settings diagnostics ${SHARED}`,
  testing: `client/platform client/jobs store/machine store/server/commands/registry store/lua store/resp base
    platform`,
  'testing/cluster': `programs/cluster client/jobs/subscribers client/limits/counter-versions
    store/resp/pipeline
    mail/address/domains mail/message/message-head mail/queue-layout base platform`,
};

/** Additional allowed imports, by path prefix. */
const EXCEPTIONS: Readonly<Record<string, string>> = {
  'store/storage/rdb/': 'store/keyspace',
  'store/storage/foreign-data': 'store/keyspace',
  // The library embeds an SMTP node.
  'mail/shared-mail': 'mail/node',
  // These entry points wrap the bundled programs, and import only their types.
  'testing/cluster/store-node': 'programs/atlasd/program',
  'testing/cluster/mail-node':
    'mail/node/main mail/api/sending-api mail/message/queue-uuid service/response',
  'programs/cli': 'cli deploy mail/cli',
  // Users' copies of the Dockerfile and the compose file name these two paths.
  'cli/health': 'programs/cluster/probe',
  'cli/mailbox-daemon': 'programs/cluster/mailbox',
  // A product merges keys from a loaded backup.
  'cli/product': 'store/keyspace/database',
  'cli/backup/backup-keys': 'store/platform',
  // Restores a backup without a node.
  'cli/restore/': `store/platform store/offline
    store/server/commands/registry store/storage/storage-errors store/storage/rdb/dump
    store/keyspace store/machine/machine store/machine/library-keys
    store/machine/replay/protected-keys`,
  // Reads mail data from a loaded backup.
  'mail/cli/restore/': 'store/keyspace store/commands/keys/flushed-lists',
  // Marks a data directory as unfinished while it copies a restore to a host.
  'deploy/restore/host-data': 'store/storage/restore-mark',
  // Reads which cluster a data directory belongs to, and its last write.
  'deploy/restore/data-summary': 'store/storage',
  // Reads the data of other servers.
  'cli/import/': 'store/platform store/storage store/keyspace store/commands store/resp',
  'cli/export/': 'store/storage store/keyspace store/commands',
};

/** The layer of a file. The path may begin with `src/`. */
export function layerOf(path: string): string {
  const [top = '', next = '', ...rest] = path.replace(/^src\//, '').split('/');
  const nested = `${top}/${next}`;
  return nested in MAY_IMPORT || (top === 'store' && rest.length > 0) ? nested : top;
}

export function mayImport({ path }: { path: string }, target: string, typeOnly: boolean): boolean {
  const to = layerOf(target);
  if (layerOf(path) === to) return true;
  const exceptions = Object.entries(EXCEPTIONS).filter(([start]) =>
    path.startsWith(`src/${start}`),
  );
  const rules = [MAY_IMPORT[layerOf(path)] ?? '', ...exceptions.map(([, more]) => more)];
  const names = rules.flatMap((rule) => rule.split(/\s+/));
  // A product has its own base/ and platform/, for what no other product needs.
  const product = path.split('/')[1];
  const own = ['base', 'platform'].filter((name) => names.includes(name));
  const file = target.replace(/^src\//, '').replace(/\.[jt]s$/, '');
  return [...names, ...own.map((name) => `${product}/${name}`)].some((allowed) => {
    if (allowed.endsWith('/') && file.startsWith(allowed)) return true;
    // A type adds no code, so access to one file of a layer includes the types of the others.
    return allowed === to || allowed === file || (typeOnly && layerOf(allowed) === to);
  });
}

/** The parts of store/server/ from the bottom up. Each imports only itself and those before it. */
const SERVER_PARTS = [
  /^settings\//,
  /^(?:gc|monitoring|topology)\//,
  /^health\//,
  /^client-state\.ts/,
  /^gates\.ts/,
  /^client\.ts/,
  /^server\.ts/,
  /^command\.ts/,
  /^info\//,
  /^(?:(?:acl|backups|blocking|configuration|eviction|inspect|pubsub|replication|sharding|tracking)\/|[\w-]+\.ts)/,
  /^commands\//,
  /^connection\//,
];

/** The parts of mail/, from the bottom up. */
const MAIL_PARTS = [
  /^(?:(?:base|lua|platform)\/|(?:keys|list-file|list-keys|list-types|queue-layout|reply-causes|smtp-reply)\.ts)/,
  /^address\//,
  /^message\//,
  /^history\//,
  /^queue\//,
  /^telemetry\//,
  /^limits\//,
  /^access\//,
  /^filter\//,
  /^deliver\/replies\//,
  /^deliver\/routing\//,
  /^deliver\/dns\//,
  /^deliver\/smtp\//,
  /^deliver\/scheduling\//,
  /^deliver\/handover\//,
  /^deliver\/[\w-]+\.ts/,
  /^recipients\//,
  /^lists\//,
  /^reports\//,
  /^settings\//,
  /^admin\//,
  /^receive\/[\w-]+\.ts/,
  /^receive\/adapter\//,
  /^api\//,
  /^status\//,
  /^diagnostics\//,
  /^routes\//,
  /^dashboard\//,
  /^node\//,
  /^(?:cli\/|proxy\/|policy\/|(?:exports|shared-mail)\.ts)/,
];

/** The folders whose parts are layered too. */
export const PARTS = { 'src/store/server/': SERVER_PARTS, 'src/mail/': MAIL_PARTS };
