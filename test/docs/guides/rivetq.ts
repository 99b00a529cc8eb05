// RivetQ Clustering Guide: bootstrapping a cluster, joining it over HTTP, and using queues.

import type { GuideCheck } from './line.js';

const MIGRATION_PAGE = 'docs/migrate/other-systems.md';
const ZONES_TEST = 'integration/cluster/zones.test.ts';

/** The configuration files shown in the guide. */
export const RIVETQ_FILES = {
  'config.yaml': `cluster:
  enabled: true
  node_id: "node1"
  raft_addr: ":7000"
  bootstrap: true
  seed_nodes: []
  replication: 3
`,
  ...Object.fromEntries(
    [2, 3].map((number) => [`config.node${number}.yaml`, joiningNodeConfig(number)]),
  ),
};

function joiningNodeConfig(number: number): string {
  return `server:
  http_addr: ":808${number - 1}"
  grpc_addr: ":909${number - 1}"
storage:
  data_dir: "./data-node${number}"
cluster:
  enabled: true
  node_id: "node${number}"
  raft_addr: ":700${number - 1}"
  bootstrap: false
  seed_nodes:
    - "localhost:8080"  # Point to node1
  replication: 3
`;
}

const get = (path: string, prints: RegExp): GuideCheck => ({
  command: `curl http://localhost:8080${path}`,
  prints,
});

export const RIVETQ_CHECKS: readonly GuideCheck[] = [
  {
    command: './rivetqd --config=config.yaml',
    log: 'node1.log',
    prints: /Ready to accept connections/,
    change: MIGRATION_PAGE,
  },
  {
    command: './rivetqd --config=config.node2.yaml',
    log: 'node2.log',
    prints: /Ready to accept connections/,
    change: MIGRATION_PAGE,
  },
  {
    command: `./rivetqd --data-dir=./data3 --http-addr=:8082 --grpc-addr=:9092 \\
  --config=config.node3.yaml`,
    log: 'node3.log',
    prints: /Ready to accept connections/,
    change: MIGRATION_PAGE,
  },
  {
    fact: 'grpc_addr and --grpc-addr open their ports',
    command: 'nc -z localhost 9091 && nc -z localhost 9092',
  },
  {
    fact: 'the queue API over gRPC',
    tests: ['integration/gateway/grpc.test.ts', 'integration/cluster/grpc.test.ts'],
  },
  get('/v1/cluster/info', /"local_id":"node1","leader":"127.0.0.1:7000","member_count":3/),
  get('/v1/cluster/members', /^\[(?:.*"status":"alive".*){3}\]/m),
  {
    command: `./rivetqd --raft --raft-node-id=node4 --raft-addr=:7003 \\
  --data-dir=./data4 --http-addr=:8083`,
    log: 'node4.log',
    prints: /Generated a new member key/,
    change: MIGRATION_PAGE,
  },
  {
    command: `curl -X POST http://localhost:8080/v1/cluster/join \\
  -H 'Content-Type: application/json' \\
  -d '{
    "node_id": "node4",
    "addr": "localhost:8083",
    "raft_addr": ":7003"
  }'`,
    prints: /"joined"/,
  },
  {
    command: `curl -X POST http://localhost:8080/v1/cluster/leave \\
  -H 'Content-Type: application/json' \\
  -d '{"node_id": "node4"}'`,
    prints: /"left"/,
  },
  get('/v1/cluster/sharding', /"node_count":3/),
  ...['rivetq_cluster_nodes 3', 'rivetq_cluster_is_leader 1'].map((line) => ({
    command: 'curl -s http://localhost:8080/metrics',
    fact: `the metric ${line}`,
    prints: new RegExp(`^${line}$`, 'm'),
  })),
  ...['raft_committed_index', 'raft_applied_index', 'proxy_forward_errors_total'].map((name) => ({
    command: 'curl -s http://localhost:8080/metrics',
    fact: `the metric rivetq_${name}`,
    prints: new RegExp(`^rivetq_${name} \\d`, 'm'),
  })),
  ...[8081, 8082].map((port) => ({
    fact: `a client sends to any node, such as that at ${port}`,
    command: `curl -s -d '{"payload": 1}' http://localhost:${port}/v1/queues/emails/enqueue`,
    prints: /"job_id"/,
  })),
  {
    fact: 'the metric rivetq_proxy_forwarded_total',
    command: 'curl -s http://localhost:8081/metrics',
    prints: /^rivetq_proxy_forwarded_total\{target_node="node1"\} \d/m,
  },
  {
    fact: 'queues are distributed over the nodes',
    change: MIGRATION_PAGE,
    tests: ['integration/shards/shards-cli.test.ts'],
  },
  {
    fact: 'queues rebalance automatically when nodes are added or removed',
    tests: ['integration/shards/rebalance.test.ts'],
    change: MIGRATION_PAGE,
  },
  {
    fact: 'the rebalance endpoint shows the distribution',
    tests: ['integration/shards/rebalance.test.ts'],
    change: MIGRATION_PAGE,
  },
  {
    fact: 'a queue migration API',
    tests: ['integration/shards/rebalance.test.ts'],
  },
  {
    fact: 'cross-datacenter replication',
    tests: ['docs/manual/regions.test.ts'],
  },
  {
    fact: 'administrative operations reach all nodes',
    tests: ['integration/shards/shards-as-cluster.test.ts'],
  },
  {
    fact: 'replication: 3, 5 or 1',
    tests: [ZONES_TEST],
    change: MIGRATION_PAGE,
  },
  {
    fact: 'a dynamic replication factor',
    tests: [ZONES_TEST],
  },
  {
    fact: 'a follower fails: another node takes its place',
    tests: [ZONES_TEST],
  },
  {
    fact: 'read replicas (non-voting members)',
    tests: [ZONES_TEST],
  },
  {
    fact: 'automatic node discovery (mDNS)',
    tests: ['e2e/multicast.test.ts'],
  },
  {
    command: 'curl -s http://localhost:8080/cluster',
    prints: /<html/,
    change: MIGRATION_PAGE,
  },
  {
    fact: 'alive, suspect and dead nodes',
    tests: ['integration/cluster/gateway.test.ts', 'integration/gateway/events.test.ts'],
  },
  {
    fact: 'the leader fails: another one is elected, and clients continue',
    tests: ['integration/cluster/rivetq.test.ts'],
  },
  {
    fact: 'a minority partition is read-only',
    tests: ['integration/cluster/quorum.test.ts', 'integration/store/replica/staleness.test.ts'],
    change: 'docs/use/consistency.md',
  },
  {
    fact: 'queues are placed by consistent hashing with SHA256 and 150 virtual nodes',
    declined: 'cluster clients require the 16,384 hash slots of Redis, so slots place queues',
  },
  {
    fact: 'rm -rf data/raft, and a new cluster with one node',
    tests: ['integration/cluster/formation.test.ts'],
    change: MIGRATION_PAGE,
  },
  {
    fact: 'the setting that disables fsync is accepted',
    command: './rivetqd --config=config.yaml -aof-fsync=none -check-config',
    prints: /aof_fsync: "none"/,
    change: 'docs/use/consistency.md',
  },
  {
    fact: 'recovery from a leader failure in 1 to 2 s',
    measured: 'at most 150 ms after a crash, and up to about 2 s after the loss of a machine',
  },
  {
    fact: 'linear scaling up to 5 nodes',
    notMet: 'by the CPU time of the busiest node, two shards scale 1.6 times and four 2.6 times',
  },
  {
    fact: '2,000 enqueues, 5,000 leases and 8,000 acknowledgements per second',
    measured: '7,800, 7,200 and 8,700 with one job per request',
  },
  {
    fact: 'a latency of 2 to 10 ms in a local cluster',
    measured: 'a mean under 2 ms on three nodes',
  },
  { fact: 'a latency of 1 to 5 ms on one node', measured: 'a mean under 1 ms' },
  { fact: 'about 20% overhead while rebalancing', measured: '20% fewer jobs per second' },
  { fact: 'clusters of 7 nodes', notChecked: 'only in the drill chaos-7-nodes' },
  { command: './rivetqd --log-level=debug -check-config', prints: /log_level: "debug"/ },
];

const leave = (id: string): GuideCheck => ({
  fact: `${id} leaves`,
  command: `curl -s -X POST http://localhost:8080/v1/cluster/leave -d '{"node_id": "${id}"}'`,
  prints: /"left"/,
  change: MIGRATION_PAGE,
});

/** Shrinks the cluster to a single node, then forms a cluster again. */
export const RIVETQ_MIGRATION_CHECKS: readonly GuideCheck[] = [
  leave('node3'),
  leave('node2'),
  ...[false, true].map(
    (isCluster): GuideCheck => ({
      fact: `cluster.enabled = ${isCluster}, and the jobs are kept`,
      command: `kill $(jobs -p); wait; sed -i 's/enabled: .*/enabled: ${isCluster}/' config.yaml
./rivetqd --config=config.yaml >node1.log 2>&1 &
until grep -E 'Ready|FATAL' node1.log; do sleep 0.1; done
curl -s http://localhost:8080/v1/queues/emails/stats`,
      prints: /"ready":2/,
      change: MIGRATION_PAGE,
    }),
  ),
];
