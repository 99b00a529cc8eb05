// Lists the interface of helios-cli: subcommands, options and the fields of --json output.

import { type ApiEntry, apiEntry } from './api-entry.js';
import { fieldsOf } from './json.js';

/** Runs a command line of helios-cli, and returns the lines that it prints. */
export type Cli = (args: readonly string[]) => Promise<readonly string[]>;

/** `subcommands` are the command lines to run with --json. */
export async function cliEntries(
  cli: Cli,
  subcommands: readonly (readonly string[])[],
): Promise<ApiEntry[]> {
  const entries = await helpEntries(cli, []);
  for (const args of subcommands) {
    const [text = ''] = await cli(['--json', ...args]);
    const name = args.filter((word) => /^[a-z]+$/.test(word)).slice(0, 2);
    const isGroup = entries.some((each) => each.name === `cli ${name.join(' ')}`);
    const subcommand = isGroup ? name.join(' ') : name[0]!;
    if (text.startsWith('{') || text.startsWith('[')) {
      entries.push(apiEntry(`cli ${subcommand} --json`, { answers: fieldsOf(JSON.parse(text)) }));
    }
  }
  return entries;
}

/** The subcommands of `words`, with their arguments and options. */
async function helpEntries(cli: Cli, words: readonly string[]): Promise<ApiEntry[]> {
  const help = (await cli([...words, '--help'])).join('\n');
  const [, usage = ''] = /^Usage: helios-cli (.*)$/m.exec(help) ?? [];
  const options = [...help.matchAll(/^ {2}(-.*?)(?: {2}|$)/gm)].map(([, flags = '']) => flags);
  const subcommands = [...help.matchAll(/^ {2}([a-z][a-z-]*)(?: .*)?$/gm)].map(
    ([, subcommand = '']) => subcommand,
  );
  const children = /\[command\]/.test(usage)
    ? subcommands.filter((subcommand) => subcommand !== 'help')
    : [];
  const nested: ApiEntry[] = [];
  for (const subcommand of children)
    nested.push(...(await helpEntries(cli, [...words, subcommand])));
  const args = usage.replace(words.join(' '), '').replace(/\[(?:options|command)\]/g, '');
  const attributes = {
    arguments: args.trim(),
    options: options
      .filter((each) => !/--help/.test(each))
      .map((each) => each.replace(/<.*>/, '<>')),
  };
  return [apiEntry(`cli ${words.join(' ')}`.trim(), attributes), ...nested];
}
