// Commands of Redis 7.2 and Valkey 9 that Helios does not implement, with the reason. ACL rules may
// name them, so that existing ACL files load unchanged.

const NO_MODULES = 'There are no modules.';
const GROUPS = '[`GROUPS MOVE`](../operate/sharding.md) moves slots.';
const SLOWLOG = '`SLOWLOG` has the slow commands; large requests and replies are not recorded.';

const REASONS: Readonly<Record<string, readonly string[]>> = {
  [NO_MODULES]: ['module|load', 'module|loadex', 'module|unload'],
  [GROUPS]: [
    'restore-asking',
    'cluster|cancelslotmigrations',
    'cluster|getslotmigrations',
    'cluster|migrateslots',
    'cluster|syncslots',
  ],
  'Run `SCAN` on each shard.': ['clusterscan'],
  '`CLUSTER GETKEYSINSLOT` lists the keys to delete.': ['cluster|flushslot'],
  'Helios keeps no per-slot statistics.': ['cluster|slot-stats'],
  [SLOWLOG]: [
    'commandlog',
    'commandlog|get',
    'commandlog|help',
    'commandlog|len',
    'commandlog|reset',
  ],
  'Expired keys cannot be kept for an import.': ['client|import-source'],
  'Scripts cannot be stopped for a debugger: every member runs them.': ['script|debug'],
};

/** Maps a command name to the reason. Subcommands are named `parent|child`. */
export const absentCommands: ReadonlyMap<string, string> = new Map(
  Object.entries(REASONS).flatMap(([reason, names]) =>
    names.map((name) => [name, reason] as const),
  ),
);
