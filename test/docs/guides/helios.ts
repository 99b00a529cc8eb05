// Helios Multi-Node Cluster Configuration: three nodes, each with its own configuration file.

import type { GuideCheck } from './line.js';

const startNode = (number: number, prints: RegExp): GuideCheck => ({
  command: `./bin/helios-atlasd -config=cluster-node${number}.yaml`,
  log: `node${number}.log`,
  prints,
});

export const CLUSTER_CHECKS: readonly GuideCheck[] = [
  startNode(1, /Starting/),
  startNode(2, /Starting/),
  startNode(3, /Ready to accept connections/),
  { command: 'redis-cli -p 6379 INFO', prints: /^raft_enabled:true\r$/m },
  { command: 'redis-cli -p 6379 INFO', prints: /^raft_state:(?:Leader|Follower)\r$/m },
  { command: 'redis-cli -p 6379 INFO', prints: /^raft_leader:node-[123]\r$/m },
  { command: 'redis-cli -p 6379 SET mykey "hello cluster"', prints: /^OK$/m },
  { command: 'redis-cli -p 6380 GET mykey', prints: /^hello cluster$/m },
  ...['Starting election [term 1]', 'Won election [votes 2 term 1]'].map((message) => ({
    command: `grep -hF '[INFO] raft: ${message}' node*.log`,
  })),
  { command: "grep -hF '[INFO] raft: Entering leader state [term 1]' node*.log" },
  {
    command: "grep -hF '[INFO] raft: Log replication successful [peer node-' node*.log",
    prints: /matchIndex \d/,
  },
  ...[6379, 6380, 6381].map((port) => ({
    command: `redis-cli -p ${port} INFO | grep raft_state`,
    prints: /^raft_state:(?:Leader|Follower)\r$/m,
  })),
  {
    fact: 'gateway.listen answers HTTP',
    command: 'curl -s http://localhost:8443/healthz http://localhost:8444/healthz',
    prints: /healthy.*healthy/s,
  },
  {
    fact: 'a cluster status API',
    command: 'curl -s http://localhost:8443/v1/cluster/info',
    prints: /"member_count":3/,
  },
  {
    fact: 'metrics_port on every node exports Valkey metrics and the Raft term',
    command:
      'curl -s http://localhost:909[0-2]/metrics | grep -cE "^(valkey_up 1|valkey_db0_keys|valkey_used_memory_bytes|helios_raft_term) ?"',
    prints: /^12$/m,
  },
  {
    fact: 'the commit index of each member shows how far it is behind',
    command: 'redis-cli -p 6381 INFO | grep raft_commit_index',
    prints: /^raft_commit_index:\d+/m,
  },
  {
    fact: 'election_timeout can be increased to 1s',
    command:
      'sed -i s/500ms/1s/ cluster-node1.yaml; ./bin/helios-atlasd -config=cluster-node1.yaml -check-config',
    prints: /election_timeout: "1s"/,
  },
  {
    fact: 'separate addresses for clients and members are accepted',
    command:
      './bin/helios-atlasd -listen=10.1.0.1:6379 -raft -raft-node-id=a -raft-addr=10.2.0.1:7000 -check-config',
    prints: /10\.1\.0\.1:6379.*10\.2\.0\.1:7000/s,
  },
  {
    fact: 'the leader is stopped: another node leads and accepts writes',
    tests: ['e2e/quick-start.test.ts'],
  },
  {
    fact: 'failover takes at most two seconds',
    measured: 'at most 150 ms after a crash, and up to about 2 s after the loss of a machine',
  },
  {
    fact: 'snapshots are taken from followers',
    tests: ['e2e/backup.test.ts'],
  },
  {
    fact: 'snapshots are stored in object storage',
    tests: ['integration/store/backup/backups.test.ts'],
  },
  {
    fact: 'the command line of the container, /app/helios-atlasd with its flags, is accepted',
    command: `bin/helios-atlasd /app/helios-atlasd -data-dir=/data -listen=:6379 -raft=true \
-raft-node-id=node-1 -raft-addr=helios-node1:7000 -raft-data-dir=/data/raft -check-config`,
    prints: /bind_addr: "helios-node1:7000"/,
  },
  {
    fact: 'the compose file, in which the first node has no peers',
    tests: ['e2e/topologies.test.ts'],
  },
  {
    fact: 'no split brain: no write is lost and no read is stale while nodes and links fail',
    tests: ['tools/chaos/chaos.test.ts'],
  },
  {
    fact: 'members are added and removed while the cluster runs',
    tests: ['integration/cluster/cli.test.ts'],
  },
  {
    fact: 'TLS between members',
    tests: ['integration/cluster/member-trust.test.ts'],
  },
  {
    fact: 'the configuration is reloaded',
    tests: ['integration/cluster/reload.test.ts'],
  },
  { fact: 'Redis AUTH', tests: ['integration/cluster/passwords.test.ts'] },
];

/** Starts the same cluster with flags and HELIOS_RAFT_PEERS instead of configuration files. */
export const FLAG_CHECKS: readonly GuideCheck[] = [
  {
    fact: 'peers can be added to nodes that started without any',
    tests: ['integration/cluster/formation.test.ts'],
  },
  { fact: 'the nodes are stopped', command: 'kill $(jobs -p); wait; rm -r data' },
  {
    command: 'export HELIOS_RAFT_PEERS="node-2:127.0.0.1:7001,node-3:127.0.0.1:7002"',
  },
  ...[1, 2, 3].map(
    (number): GuideCheck => ({
      command: `./bin/helios-atlasd \\
  -data-dir=./data/node${number} \\
  -listen=:${6378 + number} \\
  -raft=true \\
  -raft-node-id=node-${number} \\
  -raft-addr=127.0.0.1:${6999 + number} \\
  -raft-data-dir=./data/node${number}/raft`,
      log: `flags${number}.log`,
      prints: number === 3 ? /Ready to accept connections/ : /Starting/,
    }),
  ),
  { command: 'redis-cli -p 6379 SET mykey "hello cluster"', prints: /^OK$/m },
  { command: 'redis-cli -p 6381 GET mykey', prints: /^hello cluster$/m },
];
