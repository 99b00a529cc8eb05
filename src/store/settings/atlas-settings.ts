// The settings of helios-atlasd, one row each. See config/setting.ts for what a row generates.

import {
  boolean,
  choice,
  duration,
  integer,
  list,
  listenAddress,
  nodeId,
  optional,
  password,
  peer,
  reachableAddress,
  size,
  text,
  UNBOUNDED,
} from '../../config/kinds.js';
import { defineProgram, setting, type Values } from '../../config/setting.js';
import { backupSettings } from './backup-settings.js';
import { clientSettings } from './client-settings.js';
import { discoverySettings } from './discovery-settings.js';
import { entryMark } from './entry-mark.js';
import { packingSettings } from './packing-settings.js';
import { placementSettings } from './placement-settings.js';
import { eventClasses, outputLimits, percentiles, sizeOrPercent } from './redis-kinds.js';
import { redisSettings } from './redis-settings.js';

const path = text('path', 'a directory or file name');
const file = text('path', 'a file name, or nothing', /^/);

const evictionPolicy = choice([
  'volatile-lru',
  'volatile-lfu',
  'volatile-random',
  'volatile-ttl',
  'allkeys-lru',
  'allkeys-lfu',
  'allkeys-random',
  'noeviction',
]);

const OUTPUT_LIMITS = 'normal 0 0 0 slave 256mb 64mb 60 pubsub 32mb 8mb 60';

export const atlasSettings = {
  dataDir: setting(
    'atlas.data_dir',
    path,
    './data',
    'directory of snapshots and log (appendonlydir/ inside it)',
    { set: 'protected', redis: 'dir', rivetq: 'storage.data_dir' },
  ),
  listen: setting('atlas.listen', listenAddress(), ':6379', 'where Redis clients connect'),
  advertiseAddr: setting(
    'atlas.advertise_addr',
    reachableAddress(),
    '<host of listen, else of raft-advertise-addr; port of listen>',
    'address advertised to clients (CLUSTER SLOTS, SENTINEL, INFO)',
  ),
  aofFsync: setting(
    'atlas.aof_fsync',
    choice(['every', 'interval', 'none'], { everysec: 'interval', always: 'every', no: 'none' }),
    'every',
    'when to fsync the log: before each acknowledgement, each second, or never',
    { set: 'live', redis: 'appendfsync' },
  ),
  logSegmentSize: setting(
    'atlas.log_segment_size',
    size('1mb', '4gb'),
    '64mb',
    'size at which a log segment is rotated',
  ),
  diskFreeMin: setting(
    'atlas.disk_free_min',
    size(),
    '64mb',
    'free disk space below which writes that add data are refused; 0: only on a full disk',
  ),
  diskReserve: setting(
    'atlas.disk_reserve',
    size(),
    '8mb',
    'bytes set aside in data_dir, released for deletes when the disk is full; 0: none',
  ),
  logHistorySize: setting(
    'atlas.log_history_size',
    size(),
    '256mb',
    'log retained on disk after a snapshot, for lagging members; 0: none',
  ),
  snapshotIntervalCmds: setting(
    'atlas.snapshot_interval_cmds',
    integer(0),
    '10000',
    'writes after which a snapshot is taken, if the log is half as large as the last one; 0: no limit',
  ),
  snapshotIntervalTime: setting(
    'atlas.snapshot_interval_time',
    duration('1s', '2400h', 'never because of time'),
    '5m',
    'time between snapshots; data above 4 MB waits up to a day for the log to grow; 0: no limit',
  ),
  snapshotMinInterval: setting(
    'atlas.snapshot_min_interval',
    duration('1ms', '24h', 'no minimum'),
    '10s',
    'minimum interval between snapshots',
  ),
  ...backupSettings,
  skipEntry: setting(
    'atlas.skip_entry',
    list(entryMark()),
    '',
    'log entries to skip, as named by the E_ENTRY error; set it on all members',
  ),
  readLevel: setting(
    'atlas.read_level',
    choice(['linearizable', 'local'], {}, { 'read-your-writes': 'local' }),
    'linearizable',
    'read consistency: all acknowledged writes, or local data (clients always see their own writes)',
    { set: 'live', redis: 'helios-default-read-level' },
  ),
  readMaxStaleness: setting(
    'atlas.read_max_staleness',
    duration('1ms', '24h', 'no limit'),
    '0s',
    'local reads are refused while the data of this node may be older than this',
    { set: 'live', redis: 'helios-read-max-staleness-ms' },
  ),
  writeTimeout: setting(
    'atlas.write_timeout',
    duration('10ms', '1h'),
    '10s',
    'time after which a pending write gets -UNKNOWN (it may still be applied)',
    { set: 'live', redis: 'helios-write-timeout-ms' },
  ),
  maxclients: setting(
    'atlas.maxclients',
    integer(1, 2 ** 32 - 1),
    '10000',
    'maximum number of client connections',
    { set: 'live' },
  ),
  timeout: setting(
    'atlas.timeout',
    integer(0),
    '0',
    'seconds after which an idle client is disconnected; 0: never',
    { set: 'live' },
  ),
  tcpKeepalive: setting(
    'atlas.tcp_keepalive',
    integer(0),
    '300',
    'idle seconds before TCP keepalive probes are sent; 0: never',
    { set: 'live' },
  ),
  requirepass: setting(
    'atlas.requirepass',
    password(),
    '',
    'password of the default user; empty: none',
    { set: 'live', secret: true, scope: 'cluster' },
  ),
  protectedMode: setting(
    'atlas.protected_mode',
    boolean(),
    'true',
    'without a password, accept connections only from this machine',
    { set: 'live' },
  ),
  migrateTo: setting(
    'atlas.migrate_to',
    list(reachableAddress()),
    '',
    'servers to which MIGRATE may send keys; empty: none',
  ),
  tlsPort: setting(
    'atlas.tls_port',
    integer(0, 65_535),
    '0',
    'TLS port for clients; 0: none. If set, port 0 in listen disables plaintext',
    { set: 'start' },
  ),
  tlsCertFile: setting('atlas.tls_cert_file', file, '', 'certificate for tls_port, PEM', {
    set: 'live',
  }),
  tlsKeyFile: setting('atlas.tls_key_file', file, '', 'private key for tls_cert_file, PEM', {
    set: 'live',
  }),
  tlsCaCertFile: setting(
    'atlas.tls_ca_cert_file',
    file,
    '',
    'CA that signs client certificates, PEM',
    { set: 'live' },
  ),
  tlsAuthClients: setting(
    'atlas.tls_auth_clients',
    choice(['yes', 'no', 'optional']),
    'yes',
    'whether clients on tls_port need a certificate',
    { set: 'live' },
  ),
  clusterEnabled: setting(
    'atlas.cluster_enabled',
    boolean(),
    'false',
    'answer clients in Cluster mode; the leader owns all slots, and every node takes all commands',
    { set: 'start' },
  ),
  sentinelPort: setting(
    'atlas.sentinel_port',
    integer(0, 65_535),
    '0',
    'additional port for Sentinel clients; must be the same on all members; 0: none',
    { set: 'start' },
  ),
  sentinelMaster: setting(
    'atlas.sentinel_master',
    text('name', 'a name without spaces', /^[!-~]+$/),
    'mymaster',
    'master name listed by SENTINEL MASTERS; lookups accept any name',
    { set: 'live' },
  ),
  ...clientSettings,
  clusterSecret: setting(
    'atlas.cluster_secret',
    list(password()),
    '',
    'secret that lets new or wiped members join; list several during rotation',
    { secret: true, hasAnyBytes: true },
  ),
  maxmemory: setting(
    'atlas.maxmemory',
    size(),
    '0',
    'memory for keys and values; 0: as much as fits',
    {
      set: 'live',
      scope: 'cluster',
    },
  ),
  memoryLimit: setting(
    'atlas.memory_limit',
    size(),
    '0',
    'memory that this process may use; 0: the cgroup limit or the physical memory',
  ),
  memoryCapacity: setting(
    'atlas.memory_capacity',
    size(),
    '0',
    'size of the keys and values that fit on this node; 0: estimated from memory_limit',
  ),
  maxmemoryPolicy: setting(
    'atlas.maxmemory_policy',
    evictionPolicy,
    'noeviction',
    'which keys are evicted above maxmemory; noeviction: none, writes are refused',
    { set: 'live', scope: 'cluster' },
  ),
  maxmemorySamples: setting(
    'atlas.maxmemory_samples',
    integer(1),
    '5',
    'keys sampled for each eviction',
    { set: 'live', scope: 'cluster' },
  ),
  lfuLogFactor: setting(
    'atlas.lfu_log_factor',
    integer(0),
    '10',
    'how slowly the access counter of the lfu policies grows',
    { set: 'live', scope: 'cluster' },
  ),
  lfuDecayTime: setting(
    'atlas.lfu_decay_time',
    integer(0),
    '1',
    'minutes after which the lfu counter decreases by one; 0: never',
    { set: 'live', scope: 'cluster' },
  ),
  luaTimeLimit: setting(
    'atlas.lua_time_limit',
    integer(1, 25_000),
    '5000',
    'work limit for a script that does not write, in ms of CPU time; values below 1000 count as 1000',
    {
      set: 'live',
      scope: 'cluster',
      redis: 'busy-reply-threshold',
      alias: 'lua-time-limit',
      // In Redis, 0 means unlimited.
      cap: { accepted: integer(0, UNBOUNDED), max: '25000' },
    },
  ),
  ...packingSettings,
  notifyKeyspaceEvents: setting(
    'atlas.notify_keyspace_events',
    eventClasses(),
    '',
    'keyspace notification classes, plus K, E or both, as in KEA',
    { set: 'live', scope: 'cluster' },
  ),
  protoMaxBulkLen: setting(
    'atlas.proto_max_bulk_len',
    size('1mb', '512mb'),
    '32mb',
    'maximum size of a command argument; writing a large one delays all clients',
    { set: 'live', cap: { accepted: size('1mb'), max: '512mb' } },
  ),
  clientQueryBufferLimit: setting(
    'atlas.client_query_buffer_limit',
    size('1mb'),
    '40mb',
    'maximum size of a command or transaction',
    { set: 'live' },
  ),
  clientOutputBufferLimit: setting(
    'atlas.client_output_buffer_limit',
    outputLimits(OUTPUT_LIMITS),
    OUTPUT_LIMITS,
    'unread replies at which a client is disconnected: class, hard, soft, seconds over soft',
    { set: 'live' },
  ),
  maxmemoryClients: setting(
    'atlas.maxmemory_clients',
    sizeOrPercent(),
    '512mb',
    'limit for all client buffers, as a size or a share of maxmemory (5%); above it the largest client is ' +
      'disconnected. The default fits one maximum-size argument; 0: no limit',
    { set: 'live' },
  ),
  trackingTableMaxKeys: setting(
    'atlas.tracking_table_max_keys',
    integer(0, UNBOUNDED),
    '1000000',
    'maximum number of keys that a node tracks for CLIENT TRACKING; 0: no limit',
    { set: 'live' },
  ),
  slowlogLogSlowerThan: setting(
    'atlas.slowlog_log_slower_than',
    integer(-1, UNBOUNDED),
    '10000',
    'microseconds above which SLOWLOG keeps a command; -1: none, 0: all',
    { set: 'live' },
  ),
  slowlogMaxLen: setting(
    'atlas.slowlog_max_len',
    integer(0, 1_000_000),
    '128',
    'commands kept by SLOWLOG',
    { set: 'live', cap: { accepted: integer(0, UNBOUNDED), max: '1000000' } },
  ),
  acllogMaxLen: setting(
    'atlas.acllog_max_len',
    integer(0, 100_000),
    '128',
    'refusals kept by ACL LOG',
    { set: 'live', cap: { accepted: integer(0, UNBOUNDED), max: '100000' } },
  ),
  latencyMonitorThreshold: setting(
    'atlas.latency_monitor_threshold',
    integer(0, UNBOUNDED),
    '0',
    'ms above which LATENCY keeps an event; 0: none',
    { set: 'live' },
  ),
  latencyTracking: setting(
    'atlas.latency_tracking',
    boolean(),
    'true',
    'keep the distribution of latencies for each command',
    { set: 'live' },
  ),
  latencyPercentiles: setting(
    'atlas.latency_tracking_info_percentiles',
    percentiles(),
    '50 99 99.9',
    'latency percentiles shown in INFO latencystats',
    { set: 'live' },
  ),
  raftEnabled: setting(
    'atlas.raft.enabled',
    boolean(),
    'false',
    'run as a cluster member; false: single node without a peer listener',
    { flag: 'raft', rivetq: 'cluster.enabled' },
  ),
  raftNodeId: setting(
    'atlas.raft.node_id',
    nodeId(),
    'node-1',
    "this member's name, which never changes; required when raft is on",
    { rivetq: 'cluster.node_id' },
  ),
  raftAddr: setting(
    'atlas.raft.bind_addr',
    listenAddress(),
    '127.0.0.1:7000',
    'where the other members connect',
    { flag: 'raft-addr', rivetq: 'cluster.raft_addr' },
  ),
  raftAdvertiseAddr: setting(
    'atlas.raft.advertise_addr',
    reachableAddress(),
    '<own address in peers, else bind_addr>',
    'address advertised to the other members',
  ),
  raftDataDir: setting(
    'atlas.raft.data_dir',
    path,
    '<data_dir/raft>',
    'directory for the term, vote and identity of this member',
  ),
  raftHeartbeatTimeout: setting(
    'atlas.raft.heartbeat_timeout',
    duration('1ms', '1m'),
    '100ms',
    'interval between heartbeats from the leader',
  ),
  raftElectionTimeout: setting(
    'atlas.raft.election_timeout',
    duration('10ms', '10m'),
    '500ms',
    'a member starts an election after 1 to 2 times this long without a leader',
    { set: 'live' },
  ),
  raftCompression: setting(
    'atlas.raft.compression',
    boolean(),
    'true',
    'compress the log and snapshots on links to members in other zones',
  ),
  raftLeaseReads: setting(
    'atlas.raft.lease_reads',
    boolean(),
    'false',
    'the leader reads without a quorum check while its lease holds; see Lease reads',
  ),
  raftSnapshotThreshold: setting(
    'atlas.raft.snapshot_threshold',
    integer(0),
    '10000',
    'log entries retained after a snapshot, for lagging members',
  ),
  raftPeers: setting(
    'atlas.raft.peers',
    list(peer()),
    '',
    'initial members of the cluster; listing this node is optional',
  ),
  raftFormWithout: setting(
    'atlas.raft.form_without',
    list(nodeId()),
    '',
    'ids of peers that a new cluster does not wait for; see docs/deploy/cluster.md first',
  ),
  raftTlsKeyFile: setting(
    'atlas.raft.tls_key_file',
    file,
    '',
    "private key of this member, PEM; empty: the node's own, in raft.data_dir",
  ),
  raftTlsCertFile: setting(
    'atlas.raft.tls_cert_file',
    file,
    '',
    'certificate for raft.tls_key_file, PEM',
  ),
  raftTlsCaFile: setting(
    'atlas.raft.tls_ca_file',
    file,
    '',
    'CA whose certificates authenticate members, like the cluster secret, PEM',
  ),
  raftBootstrap: setting(
    'atlas.raft.bootstrap',
    boolean(),
    'false',
    'start a new cluster if this node has no data and no peers; others use it as a seed node',
    { rivetq: 'cluster.bootstrap' },
  ),
  raftSeedNodes: setting(
    'atlas.raft.seed_nodes',
    list(reachableAddress()),
    '',
    'HTTP API addresses of the members that a new node contacts to join',
    { rivetq: 'cluster.seed_nodes' },
  ),
  raftBootstrapGrace: setting(
    'atlas.raft.bootstrap_grace',
    duration('1ms', '1h', 'at once'),
    '3s',
    'without peers: how long to wait for an existing cluster before starting a single-node cluster',
  ),
  ...placementSettings,
  ...discoverySettings,
  gatewayListen: setting(
    'gateway.listen',
    optional(listenAddress(), 'off'),
    'off',
    'address of the HTTP API; uses HTTPS if `tls_cert_file` is set',
    { rivetq: 'server.http_addr', alias: 'http-addr' },
  ),
  // Any text is accepted; grpc-address.ts says why.
  grpcAddr: setting(
    'gateway.grpc_addr',
    text('text', 'a line of text', /^/),
    '',
    'address of the gRPC API for job queues, such as `:50051`; requires `gateway.listen`',
    { rivetq: 'server.grpc_addr', flag: 'grpc-addr' },
  ),
  gatewayWorkersMax: setting(
    'gateway.workers_max',
    integer(0),
    '10000',
    'HTTP connections that may long-poll for jobs; counted separately from other connections',
    { set: 'live' },
  ),
  logLevel: setting(
    'observability.log_level',
    choice(['debug', 'info', 'warn', 'error', 'silent'], {
      debug: 'debug',
      verbose: 'debug',
      notice: 'info',
      warning: 'warn',
      nothing: 'silent',
    }),
    'info',
    'minimum log level',
    { set: 'live', redis: 'loglevel' },
  ),
  logFormat: setting('observability.log_format', choice(['text', 'json']), 'text', 'log format'),
  logFile: setting(
    'observability.log_file',
    file,
    '',
    'log file, reopened on SIGHUP; empty: standard output',
    { set: 'start', redis: 'logfile' },
  ),
  metricsEnabled: setting(
    'observability.metrics_enabled',
    boolean(),
    '<true when metrics_port is set>',
    'serve Prometheus metrics',
  ),
  metricsPort: setting(
    'observability.metrics_port',
    listenAddress(),
    ':9090',
    'address of the metrics endpoint: 9090, :9090 or host:port',
  ),
};

export type AtlasSettings = typeof atlasSettings;
export type AtlasValues = Values<AtlasSettings>;

/** Accepted for compatibility only: the data format fixes the number of databases at 16. */
const databases = setting('atlas.databases', integer(1, 16_384), '16', '', {
  isLegacy: true,
  noEffect: 'there are always 16 databases',
});

export const ATLASD = defineProgram({
  name: 'helios-atlasd',
  summary: 'Redis-protocol server whose every write goes through a Raft log.',
  rows: atlasSettings,
  redisRows: redisSettings,
  legacy: [databases],
  prefix: 'HELIOS_',
  fileVariable: 'HELIOS_CONFIG',
});
