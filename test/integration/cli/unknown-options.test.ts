// helios-cli refuses what it does not understand before it connects to a node.

import { expect, it } from 'vitest';
import { freePort } from '../../harness/ports.js';
import { cli } from './run-cli.js';

/** The subcommands below `path` with their arguments, as --help lists them. */
async function subcommandsOf(path: readonly string[]): Promise<string[][]> {
  const { out } = await cli([...path, '--help']);
  const names = [...out.matchAll(/^ {2}([a-z][a-z-]*)(?: |$)/gm)].map(([, name]) => name!);
  if (!/^Usage: .*\[command\]/.test(out)) {
    const required = out.split('\n')[0]!.match(/<[^>]+>/g) ?? [];
    return [[...path, ...required.map(() => 'x')]];
  }
  const below = names.filter((name) => name !== 'help').map((name) => [...path, name]);
  return (await Promise.all(below.map(subcommandsOf))).flat();
}

it('every subcommand for jobs and mail refuses an unknown option by name', async () => {
  const port = String(await freePort());
  const all = await Promise.all(['jobs', 'queue', 'smtp'].map((name) => subcommandsOf([name])));
  expect(all.flat()).toContainEqual(['jobs', 'purge', 'x']);
  for (const words of all.flat()) {
    const { code, error } = await cli(['--port', port, ...words, '--spare=1']);
    expect([words, code, error]).toEqual([words, 2, expect.stringMatching(/--spare|required opt/)]);
  }
});

it.each([
  ['jobs drop a b', 'too many arguments'],
  ['queue retyr', `unknown command 'retyr' (did you mean "retry"?)`],
  ['smtp logins ad ann', `unknown command 'ad' (did you mean "add"?)`],
  ['queue flush example.net', 'too many arguments'],
  ['queue delete --older 7d --older 1s', '--older is given twice'],
  ['jobs delete a --state dead --state ready', '--state is given twice'],
])('refuses "%s"', async (line, reason) => {
  const { code, error } = await cli(['--port', String(await freePort()), ...line.split(' ')]);
  expect([code, error]).toEqual([2, expect.stringContaining(reason)]);
});
