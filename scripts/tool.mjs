// `npm run tool -- NAME [ARGUMENT...]` runs a development tool. Without a name, it lists the tools.

import { spawnSync } from 'node:child_process';

const BUILD = 'npm run --silent build';
const COMPILE = `${BUILD} && tsc -p test/tsconfig.programs.json`;
const CLIENTS = 'test/tools/clients';

/** The shell command that compiles and runs a program below test/. */
function program(path, launcher = 'node') {
  return `${COMPILE} && exec ${launcher} dist/test-programs/test/${path}.js`;
}

/** `files` selects the tests in test/docs/manual/. */
function deployDrill(files) {
  const run = tests('HELIOS_TEST_DEPLOY=all', `manual/${files} --maxWorkers=1 --reporter=verbose`);
  return `scripts/fetch-ssh-packages.sh && scripts/make-host-root.sh && ${run}`;
}

function tests(environment, args) {
  return `${BUILD} && exec env ${environment} vitest run ${args}`;
}

/** Each tool is a name, a summary and a shell command. test/README.md describes their options. */
const SECTIONS = {
  Faults: [
    ['chaos', 'kills, pauses and partitions real nodes', program('tools/chaos/main')],
    ['chaos-membership', 'replaces every node under load', program('tools/chaos/membership/main')],
    ['chaos-shards', 'migrates slots while nodes fail', program('tools/chaos/groups/main')],
    ['chaos-rebalance', 'adds and drains shards under load', program('tools/chaos/rebalance/main')],
    ['chaos-degraded', 'degrades one member under load', program('tools/chaos/degraded/main')],
    ['chaos-feeds', 'follows a change feed while nodes fail', program('tools/chaos/feeds/main')],
    ['chaos-blocking', 'fails nodes under blocked clients', program('tools/chaos/blocking/main')],
    [
      'power-cuts',
      'cuts the power of ext4 and XFS under load',
      // In its own mount namespace, an interrupted run leaves no volume mounted.
      program('tools/power-cuts/main', 'unshare --mount node'),
    ],
    ['soak', 'relays 100,000 messages while nodes are killed', program('tools/soak/main')],
    ['backlog', 'queues 20,000 messages for a throttled smarthost', program('tools/backlog/main')],
    ['disk-backlog', 'queues 3 GB of mail on 1 GB members', program('tools/disk-backlog/main')],
    ['memory-sweep', 'runs bulk commands on a full node', program('tools/memory-sweep/main')],
    ['abuse', 'measures how misbehaving clients delay others', program('tools/abuse/main')],
    ['sites', 'fails over between three distant sites', program('tools/sites/main')],
    ['mail-sim', 'runs mail nodes in a simulated world', 'node test/sim/mail/main.mjs'],
    ['scenarios', 'runs or updates the Raft traces', 'node test/sim/scenarios/main.mjs'],
    [
      'deploy',
      'deploys over ssh through interruptions and failed hosts',
      deployDrill('production'),
    ],
    [
      'deploy-short',
      'deploys, reboots and restores hosts with real systemd',
      deployDrill('production-systemd'),
    ],
    [
      'dashboard',
      'uses the dashboard while nodes fail',
      tests(
        'HELIOS_TEST_DASHBOARD=all',
        'dashboard-faults dashboard-confirmations --reporter=verbose',
      ),
    ],
    [
      'fuzz-disk',
      'opens damaged data directories for four minutes',
      tests('HELIOS_TEST_SCALE=120', '--testTimeout=600000 fuzz/fuzz-disk'),
    ],
    [
      'long',
      'runs the randomized tests for much longer',
      tests(
        'HELIOS_TEST_SCALE=20',
        '--testTimeout=3600000 fuzz damage compat/ connection/order sim/raft subscribers smtp/proxy-kill smtp/maintenance mail/proxy manual/upgrade upgrade/behavior',
      ),
    ],
  ],
  'Other software': [
    [
      'clients',
      'runs client libraries through failovers and migrations',
      `npm ci --prefix ${CLIENTS} && ${BUILD} && tsc -p ${CLIENTS} && vitest run --root ${CLIENTS}`,
    ],
    [
      'client-failover',
      "times the manual's client examples through seven faults",
      `npm ci --prefix ${CLIENTS} && ${program('tools/client-failover/main')}`,
    ],
    [
      'limiter-failover',
      'counts what rate limiters allow while the leader fails',
      `npm ci --prefix ${CLIENTS} && ${program('tools/limiter-failover/main')}`,
    ],
    ['one-address', 'runs mail applications behind HAProxy', program('tools/one-address/main')],
    [
      'job-backlog',
      'runs job libraries on a large backlog, beside Valkey',
      `npm ci --prefix ${CLIENTS} && ${program('tools/job-backlog/main')}`,
    ],
    ['sidekiq', 'runs Sidekiq through restarts and faults', program('tools/sidekiq/main')],
    ['mail-programs', 'exchanges mail with other MTAs', program('tools/mail-programs/main')],
    ['bounce-corpus', 'parses a collection of real bounces', program('tools/bounce-corpus/main')],
    ['postfix', 'rate-limits Postfix through a failover', program('tools/postfix/main')],
    ['migration', 'migrates data from and to Redis', program('tools/migration/main')],
    ['kubernetes', 'runs the chart on a real control plane', program('tools/kubernetes/main')],
    ['monitoring', 'runs the example queries in Prometheus', program('tools/monitoring/main')],
    ['compat-random', 'compares random commands with Redis', program('compat/random')],
    ['compat-tcl', "runs Redis's Tcl suite", program('compat/tcl-suite')],
    [
      'smtp-redis',
      'runs the SMTP tests on Redis',
      tests('HELIOS_TEST_STORE=redis', 'test/e2e/smtp'),
    ],
    [
      'smtp-cluster',
      'runs the SMTP tests on a Redis Cluster',
      tests('HELIOS_TEST_STORE=redis-cluster', "test/e2e/smtp --exclude '**/limit-steps.test.ts'"),
    ],
    [
      'object-store',
      'runs backups and retention against SeaweedFS and MinIO',
      tests(
        `HELIOS_TEST_WEED="\${WEED:-weed}" HELIOS_TEST_MINIO="\${MINIO:-minio}"`,
        'test/docs/manual/backup',
      ),
    ],
  ],
  Benchmarks: [
    ['bench', 'compares Helios with redis-server', program('tools/bench/main')],
    ['survey', 'ranks the slowest paths of every interface', program('tools/survey/main')],
    [
      'survey-growth',
      'finds small calls whose cost grows with the state',
      program('tools/survey/growth/main'),
    ],
    [
      'bench-failover',
      'write downtime when the leader fails',
      program('tools/chaos/failover/main'),
    ],
    ['bench-snapshot', 'latency during a snapshot or backup', program('tools/bench/snapshot')],
    ['bench-encryption', 'the cost of an encrypted backup', program('tools/bench/encryption')],
    ['bench-shards', 'CPU time per shard, and migration pauses', program('tools/bench/groups')],
    ['bench-scripts', 'fuel cost against real cost', program('tools/bench/script-costs')],
    ['bench-feeds', 'CPU time of writes with 100 change feeds', program('tools/bench/feeds')],
    ['bench-eviction', 'hit ratios of the eviction policies', program('tools/bench/hit-ratio')],
    ['bench-policy', 'latency of helios-policy', program('tools/bench/policy')],
    ['bench-views', 'stalls that the dashboard causes', program('tools/bench/dashboard-stalls')],
    ['bench-dashboard', 'time until a new leader shows', program('tools/bench/dashboard-leader')],
  ],
  'Releases and documentation': [
    ['release-check', 'runs the checks that a release needs', program('tools/release-check/main')],
    ['releases', 'builds the previous release', program('releases/upgrade/build-releases')],
    ['upgrade', 'upgrades a cluster of the previous release', program('releases/upgrade/main')],
    [
      'record',
      "writes a release's data and results as fixtures",
      program('releases/upgrade/record'),
    ],
    ['guides', "checks the claims of other systems' guides", program('docs/guides/main')],
    [
      'package',
      'packs and installs Helios as the manual says',
      tests('HELIOS_TEST_MANUAL=all', 'test/docs/manual/installation'),
    ],
    [
      'performance-page',
      "measures and rewrites the manual's figures",
      `npm ci --prefix ${CLIENTS} && ${program('tools/performance-page/main')}`,
    ],
    ['picture', "takes the manual's dashboard screenshot", program('tools/picture/main')],
    [
      'mutants',
      'measures which planted faults npm test catches',
      'node test/tools/mutants/main.mjs',
    ],
    ['compile', 'compiles these tools into dist/test-programs', COMPILE],
  ],
};

function printTools() {
  console.log('Usage: npm run tool -- NAME [ARGUMENT...]');
  for (const [heading, tools] of Object.entries(SECTIONS)) {
    console.log(`\n${heading}`);
    for (const [name, summary] of tools) console.log(`  ${name.padEnd(18)}${summary}`);
  }
}

const [selected = '--help', ...args] = process.argv.slice(2);
const tool = Object.values(SECTIONS)
  .flat()
  .find(([name]) => name === selected);
if (tool !== undefined) {
  const [name, , command] = tool;
  const { status } = spawnSync('sh', ['-c', `${command} "$@"`, name, ...args], {
    stdio: 'inherit',
  });
  process.exitCode = status ?? 1;
} else if (selected === '--help') {
  printTools();
} else {
  console.error(`Unknown tool "${selected}". "npm run tool" lists the tools.`);
  process.exitCode = 2;
}
