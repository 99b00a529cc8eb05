// Generates the command reference from the command table. `vitest -u` rewrites the page.

import { expect, it } from 'vitest';
import { absentCommands } from '../../../src/store/commands/absent-commands.js';
import type { Command, CommandGroup } from '../../../src/store/commands/spec.js';
import { type CommandScope, isServerCommand } from '../../../src/store/server/command.js';
import { allCommands } from '../../../src/store/server/commands/registry.js';
import { readCompared } from '../../compat/compared.js';

const GROUP_TITLES: Readonly<Record<CommandGroup, string>> = {
  generic: 'Keys',
  string: 'Strings',
  bitmap: 'Bitmaps',
  hash: 'Hashes',
  list: 'Lists',
  set: 'Sets',
  'sorted-set': 'Sorted sets',
  hyperloglog: 'HyperLogLog',
  geo: 'Geospatial',
  stream: 'Streams',
  pubsub: 'Pub/sub',
  transactions: 'Transactions',
  scripting: 'Scripts',
  connection: 'Connections',
  server: 'Server',
  cluster: 'Cluster',
};

/** Commands that only Helios's own programs send. */
const INTERNAL =
  /^(?:backup\||import\||export\||groups\|(?:balancer|encrypt|fate|forward|hello|inspect|join|log|news|piece|prove|secret|starttls|tell)$)/;

/**
 * Missing commands of Redis 8.8. They are not in `absentCommands`, because that list decides which
 * ACL rules are valid and so cannot change without a feature level.
 */
const MISSING_REDIS_8_COMMANDS: Readonly<Record<string, readonly string[]>> = {
  arrays: [
    'arcount',
    'ardel',
    'ardelrange',
    'arget',
    'argetrange',
    'argrep',
    'arinfo',
    'arinsert',
    'arlastitems',
    'arlen',
    'armget',
    'armset',
    'arnext',
    'arop',
    'arring',
    'arscan',
    'arseek',
    'arset',
  ],
  'vector sets': [
    'vadd',
    'vcard',
    'vdim',
    'vemb',
    'vgetattr',
    'vinfo',
    'vismember',
    'vlinks',
    'vrandmember',
    'vrange',
    'vrem',
    'vsetattr',
    'vsim',
  ],
  streams: ['xnack'],
  administration: ['cluster|migration', 'hotkeys', 'trimslots'],
};

const compared = readCompared();

function displayName(name: string): string {
  return `\`${name.toUpperCase().replace('|', ' ')}\``;
}

function scopeOf(command: Command): CommandScope {
  if (isServerCommand(command)) return command.scope;
  return command.changesCommon ? 'cluster' : 'shard';
}

/** True if Redis 7.2 has the command, and the tests confirm that it behaves the same. */
function isStandard({ name, since, summary, differs }: Command): boolean {
  const isKnown = Number.parseFloat(since) <= 7.2;
  return isKnown && compared.has(name) && differs === '' && !summary.startsWith('Always fails');
}

function commandsWhere(isIncluded: (command: Command) => boolean): Command[] {
  return allCommands.rows
    .filter((command) => isIncluded(command) && allCommands.childrenOf(command).length === 0)
    .filter(({ name }) => !name.endsWith('|help'))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

function descriptionOf(command: Command): string {
  const { name, summary, differs } = command;
  if (isStandard(command)) return 'As in Redis.';
  if (name.startsWith('groups|')) return 'See [Sharding](sharding.md#the-groups-command).';
  const text = differs === '' ? summary : `${summary} **Differs:** ${differs}`;
  return text.replaceAll('|', '\\|');
}

/** The cells after the name. Commands with the same cells share a row. */
function cellsOf(command: Command, withScope: boolean): string {
  return [...(withScope ? [scopeOf(command)] : []), descriptionOf(command)].join(' | ');
}

function commandTable(commands: readonly Command[]): string {
  const withScope = commands.some((command) => scopeOf(command) !== 'shard');
  const standardFirst = commands.toSorted((a, b) => Number(isStandard(b)) - Number(isStandard(a)));
  const groups = Map.groupBy(standardFirst, (command) => cellsOf(command, withScope));
  const rows = [...groups].map(([cells, alike]) => {
    const names = alike.map(({ name }) => displayName(name) + (compared.has(name) ? '' : '†'));
    return `| ${names.join(', ')} | ${cells} |`;
  });
  const titles = ['command', ...(withScope ? ['scope'] : []), 'description'];
  return [`| ${titles.join(' | ')} |`, `|${'---|'.repeat(titles.length)}`, ...rows].join('\n');
}

function internalTable(): string {
  const names = commandsWhere(({ name }) => INTERNAL.test(name)).map(({ name }) => name.split('|'));
  const rows = [...Map.groupBy(names, ([command]) => command!)].map(
    ([command, all]) =>
      `| ${displayName(command)} | ${all.map(([, name]) => displayName(name!)).join(', ')} |`,
  );
  return ['| command | subcommands |', '|---|---|', ...rows].join('\n');
}

function renderPage(): string {
  const sections = Object.entries(GROUP_TITLES).map(([id, title]) => {
    const commands = commandsWhere(({ group, name }) => group === id && !INTERNAL.test(name));
    return `## ${title}\n\n${commandTable(commands)}`;
  });
  const absent = [...new Set(absentCommands.values())].map((reason) => {
    const names = [...absentCommands.keys()].filter((name) => absentCommands.get(name) === reason);
    return `| ${names.map(displayName).join(', ')} | ${reason} |`;
  });
  const newer = Object.entries(MISSING_REDIS_8_COMMANDS).map(
    ([area, names]) => `| ${area} | ${names.map(displayName).join(', ')} |`,
  );
  return `# Commands

Commands behave as in Redis unless they are marked **Differs**. See also the
[general differences](../use/compatibility.md), the [ACL rules](../deploy/security.md#users) for databases (\`db=\`),
and [what is not available](#not-available).
For a command's summary and syntax, type \`help SET\` in \`redis-cli\`.
A command with subcommands lists them with \`HELP\`.

[Tests](../internals/testing.md) compare each command with a real Redis or Valkey server,
unless it is marked †.

The scope says whose state a command reads or changes: that of the calling \`connection\`,
of the \`node\` that receives it, of that node's \`shard\`, or of the whole \`cluster\`.
Each \`setting\` has [its own scope](configuration.md).
In tables without that column, the scope is the shard.

${sections.join('\n\n')}

## Not available

These lists come from comparing Helios with Redis 7.2, Redis 8.8 and Valkey 9.1.
Later versions may add commands.

### Redis 7.2 and Valkey 9.1

| command | reason or alternative |
|---|---|
${absent.sort().join('\n')}

### Redis 8.8

The bundled modules (JSON, search, time series and probabilistic types) are not available.
Neither are these commands:

| area | commands |
|---|---|
${newer.join('\n')}

### Options

- \`BYPOLYGON\` in \`GEOSEARCH\` and \`GEOSEARCHSTORE\`
- \`DIFF\`, \`DIFF1\`, \`ANDOR\` and \`ONE\` in \`BITOP\`
- \`SAFE\` and \`FAILOVER\` in \`SHUTDOWN\`
- \`AGGREGATE COUNT\` in sorted-set unions and intersections

## Internal commands

Shards and \`helios-cli\` use these commands. Applications should not call them.

${internalTable()}
`;
}

it('the command reference matches the command table', async () => {
  await expect(renderPage()).toMatchFileSnapshot('../../../docs/reference/commands.md');
});

it('no command that is listed as unavailable exists', () => {
  const names = [...absentCommands.keys(), ...Object.values(MISSING_REDIS_8_COMMANDS).flat()];
  expect(names.filter((name) => allCommands.get(name))).toEqual([]);
});
