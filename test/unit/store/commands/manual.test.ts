// docs/commands.md has all commands of the rows, of Redis 7.2 and of Valkey 9. `vitest -u` writes
// it.

import { expect, it } from 'vitest';
import { absentCommands } from '../../../../src/store/commands/absent-commands.js';
import type { Command, CommandGroup } from '../../../../src/store/commands/spec.js';
import { allCommands } from '../../../../src/store/server/commands/registry.js';
import { readCompared } from '../../../compat/compared.js';

const GROUPS: Readonly<Record<CommandGroup, string>> = {
  generic: 'Keys',
  string: 'Strings',
  bitmap: 'Bitmaps',
  hash: 'Hashes',
  list: 'Lists',
  set: 'Sets',
  'sorted-set': 'Sorted sets',
  hyperloglog: 'HyperLogLog',
  geo: 'Places',
  stream: 'Streams',
  pubsub: 'Messages',
  transactions: 'Transactions',
  scripting: 'Scripts',
  connection: 'Connections',
  server: 'Server',
  cluster: 'Cluster',
};

const compared = readCompared();

function shownName({ name }: Command): string {
  return `\`${name.toUpperCase().replace('|', ' ')}\``;
}

function rowOf(command: Command): string {
  const { name, summary, since, differs } = command;
  const mark = compared.has(name) ? 'yes' : '';
  const text = differs === '' ? summary : `${summary} **Differs:** ${differs}`;
  return `| ${shownName(command)} | ${since} | ${mark} | ${text.replaceAll('|', '\\|')} |`;
}

function tableOf(group: CommandGroup): string {
  const rows = allCommands.rows.filter(
    (command) => command.group === group && allCommands.childrenOf(command).length === 0,
  );
  const lines = rows.sort((a, b) => (a.name < b.name ? -1 : 1)).map(rowOf);
  return ['| command | since | compared | what it does |', '|---|---|---|---|', ...lines].join(
    '\n',
  );
}

const INTRODUCTION = `# Commands

Every command of Redis 7.2 and Valkey 9, and those of Helios. What has no note behind **Differs**
replies as Redis 7.2 does, down to the texts of errors; what came later follows the server that had
it first. "Compared" means that tests send the command to a real server too, most of them with
random arguments, and compare replies and data. What concerns all commands is on the page about the
[design](design.md#differences-from-redis). \`redis-cli\` shows the arguments of a command while you
type, and after \`help\`: \`help SET\`.

The public Tcl suite of Valkey 7.2 can test a running server. A Helios node passes 98.2 % of what
Valkey 7.2.7 passes then: 2334 of 2377 tests, without changes to the suite. Two fifths of the others
wait until a script has run for too long, and end it; here it ends by itself. The leader of three
nodes passes 2330. Of the four that differ, two expect that the server has no replicas.
\`npm run compat:tcl\` measures this, and \`test/compat/tcl-skip.txt\` has the reasons.
`;

function page(): string {
  const sections = Object.entries(GROUPS).map(
    ([group, title]) => `## ${title}\n\n${tableOf(group as CommandGroup)}\n`,
  );
  const absent = [...absentCommands]
    .map(([name, reason]) => `| \`${name.toUpperCase().replace('|', ' ')}\` | ${reason} |`)
    .sort();
  const missing = ['## Not available', '', '| command | reason |', '|---|---|', ...absent, ''];
  return [INTRODUCTION, ...sections, missing.join('\n')].join('\n');
}

it('the page of all commands is what the rows say', async () => {
  await expect(page()).toMatchFileSnapshot('../../../../docs/commands.md');
});

it('no command is both there and missing', () => {
  expect([...absentCommands.keys()].filter((name) => allCommands.get(name))).toEqual([]);
});
