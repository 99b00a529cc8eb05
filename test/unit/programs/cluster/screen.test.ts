// What helios-cluster prints can be pasted into a shell, whatever the host and the directory are.
// test/docs/manual/commands.test.ts runs it.

import { expect, it } from 'vitest';
import type { ClusterPlan } from '../../../../src/programs/cluster/cluster-plan.js';
import { readyScreen } from '../../../../src/programs/cluster/screen.js';

function screenOf(plan: Partial<ClusterPlan>): string {
  const ports = { port: 1, raftPort: 2, metricsPort: 3, httpPort: 4 };
  const all = {
    host: '127.0.0.1',
    dataDir: 'data',
    password: '',
    nextHop: { host: 'mx', port: 25 },
    atlas: [{ id: 'node-1', shard: 0, directory: 'data/node1', ...ports }],
    smtp: [{ id: 'smtp-1', directory: 'data/smtp1', port: 5, apiPort: 8, metricsPort: 6 }],
    mailbox: { port: 7, directory: 'data/mailbox' },
    ...plan,
  };
  return readyScreen({ plan: all, leaders: ['node-1'], dashboard: '', pids: new Map() });
}

it('quotes arguments that contain shell metacharacters', () => {
  const screen = screenOf({ host: '::1', mailbox: { port: 7, directory: "Ann's data/mailbox" } });
  expect(screen).toContain('\n  redis-cli -h ::1 -p 1 SET');
  expect(screen).toContain("\n  node examples/set-get.mjs '[::1]:1'\n");
  expect(screen).toContain("| curl 'smtp://[::1]:5' ");
  expect(screen).toContain("\n  ls 'Ann'\\''s data/mailbox'\n");
});

it.each([
  ['0.0.0.0', '127.0.0.1:5'],
  ['::', "'[::1]:5'"],
])('prints a loopback address for the wildcard address %s', (host, address) => {
  expect(screenOf({ host })).toContain(`\n  node examples/send-mail.mjs ${address}\n`);
});

it('shows how to pass the password without printing it', () => {
  expect(screenOf({ password: 'hush' })).toContain('\n  export REDISCLI_AUTH=PASSWORD\n');
  expect(screenOf({ password: 'hush' })).not.toContain('hush');
});
