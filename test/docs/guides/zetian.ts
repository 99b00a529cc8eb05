// The clustering guide of Zetian, a .NET library. Maps each of its features to a Helios library,
// helios-proxy option or HTTP route.

import type { GuideCheck } from './line.js';

const COORDINATION_PAGE = 'docs/jobs/coordination.md';
const CLUSTER_TEST = 'integration/client/coordination/cluster.test.ts';
const PROXY_PAGE = 'docs/mail/proxy.md';
const MAIL_NODES_PAGE = 'docs/mail/mail-nodes.md';
const ZONES_TEST = 'integration/cluster/zones.test.ts';
const BACKGROUND_WRITES_TEST = 'integration/client/coordination/background-writes.test.ts';
const AUDIT_TEST = 'integration/cluster/audit.test.ts';
const ZETIAN_TEST = 'e2e/zetian.test.ts';

export const ZETIAN_CHECKS: readonly GuideCheck[] = [
  { fact: 'dotnet add package, SmtpServerBuilder', leftOut: '.NET' },
  {
    fact: 'DiscoveryMethod.Multicast',
    tests: ['e2e/multicast.test.ts'],
    change: 'docs/migrate/other-systems.md',
  },
  {
    fact: 'DiscoveryMethod Kubernetes and Consul',
    notChecked: 'Helios uses their DNS records, but no test runs either system',
  },
  {
    fact: 'DiscoveryMethod.DNS',
    tests: ['e2e/smtp/store-discovery.test.ts'],
    change: 'docs/mail/mail-nodes.md',
  },
  {
    fact: 'EnableClusteringAsync with NodeId, IsLeader, LeaderChanged, MinNodes, Nodes, NodeCount',
    tests: [CLUSTER_TEST],
    change: COORDINATION_PAGE,
  },
  {
    fact: 'DistributeConfigurationAsync',
    tests: [CLUSTER_TEST],
    change: 'docs/jobs/coordination.md',
  },
  {
    fact: 'RoundRobin, LeastConnections, WeightedRoundRobin',
    tests: ['unit/mail/proxy/balance.test.ts'],
    change: PROXY_PAGE,
  },
  {
    fact: 'IpHash, ConfigureAffinity with SourceIp and SessionTimeout',
    tests: ['e2e/smtp/proxy.test.ts', 'unit/mail/proxy/balance.test.ts'],
    change: 'docs/mail/proxy.md',
  },
  {
    fact: 'SetAffinityResolver',
    tests: ['unit/mail/proxy/node-pool.test.ts'],
    change: 'docs/mail/proxy.md',
  },
  {
    fact: 'ReplicateStateAsync with Ttl, ConsistencyLevel One, Quorum and All',
    tests: [ZETIAN_TEST, CLUSTER_TEST],
    change: 'docs/migrate/other-systems.md',
  },
  {
    fact: 'ReplicationFactor',
    tests: [ZONES_TEST],
    change: 'docs/migrate/other-systems.md',
  },
  {
    fact: 'SyncMode.Asynchronous',
    tests: [BACKGROUND_WRITES_TEST],
    change: 'docs/jobs/coordination.md',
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
    tests: ['integration/cluster/compression.test.ts'],
  },
  {
    fact: 'EnableDistributedRateLimiting with TokenBucket and GlobalLimit, CheckRateLimitAsync',
    tests: ['e2e/smtp/limit-steps.test.ts'],
    change: 'docs/mail/rate-limits.md',
  },
  {
    fact: 'ConfigureHealthChecks with FailureThreshold 3 and SuccessThreshold 2',
    tests: ['unit/mail/proxy/node-pool.test.ts'],
    change: 'docs/reference/mail-configuration.md',
  },
  {
    fact: 'GetHealthAsync, node.State, node.CurrentLoad',
    command: 'curl -s http://localhost:8080/nodes',
    prints: /"state":"active"/,
    change: 'docs/reference/mail-configuration.md',
  },
  {
    fact: 'EnterMaintenanceModeAsync',
    command: 'curl -s -X POST http://127.0.0.1:8080/maintenance/enter',
    prints: /:"maintenance"/,
    change: MAIL_NODES_PAGE,
  },
  {
    fact: 'ExitMaintenanceModeAsync',
    command: 'curl -s -X POST http://127.0.0.1:8080/maintenance/exit',
    prints: /:"active"/,
    change: MAIL_NODES_PAGE,
  },
  {
    fact: 'ConfigureRegions with PreferLocalRegion and CrossRegionTimeout',
    tests: [
      'unit/mail/proxy/node-pool.test.ts',
      'integration/mail/proxy/connector.test.ts',
      'integration/cluster/zone-preference.test.ts',
    ],
    change: PROXY_PAGE,
  },
  {
    fact: 'multi-region deployment with region-aware failover',
    tests: ['docs/manual/regions.test.ts', ZONES_TEST],
  },
  {
    fact: 'sessions move to another node when theirs fails',
    tests: ['e2e/smtp/proxy.test.ts'],
    change: PROXY_PAGE,
  },
  {
    fact: 'EnableEncryption, a shared secret or certificates between nodes',
    tests: [ZETIAN_TEST, 'integration/cluster/member-trust.test.ts'],
    change: 'docs/deploy/security.md',
  },
  {
    fact: 'HeartbeatInterval, ElectionTimeout',
    command: `bin/helios-atlasd -raft -raft-node-id=node-1 -raft-addr=:7946 \\
  -raft-heartbeat-timeout=1s -raft-election-timeout=5s -check-config`,
    prints: /heartbeat_timeout: "1s".*election_timeout: "5s"/s,
    change: 'docs/reference/configuration.md',
  },
  {
    fact: 'cluster secrets are rotated',
    tests: ['integration/cluster/member-trust.test.ts'],
    change: 'docs/deploy/security.md',
  },
  {
    fact: 'an audit of all cluster operations',
    tests: [AUDIT_TEST],
    change: 'docs/use/http-api.md',
  },
  {
    fact: 'unauthorized access attempts can be monitored',
    tests: ['integration/store/server/connection/dispatch/users.test.ts'],
    change: 'docs/use/http-api.md',
  },
  {
    fact: 'separate credentials, access rules, an audit of administration',
    tests: ['integration/cluster/gateway.test.ts', 'integration/gateway/access.test.ts'],
    change: 'docs/use/http-api.md',
  },
];
