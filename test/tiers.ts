// The one table that says which command runs each test file, and how.

/**
 * `npm run test:quick`, `npm test` and `.ci/run` each run their own tier and those before it.
 * `.ci/run --long` runs only the last one.
 */
const TIERS = ['quick', 'standard', 'ci', 'long'] as const;
export type Tier = (typeof TIERS)[number];

/**
 * - `in-process`: depends on the timing of no other process, so it is never retried.
 * - `computes`: never waits for a timer or a server, so CI runs it in the idle time of the others.
 * - `own-process`: gets a new process, because it traps the real clock, or counts descriptors that
 *   its children could inherit from earlier files.
 * - `isolated`: replaces or reloads a module's exports. It gets a new process, and Vitest's loader
 *   even where the others use harness/compiled-source.ts.
 * - `first`: takes long, so it starts early and no core is idle while the other finishes it.
 */
export type Trait = 'in-process' | 'computes' | 'own-process' | 'isolated' | 'first';

/**
 * By the start of the path below test/. A file gets the tier of its longest matching row, and the
 * traits of all matching rows. Files without a row belong to `ci`.
 */
const TABLE: Readonly<Record<string, readonly [Tier, ...Trait[]]>> = {
  'unit/': ['standard', 'in-process'],
  'unit/base/': ['quick'],
  'unit/deploy/deploy-release.': ['standard', 'isolated'],
  'unit/client/jobs/fake-timers.': ['standard', 'isolated'],
  'unit/client/jobs/random-flows.': ['ci'],
  'unit/config/': ['quick'],
  'unit/mail/policy/': ['quick'],
  'unit/mail/proxy/': ['quick'],
  'unit/store/backup/s3-client.': ['standard', 'isolated'],
  'integration/store/backup/credentials.': ['standard', 'isolated'],
  'unit/store/commands/': ['standard', 'computes'],
  'unit/store/commands/scripting/script-work.': ['ci'],
  'unit/store/keyspace/': ['standard', 'computes'],
  'unit/store/keyspace/snapshot-view.': ['ci'],
  'unit/store/machine/': ['quick', 'computes'],
  'unit/store/machine/bounded-state.': ['ci'],
  'unit/store/machine/compact-sizes.': ['ci'],
  'unit/store/machine/stream-batches.': ['ci'],
  'unit/store/raft/': ['quick', 'computes'],
  'unit/store/resp/': ['quick'],
  'unit/tidy/': ['quick'],

  'integration/cli/': ['standard', 'in-process'],
  'integration/cli/admin/init.': ['ci'],
  'integration/cli/doctor-partitions.': ['ci'],
  'integration/cli/encrypted-backups.': ['ci'],
  'integration/cli/interrupted-move.': ['ci'],
  'integration/cli/restore-keys.': ['ci'],
  'integration/client/': ['standard', 'in-process'],
  'integration/client/jobs/guest.': ['standard'],
  'integration/client/program-exit.': ['ci'],
  'integration/cluster/degraded-members.': ['long'],
  'integration/cluster/formation.': ['ci', 'first'],
  'integration/cluster/quorum.': ['standard'],
  'integration/cluster/restarts.': ['standard'],
  'integration/cluster/set-peers.': ['long'],
  'integration/fuzz/impostor.': ['long'],
  'integration/gateway/': ['standard', 'in-process'],
  'integration/gateway/leaving-clients.': ['ci', 'own-process'],
  'integration/gateway/reply-room.': ['ci'],
  'integration/mail/': ['standard', 'in-process'],
  'integration/mail/deliver/dns/published-tls.': ['ci'],
  'integration/mail/history/history.': ['ci'],
  'integration/mail/history/webhook-pacing.': ['ci'],
  'integration/platform/': ['standard', 'in-process'],
  'integration/resources/descriptors.': ['ci', 'own-process'],
  'integration/resources/memory-detection.': ['ci', 'isolated'],
  'integration/resources/memory-sweep.': ['long'],
  'integration/resources/small-memory.': ['long'],
  'integration/shards/shard-access.': ['long'],
  'integration/shards/shards-recovery.': ['long'],
  'integration/shards/shards-restore.': ['long'],
  'integration/shards/shards.': ['standard'],
  'integration/store/': ['standard', 'in-process'],
  'integration/store/backup/lost-backups.': ['ci'],
  'integration/store/backup/scheduled-backups.': ['ci'],
  'integration/store/member/boot/long-log.': ['ci'],
  'integration/store/supervision/membership/recover.': ['long'],
  'integration/store/supervision/membership/second-cluster.': ['ci'],
  'integration/store/replica/snapshots/history-catch-up.': ['ci'],
  'integration/store/replica/wrong-clocks.': ['ci'],
  'integration/store/server/connection/io/intake.': ['ci'],
  'integration/store/server/connection/io/pipeline-priority.': ['ci'],
  'integration/store/server/connection/io/slow-downloads.': ['ci'],
  'integration/store/server/connection/limits.': ['ci'],
  'integration/store/server/connection/io/time-slices.': ['ci'],

  'compat/': ['standard'],
  'compat/migration.': ['ci'],
  'compat/partial-import.': ['ci'],
  'compat/rdb.': ['ci'],
  'compat/redis-directory.': ['ci'],

  'sim/': ['ci', 'in-process', 'computes'],
  'sim/client/': ['standard', 'own-process'],
  'sim/cluster.': ['standard', 'first'],
  'sim/deploy/': ['standard', 'isolated'],
  'sim/disk.': ['standard'],
  'sim/hunt.': ['standard'],
  'sim/mail/': ['standard', 'first'],
  'sim/mutant-sample.': ['long'],
  'sim/raft/': ['standard'],
  'sim/runtime/': ['standard', 'own-process'],
  'sim/scenarios/': ['quick'],
  'sim/sweeps.': ['long', 'first'],

  'e2e/dashboard.': ['long', 'first'],
  'e2e/dashboard-confirmations.': ['long', 'first'],
  'e2e/dashboard-mail-forms.': ['long'],
  'e2e/dashboard-tasks.': ['long', 'first'],
  'e2e/disk-backlog.': ['long'],
  'e2e/doctor-failures.': ['long'],
  'e2e/rebalance-under-load.': ['long'],
  'e2e/smtp/idempotency-kills.': ['long'],
  'e2e/smtp/login-isolation.': ['standard'],
  'e2e/smtp/policy.': ['standard'],
  'e2e/smtp/seeded-isolation.': ['long'],
  'e2e/smtp/server-rules.': ['standard'],
  'e2e/smtp/shared-lists.': ['long', 'first'],
  'e2e/smtp/store-members.': ['long'],
  'e2e/web-nodes.': ['ci', 'first'],

  'docs/guides/changes.': ['standard'],
  'docs/manual/backup.': ['long'],
  'docs/manual/command-reference.': ['standard'],
  'docs/manual/commands.': ['long'],
  'docs/manual/contents.': ['standard'],
  'docs/manual/links.': ['standard'],
  'docs/manual/production.': ['long', 'first'],
  'docs/manual/references.': ['standard'],
  'docs/manual/shared-lists.': ['long'],
  'docs/manual/transactional.': ['long'],
  'docs/manual/upgrade.': ['long'],

  'releases/notices.': ['standard'],
  'releases/upgrade/collections.': ['ci', 'computes'],
  'releases/upgrade/counted-work.': ['ci', 'computes'],
  'releases/upgrade/data.': ['standard'],
  'releases/upgrade/fast-paths.': ['ci', 'computes'],
  'releases/upgrade/floor.': ['ci'],
  'releases/upgrade/rolling.': ['ci', 'first'],
  'releases/upgrade/server-commands.': ['ci', 'computes'],

  'harness/': ['standard', 'in-process'],
  'tools/abuse/': ['long'],
  'tools/chaos/check/': ['standard', 'in-process'],
  'tools/chaos/degraded/': ['long', 'first'],
  'tools/ci/': ['standard', 'in-process'],
  'tools/performance-page/': ['standard'],
  'tools/release-check/': ['standard'],
};

export const TABLE_PATHS: readonly string[] = Object.keys(TABLE);

/** The matching rows, the most specific one first. */
function rowsOf(file: string): (readonly [Tier, ...Trait[]])[] {
  return TABLE_PATHS.filter((path) => file.startsWith(path))
    .sort((a, b) => b.length - a.length)
    .map((path) => TABLE[path]!);
}

export function tierOf(file: string): Tier {
  return rowsOf(file)[0]?.[0] ?? 'ci';
}

export function hasTrait(file: string, trait: Trait): boolean {
  return rowsOf(file).some((row) => row.includes(trait));
}

/**
 * `selection` is the value of HELIOS_TEST_TIER. Without it, every file is selected. CI runs its two
 * halves side by side, as `ci-computing` and `ci-waiting`.
 */
export function isSelected(file: string, selection: string | undefined): boolean {
  if (selection === undefined || selection === 'all') return true;
  const tier = tierOf(file);
  switch (selection) {
    case 'quick':
    case 'standard':
    case 'ci':
      return TIERS.indexOf(tier) <= TIERS.indexOf(selection);
    case 'ci-computing':
      return tier !== 'long' && hasTrait(file, 'computes');
    case 'ci-waiting':
      return tier !== 'long' && !hasTrait(file, 'computes');
    case 'long':
      return tier === 'long';
    default:
      throw new Error(`HELIOS_TEST_TIER is "${selection}"; expected ${TIERS.join(', ')} or all`);
  }
}
