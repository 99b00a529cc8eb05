// Elemta's Multinode Deployment Guide: mail nodes that share a Valkey server, replaced here by
// Helios. The guide's containers are local processes, so `docker exec` runs a local command.

import type { GuideCheck } from './line.js';

const INSTALLATION_PAGE = 'docs/start/installation.md';
const VALKEY_CLI = 'docker exec elemta-valkey valkey-cli';

/** Shell setup that runs container commands locally and provides `valkey-cli`. */
export const CONTAINER_SHIMS = [
  `docker() { [ "$1" = exec ] && shift 2 && "$@"; }`,
  'valkey-cli() { redis-cli "$@"; }',
  'command -v nc >/dev/null || nc() { : <>/dev/tcp/$2/$3; }',
];

/** The load balancer for the mail nodes. Settings that the guide omits keep their defaults. */
const HAPROXY_CONFIG = `frontend smtp_front
    bind *:25
    mode tcp
    default_backend smtp_servers
backend smtp_servers
    mode tcp
    balance leastconn
    server node0 localhost:2525 check
    server node1 localhost:2526 check
    server node2 localhost:2527 check
`;

const NGINX_CONFIG = `load_module /usr/lib/nginx/modules/ngx_stream_module.so;
events {}
stream {
    upstream smtp_cluster {
        least_conn;
        server localhost:2525 max_fails=3 fail_timeout=30s;
        server localhost:2526 max_fails=3 fail_timeout=30s;
        server localhost:2527 max_fails=3 fail_timeout=30s;
    }
    server {
        listen 25;
        proxy_pass smtp_cluster;
        proxy_connect_timeout 60s;
    }
}
`;

export const ELEMTA_FILES = { 'haproxy.cfg': HAPROXY_CONFIG, 'nginx.conf': NGINX_CONFIG };

const SEND_MAIL =
  "printf 'Subject: x\\r\\n\\r\\nhello\\r\\n' | curl -sv smtp://localhost --mail-from a@example.org --mail-rcpt b@example.org -T - 2>&1";

export const ELEMTA_CHECKS: readonly GuideCheck[] = [
  {
    fact: 'make docker-setup: nodes at 2525 to 2527, with metrics at 8080 to 8082',
    command: 'bin/helios-cluster',
    log: 'cluster.log',
    prints: /:2525 .*:8080\/.*:2526 .*:8081\/.*:2527 .*:8082\//s,
    change: INSTALLATION_PAGE,
  },
  {
    fact: 'a node accepts NODE_ID, VALKEY_URL and VALKEY_KEY_PREFIX',
    command: `NODE_ID=node1 ELEMTA_CONFIG_PATH=/app/config/elemta-generated.toml \\
VALKEY_URL=valkey://elemta-valkey:6379 VALKEY_KEY_PREFIX="elemta:ratelimit:" bin/helios-smtp -check-config`,
    prints: /node1.*# VALKEY_URL.*elemta:ratelimit:/s,
  },
  {
    fact: 'ELEMTA_CONFIG_PATH',
    tests: ['unit/mail/settings/config.test.ts'],
    change: 'docs/migrate/other-systems.md',
  },
  {
    fact: 'the options of valkey-server, as Compose passes them',
    command: `bin/helios-atlasd valkey-server --appendonly yes '#' Persistence enabled \\
--appendfsync everysec '#' Sync every second --maxmemory 512mb '#' Memory limit \\
--maxmemory-policy allkeys-lru '#' Eviction policy -check-config`,
    prints: /512mb.*allkeys-lru/s,
  },
  {
    fact: 'docker compose up -d, stop and rm, docker ps and logs',
    notChecked: 'needs a container engine; docs/migrate/other-systems.md maps the commands',
  },
  {
    fact: 'the nodes accept the settings of the compose file',
    tests: ['e2e/deploy-files.test.ts'],
    change: 'docs/start/installation.md',
  },
  {
    fact: 'docker exec elemta-node1 ping -c 2 elemta-valkey',
    command: 'docker exec elemta-node1 valkey-cli -h localhost PING',
    prints: /PONG/,
    change: 'docs/start/installation.md',
  },
  { fact: 'the image valkey/valkey:8.0-alpine', leftOut: "Docker Hub's images" },
  {
    command:
      'for port in 2525 2526 2527; do nc -zv localhost $port && echo "Port $port: ✅" || echo "Port $port: ❌"; done',
    prints: /2525: ✅.*2526: ✅.*2527: ✅/s,
  },
  { command: 'haproxy -f haproxy.cfg -D -p haproxy.pid' },
  { fact: 'mail through HAProxy', command: SEND_MAIL, prints: /< 250 .*< 250 .*< 250 /s },
  {
    fact: 'HAProxy is stopped',
    command: 'kill $(cat haproxy.pid); nc -z localhost 25 || echo closed',
    prints: /^closed$/m,
  },
  { command: 'nginx -p . -e stderr -c nginx.conf -g "pid nginx.pid;"' },
  { fact: 'mail through nginx', command: SEND_MAIL, prints: /< 250 .*< 250 .*< 250 /s },
  {
    command: `${VALKEY_CLI} --scan --pattern "elemta:ratelimit:*"`,
    prints: /^elemta:ratelimit:ip:/m,
  },
  { command: `${VALKEY_CLI} KEYS "elemta:ratelimit:*"`, prints: /^elemta:ratelimit:ip:/m },
  ...[8080, 8081, 8082].map((port) => ({
    command: `curl -s http://localhost:${port}/metrics`,
    prints: /^smtp_connections_total\{node_id=/m,
  })),
  {
    fact: 'rate_limit_hits_total by node_id, and valkey_commands_total',
    command: 'curl -s http://localhost:8080/metrics',
    prints: /^rate_limit_hits_total.*^valkey_commands_total\{.*node_id="/ms,
  },
  { command: `${VALKEY_CLI} PING`, prints: /^PONG$/m },
  {
    command: `${VALKEY_CLI} INFO memory | grep used_memory_human`,
    prints: /^used_memory_human:\d/m,
  },
  {
    command: `${VALKEY_CLI} INFO clients | grep connected_clients`,
    prints: /^connected_clients:[1-9]/m,
  },
  { command: `${VALKEY_CLI} --latency`, prints: /^\d+ \d+ \d+\.\d+ \d+$/m },
  { command: `${VALKEY_CLI} SLOWLOG GET 10` },
  {
    fact: 'the sliding window of the limiter',
    tests: ['e2e/smtp/elemta.test.ts'],
  },
  {
    fact: 'python3 tests/test-multinode-valkey.py',
    tests: ['e2e/smtp/smtp-test.test.ts'],
    change: 'docs/migrate/other-systems.md',
  },
  {
    fact: 'rate limits are shared between the nodes',
    tests: ['e2e/smtp/limit-steps.test.ts'],
  },
  {
    fact: 'the remaining nodes keep serving when one fails, and no counter is lost',
    tests: ['e2e/smtp/elemta.test.ts'],
  },
  {
    fact: '10 KB for 1000 tracked addresses',
    notMet: '96 KB by MEMORY USAGE; the key names alone exceed 10 KB',
  },
  {
    fact: 'less than 1 ms for a rate limit check',
    notMet: 'the median is 1.6 ms with three store nodes, and 0.9 ms with one',
  },
  {
    fact: 'three mail nodes have three times the throughput of one',
    notChecked: 'needs a machine for each node',
  },
  {
    fact: 'a node is added with a name and ports of its own, and the same VALKEY_URL',
    command: `NODE_ID=node3 VALKEY_URL=valkey://localhost:6379 SMTP_PORT=2528 METRICS_PORT=8083 \\
bin/helios-smtp`,
    log: 'node3.log',
    prints: /Ready/,
    change: 'docs/mail/mail-nodes.md',
  },
  {
    fact: 'a node is stopped and removed',
    command: 'kill $!; wait $!; nc -z localhost 2528 || echo gone',
    prints: /^gone$/m,
  },
  {
    fact: 'AOF and RDB backups',
    tests: ['e2e/backup.test.ts'],
  },
  { fact: 'Valkey AUTH', tests: ['integration/cluster/passwords.test.ts'] },
  {
    fact: 'mail nodes can use a store in cluster mode',
    tests: ['e2e/smtp/redis-cluster.test.ts'],
  },
  { fact: 'more than ten mail nodes', notChecked: 'only in the drill soak-12-nodes' },
];
