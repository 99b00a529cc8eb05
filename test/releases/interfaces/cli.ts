// Lists the interface of helios-cli: subcommands, options and the fields of --json output.

import { fieldsOf } from './json.js';
import { type ApiEntry, offer } from './offer.js';

/** Runs a command line of helios-cli, and returns the lines that it prints. */
export type Cli = (args: readonly string[]) => Promise<readonly string[]>;

/** `verbs` are the command lines to run with --json. */
export async function cliEntries(
  cli: Cli,
  verbs: readonly (readonly string[])[],
): Promise<ApiEntry[]> {
  const offers = await helpEntries(cli, []);
  for (const args of verbs) {
    const [text = ''] = await cli(['--json', ...args]);
    const name = args.filter((word) => /^[a-z]+$/.test(word)).slice(0, 2);
    const isGroup = offers.some((each) => each.name === `cli ${name.join(' ')}`);
    const verb = isGroup ? name.join(' ') : name[0]!;
    if (text.startsWith('{') || text.startsWith('[')) {
      offers.push(offer(`cli ${verb} --json`, { answers: fieldsOf(JSON.parse(text)) }));
    }
  }
  return offers;
}

/** The subcommands of `words`, with their arguments and options. */
async function helpEntries(cli: Cli, words: readonly string[]): Promise<ApiEntry[]> {
  const help = (await cli([...words, '--help'])).join('\n');
  const [, usage = ''] = /^Usage: helios-cli (.*)$/m.exec(help) ?? [];
  const options = [...help.matchAll(/^ {2}(-.*?)(?: {2}|$)/gm)].map(([, flags = '']) => flags);
  const verbs = [...help.matchAll(/^ {2}([a-z][a-z-]*)(?: .*)?$/gm)].map(([, verb = '']) => verb);
  const below = /\[command\]/.test(usage) ? verbs.filter((verb) => verb !== 'help') : [];
  const nested: ApiEntry[] = [];
  for (const verb of below) nested.push(...(await helpEntries(cli, [...words, verb])));
  const args = usage.replace(words.join(' '), '').replace(/\[(?:options|command)\]/g, '');
  const own = {
    arguments: args.trim(),
    options: options
      .filter((each) => !/--help/.test(each))
      .map((each) => each.replace(/<.*>/, '<>')),
  };
  return [offer(`cli ${words.join(' ')}`.trim(), own), ...nested];
}
