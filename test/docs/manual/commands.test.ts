// Runs the commands of README.md and the manual verbatim and in order, on a fresh installation of
// the package. installation.test.ts covers the installation commands.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { commandsOf, PAGES } from '../../harness/manual.js';
import { installPackage } from '../../harness/package.js';
import { hasPrograms } from '../../harness/programs.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { ERROR_REPLY, Sandbox, sandboxUnavailableReason } from './sandbox.js';

/** Pages that use the cluster from the README's `npm start`. */
const SHARED_CLUSTER_PAGES = [
  'README',
  'docs/reference/configuration',
  'docs/operate/monitoring',
  'docs/deploy/security',
  'docs/use/http-api',
  'docs/use/change-feeds',
  'docs/jobs/queues',
  'docs/mail/mail-nodes',
  'docs/mail/sending-api',
  'docs/mail/proxy',
  'docs/mail/policy-server',
  'docs/mail/delivery',
].map((name) => `${name}.md`);
/** Sequences of pages. The commands of the first page start the nodes. */
const OWN_CLUSTER_PAGES = [
  ['docs/operate/sharding.md'],
  ['docs/operate/rebalancing.md'],
  ['docs/deploy/cluster.md', 'docs/operate/members.md', 'docs/operate/disaster-recovery.md'],
  ['docs/migrate/redis.md', 'docs/migrate/leaving.md'],
];
const GRPC_PAGE = 'docs/jobs/grpc.md';
const PAGES_TESTED_ELSEWHERE: Readonly<Record<string, string>> = {
  'docs/operate/backup.md':
    'test/docs/manual/backup.test.ts and restore-runbooks.ts, and test/e2e/backup.test.ts',
  'docs/mail/shared-lists.md': 'test/docs/manual/shared-lists.test.ts and production.test.ts',
  'docs/mail/history.md': 'needs an endpoint: test/e2e/smtp/login-webhooks.test.ts',
  'docs/mail/transactional.md': 'test/docs/manual/transactional.test.ts',
  'docs/mail/customers.md': 'test/docs/manual/transactional.test.ts',
  'docs/mail/rate-limits.md': 'needs used limits: test/integration/cli/limits.test.ts',
  'docs/deploy/regions.md': 'test/docs/manual/regions.test.ts',
  'docs/reference/commands.md': 'has commands of clients, and test/compat sends them',
  'docs/start/installation.md': 'needs the registry: test/docs/manual/installation.test.ts',
  'docs/deploy/kubernetes.md': 'needs Kubernetes: npm run tool -- kubernetes',
  'docs/use/client-examples.md': 'test/docs/manual/client-examples.test.ts',
  'docs/use/load-balancer.md':
    'test/integration/cluster/one-address.test.ts starts HAProxy with nodes of its own',
  'docs/deploy/systemd.md': 'test/docs/manual/production.test.ts',
  'docs/deploy/tls.md': 'test/docs/manual/production.test.ts',
  'docs/operate/upgrade.md': 'needs older data: test/docs/manual/upgrade.test.ts',
};

/** Commands that no test of the manual runs here, and why. */
const EXCLUDED_COMMANDS: Readonly<Record<string, string>> = {
  'npm ci': 'needs the registry: test/docs/manual/installation.test.ts',
  'npm test': 'would run itself',
  'bin/helios-cli smtp settings apply smtp.yaml':
    'needs lists.secret: test/e2e/smtp/shared-settings.test.ts',
  'bin/helios-cli queue budget 192.0.2.11 google.com 5000':
    'needs a pool: test/e2e/mail-warm-up.test.ts',
  'docker compose up --build':
    'needs a container engine: test/e2e/deploy-files.test.ts reads its file',
};

/** Long-running commands, and the output that shows they work. */
const LONG_RUNNING: Readonly<Record<string, RegExp>> = {
  'npm start': /^Dashboard: http/m,
  'bin/helios-atlasd -grpc': /Ready to accept connections/,
  'bin/helios-cli top': /\bnode-1\b/,
  'bin/helios-cli events': /snapshot/,
  'curl -N ': /^event: /m,
  'bin/helios-proxy ': /Ready .*smtp-1/,
  'bin/helios-policy ': /Ready .*policy 10031/,
};

/** Commands that trigger the expected output of a long-running command. */
const TRIGGERS: Readonly<Record<string, string>> = { 'bin/helios-cli events': 'redis-cli BGSAVE' };

/** Long-running commands that stay up because later commands need them. */
const KEEP_RUNNING = /^npm start|^bin.helios-atlasd /;

const START_NODE_3 = commandsOf('docs/deploy/cluster.md').find((each) =>
  each.includes('=node-3 '),
)!;

const WAIT_FOR_ALL_NODES =
  'for port in 6379 6380 6381; do until redis-cli -p $port RAFT.READY | grep -q OK; do sleep 0.1; done; done';

/** Setup steps that create the situation in which a command is used. */
const SETUP_STEPS: Readonly<Record<string, readonly string[]>> = {
  'bin/helios-cli import --from redis://127.0.0.1:6390 --cut-over': [
    "redis-server --port 6390 --save '' --daemonize yes",
    'until redis-cli -p 6390 SET mykey moved; do sleep 0.1; done',
    ...[6379, 6380, 6381].flatMap((port) => [
      `bin/helios-atlasd -data-dir=data/${port} -listen=:${port} >/dev/null 2>&1 &`,
      `until redis-cli -p ${port} RAFT.READY | grep -q OK; do sleep 0.1; done`,
    ]),
  ],
  // An earlier command killed the leader. Wait for it to restart.
  'bin/helios-cli status': [WAIT_FOR_ALL_NODES],
  'bin/helios-cli doctor': [WAIT_FOR_ALL_NODES],
  // Wait for delivery. A person typing the commands would not need to.
  'ls data/mailbox': ['until ls data/mailbox | grep -q eml; do sleep 0.1; done'],
  'bin/helios-cli -p 6379 readmit node-3': [
    'redis-cli -p 6381 SHUTDOWN NOSAVE; wait %3; rm -r data/node3',
    START_NODE_3,
    'until (: </dev/tcp/127.0.0.1/7002) 2>/dev/null; do sleep 0.1; done',
  ],
  'bin/helios-cli -p 6379 recover node-1': [
    'redis-cli -p 6380 SHUTDOWN NOSAVE',
    'redis-cli -p 6381 SHUTDOWN NOSAVE',
    // If node-1 was the leader, it takes a moment to notice the loss of quorum.
    "until redis-cli -p 6379 INFO raft | grep -q '^raft_leader:.$'; do sleep 0.1; done",
    'for port in 7001 7002; do while (: </dev/tcp/127.0.0.1/$port) 2>/dev/null; do sleep 0.1; done; done',
    // The nodes close their listeners before their open connections.
    "while grep -qE ':1B5[9A] 0[18] ' /proc/net/tcp; do sleep 0.1; done",
  ],
};

const EXPECTED_OUTPUT: Readonly<Record<string, RegExp>> = {
  'redis-cli -p 6380 GET mykey': /^hello cluster$/m,
  'ls data/mailbox': /\.eml$/m,
};

/** The postconf commands are skipped if Postfix is not installed. */
const HAS_POSTFIX = hasPrograms('postconf');
const skipReason = hasPrograms('redis-cli', 'curl', 'openssl')
  ? sandboxUnavailableReason()
  : 'a program is missing';
let directory: string;
let installed: string;
let sandbox: Sandbox;

/** Runs a command, and fails if it does. */
async function run(command: string): Promise<void> {
  for (const before of SETUP_STEPS[command] ?? []) await sandbox.run(before);
  const { status, output } = await sandbox.run(command);
  expect(status, `${command}\n${output}`).toBe(0);
  expect(output, command).not.toMatch(ERROR_REPLY);
  expect(output, command).toMatch(EXPECTED_OUTPUT[command] ?? /^/);
}

/** Waits until the nodes that these commands started in the background are ready. */
async function waitForNodes(commands: readonly string[]): Promise<void> {
  for (const command of commands) {
    const [, port] = / -listen=:(\d+) .*&$/.exec(command) ?? [];
    if (port !== undefined) await sandbox.until(`redis-cli -p ${port} RAFT.READY`, /^OK$/m);
  }
}

/** Runs the pages' commands and returns the output of the long-running ones. */
async function runPages(pages: readonly string[]): Promise<string> {
  let printed = '';
  const commands = pages
    .flatMap(commandsOf)
    .filter(
      (each) =>
        EXCLUDED_COMMANDS[each] === undefined && (HAS_POSTFIX || !each.startsWith('postconf ')),
    );
  const starting: string[] = [];
  for (const command of commands) {
    if (command.endsWith('&')) starting.push(command);
    else await waitForNodes(starting.splice(0));
    const [, pattern] =
      Object.entries(LONG_RUNNING).find(([start]) => `${command} `.startsWith(start)) ?? [];
    if (pattern === undefined) await run(command);
    else printed += await sandbox.start(command, pattern, TRIGGERS[command]);
    if (pattern !== undefined && !KEEP_RUNNING.test(command)) await sandbox.end();
  }
  return printed;
}

describe.skipIf(skipReason !== null)('the commands of the manual', () => {
  beforeAll(() => {
    directory = temporaryDirectory();
    installed = installPackage(directory);
  });
  beforeEach(() => {
    // The package is already built, so npm start can skip the build. curl's progress meter would
    // split output lines.
    writeFileSync(join(directory, '.curlrc'), 'no-progress-meter\n');
    // Make postconf edit this file instead of the system's main.cf.
    writeFileSync(join(directory, 'main.cf'), '');
    const configEnv = { CURL_HOME: directory, MAIL_CONFIG: directory };
    sandbox = new Sandbox(installed, { npm_config_ignore_scripts: 'true', ...configEnv });
  });
  afterEach(async () => {
    await sandbox.close();
    rmSync(join(installed, 'data'), { recursive: true });
  });
  afterAll(() => rmSync(directory, { recursive: true }));

  it('work after npm start, including the commands that it suggests', async () => {
    for (const page of SHARED_CLUSTER_PAGES) {
      const printed = await runPages([page]);
      if (page !== 'README.md') continue;
      const commands = [
        ...printed.matchAll(/^ {2}((?:redis-cli|node|printf|ls|kill|key=\S+) .*)$/gm),
      ];
      expect(commands).toHaveLength(10);
      for (const [, command] of commands) await run(command!);
    }
  });

  it.each(OWN_CLUSTER_PAGES)('work on %s', async (...pages) => {
    await runPages(pages);
  });

  it.skipIf(!hasPrograms('grpcurl'))(`work on ${GRPC_PAGE}`, async () => {
    await runPages([GRPC_PAGE]);
  });
});

it('every command in the manual is either run or explicitly excluded', () => {
  const known = [
    ...SHARED_CLUSTER_PAGES,
    ...OWN_CLUSTER_PAGES.flat(),
    GRPC_PAGE,
    ...Object.keys(PAGES_TESTED_ELSEWHERE),
  ];
  expect(PAGES.filter((page) => commandsOf(page).length > 0).sort()).toEqual(known.sort());
  expect(PAGES.flatMap(commandsOf)).toEqual(expect.arrayContaining(Object.keys(EXCLUDED_COMMANDS)));
});

it('commands contain no comments, which zsh would treat as arguments', () => {
  const all = PAGES.flatMap(commandsOf);
  expect(all.filter((command) => /(?:^| )# /.test(command))).toEqual([]);
});
