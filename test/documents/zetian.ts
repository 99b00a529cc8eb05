// Clustering of Zetian, a library for .NET. Its calls have counterparts in libraries, in options of
// helios-proxy, and in the HTTP API.

import type { Change, Line } from './line.js';

const LIBRARY: Change = ['docs/jobs/coordination.md', 'The library `helios-atlas/cluster`'];
const CLUSTER = 'unit/client/coordination/cluster.test.ts';
const PROXY: Change = ['docs/mail/proxy.md', '`-nodes-balance`'];
const REGION: Change = ['docs/mail/proxy.md', '`-nodes-region`'];
const MAINTENANCE: Change = ['docs/mail/mail-nodes.md', 'maintenance/enter'];
const ZONES = 'integration/zones.test.ts';
const BACKGROUND = 'unit/client/coordination/background-writes.test.ts';
const AUDIT = 'integration/audit.test.ts';
const SHARED = 'e2e/zetian.test.ts';

export const ZETIAN: readonly Line[] = [
  { fact: 'dotnet add package, SmtpServerBuilder', leftOut: '.NET' },
  {
    fact: 'DiscoveryMethod.Multicast',
    tests: [
      ['e2e/multicast.test.ts', 'forms one system'],
      ['e2e/multicast.test.ts', 'ignores a node with another secret'],
    ],
    change: ['docs/migrate/other-systems.md', '| `Multicast` |'],
  },
  {
    fact: 'DiscoveryMethod Kubernetes and Consul',
    notChecked: 'Helios uses their DNS records, but no test runs either system',
  },
  {
    fact: 'DiscoveryMethod.DNS',
    tests: [['e2e/smtp/store-discovery.test.ts', 'finds the store by its SRV records']],
    change: ['docs/mail/mail-nodes.md', 'headless service in Kubernetes'],
  },
  {
    fact: 'EnableClusteringAsync with NodeId, IsLeader, LeaderChanged, MinNodes, Nodes, NodeCount',
    tests: [
      [CLUSTER, 'tells its members who joins, leads, fails and leaves'],
      [CLUSTER, 'has no leader before enough nodes are active'],
    ],
    change: LIBRARY,
  },
  {
    fact: 'DistributeConfigurationAsync',
    tests: [[CLUSTER, 'distributes a configuration']],
    change: ['docs/jobs/coordination.md', 'cluster.configure('],
  },
  {
    fact: 'RoundRobin, LeastConnections, WeightedRoundRobin',
    tests: [
      ['unit/mail/proxy/balance.test.ts', 'weights of 3, 1 and 2'],
      ['unit/mail/proxy/balance.test.ts', 'prefers the node with the fewest sessions'],
    ],
    change: PROXY,
  },
  {
    fact: 'IpHash, ConfigureAffinity with SourceIp and SessionTimeout',
    tests: [
      ['e2e/smtp/proxy.test.ts', 'a client that comes back'],
      ['unit/mail/proxy/balance.test.ts', 'a client keeps its node'],
    ],
    change: ['docs/mail/proxy.md', '`-nodes-affinity=30m`'],
  },
  {
    fact: 'SetAffinityResolver',
    tests: [['unit/mail/proxy/node-pool.test.ts', "lets the operator's function choose"]],
    change: ['docs/mail/proxy.md', '`-nodes-chooser`'],
  },
  {
    fact: 'ReplicateStateAsync with Ttl, ConsistencyLevel One, Quorum and All',
    tests: [
      [SHARED, 'with one of three members away quorum succeeds'],
      [CLUSTER, 'of two nodes'],
    ],
    change: ['docs/migrate/other-systems.md', "consistency: 'quorum'"],
  },
  {
    fact: 'ReplicationFactor',
    tests: [[ZONES, 'promotes spares when the factor rises']],
    change: ['docs/migrate/other-systems.md', '-raft-replication=3'],
  },
  {
    fact: 'SyncMode.Asynchronous',
    tests: [
      [BACKGROUND, 'returns before the store has acknowledged'],
      [BACKGROUND, 'reports a failure as an event'],
    ],
    change: ['docs/jobs/coordination.md', "{ mode: 'async' }"],
  },
  { fact: 'ReplicationPriority', declined: 'all writes replicate in the order of one log' },
  {
    fact: 'batch sizes',
    declined: 'a batch holds the writes that arrive together, so it grows with the load',
  },
  { fact: 'thread pool sizes', declined: 'one thread applies the log; shards use more cores' },
  { fact: 'SyncInterval', declined: 'rate limits count each event in the store immediately' },
  { fact: 'memory caching for hot data', declined: 'all data is in memory' },
  {
    fact: 'compression for large state objects',
    declined: 'commands work on values in place; a client can compress its own values',
  },
  {
    fact: 'compression for cross-region deployments',
    tests: [
      ['integration/compression.test.ts', 'compress writes and the log between zones'],
      ['integration/compression.test.ts', 'compress a snapshot'],
    ],
  },
  {
    fact: 'EnableDistributedRateLimiting with TokenBucket and GlobalLimit, CheckRateLimitAsync',
    tests: [['e2e/smtp/limit-steps.test.ts', 'a token-bucket lets exactly 100']],
    change: [
      'docs/mail/rate-limits.md',
      'by: cluster, max: 10000, per: 1m, algorithm: token-bucket',
    ],
  },
  {
    fact: 'ConfigureHealthChecks with FailureThreshold 3 and SuccessThreshold 2',
    tests: [['unit/mail/proxy/node-pool.test.ts', 'a node is down after 3 failures']],
    change: ['docs/reference/mail-configuration.md', '`nodes.check.fall`'],
  },
  {
    fact: 'GetHealthAsync, node.State, node.CurrentLoad',
    command: 'curl -s http://localhost:8080/nodes',
    prints: /"state":"active"/,
    change: ['docs/reference/mail-configuration.md', '/nodes'],
  },
  {
    fact: 'EnterMaintenanceModeAsync',
    command: 'curl -s -X POST http://127.0.0.1:8080/maintenance/enter',
    prints: /:"maintenance"/,
    change: MAINTENANCE,
  },
  {
    fact: 'ExitMaintenanceModeAsync',
    command: 'curl -s -X POST http://127.0.0.1:8080/maintenance/exit',
    prints: /:"active"/,
    change: MAINTENANCE,
  },
  {
    fact: 'ConfigureRegions with PreferLocalRegion and CrossRegionTimeout',
    tests: [
      ['unit/mail/proxy/node-pool.test.ts', 'prefers nodes of its region'],
      ['unit/mail/proxy/connector.test.ts', 'gives a node of another region'],
      ['integration/zone-preference.test.ts', 'moves an SMTP node to its own zone'],
    ],
    change: REGION,
  },
  {
    fact: 'multi-region deployment with region-aware failover',
    tests: [
      ['manual/regions.test.ts', 'both layouts fail over'],
      [ZONES, 'the highest priority leads'],
    ],
  },
  {
    fact: 'sessions move to another node when theirs fails',
    tests: [['e2e/smtp/proxy.test.ts', 'repeats a session at another node']],
    change: PROXY,
  },
  {
    fact: 'EnableEncryption, a shared secret or certificates between nodes',
    tests: [
      [SHARED, 'a node with another secret does not join'],
      ['integration/member-trust.test.ts', 'make members known to each other'],
    ],
    change: ['docs/deploy/security.md', 'Connections between members are encrypted'],
  },
  {
    fact: 'HeartbeatInterval, ElectionTimeout',
    command: `bin/helios-atlasd -raft -raft-node-id=node-1 -raft-addr=:7946 \\
  -raft-heartbeat-timeout=1s -raft-election-timeout=5s -check-config`,
    prints: /heartbeat_timeout: "1s".*election_timeout: "5s"/s,
    change: ['docs/reference/configuration.md', '`atlas.raft.heartbeat_timeout`'],
  },
  {
    fact: 'cluster secrets are rotated',
    tests: [['integration/member-trust.test.ts', 'a secret is changed under load']],
    change: ['docs/deploy/security.md', 'To change the secret'],
  },
  {
    fact: 'an audit of all cluster operations',
    tests: [
      [AUDIT, 'records FLUSHALL'],
      [AUDIT, 'pauses, resumes or deletes a queue'],
      [AUDIT, 'a secret rotation by SIGHUP'],
    ],
    change: ['docs/use/http-api.md', '## Audit log'],
  },
  {
    fact: 'unauthorized access attempts can be monitored',
    tests: [['unit/store/server/connection/users.test.ts', 'has what this node refused']],
    change: ['docs/use/http-api.md', '`ACL LOG`'],
  },
  {
    fact: 'separate credentials, access rules, an audit of administration',
    tests: [
      ['integration/gateway.test.ts', 'in the events and the audit log of all'],
      ['unit/gateway/access.test.ts', 'a user is refused what the rules'],
    ],
    change: ['docs/use/http-api.md', '/admin/audit'],
  },
];
