// Checks the generated settings tables and types. `vitest -u` regenerates them.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { POLICY } from '../../../src/mail/policy/settings.js';
import { PROXY } from '../../../src/mail/proxy/settings.js';
import { MAIL } from '../../../src/mail/settings/settings.js';
import { ATLASD } from '../../../src/store/settings/atlas-settings.js';
import { redisTable, settingsTable } from './settings-table.js';
import { membersOf } from './settings-type.js';

/** The rows that all mail programs share, and then the other rows of each program. */
function mailTables(): string[] {
  const tables = [settingsTable(MAIL), settingsTable(PROXY), settingsTable(POLICY)].map((table) =>
    table.split('\n'),
  );
  const shared = tables[0]!.filter((line) => tables.every((lines) => lines.includes(line)));
  const header = shared.slice(0, 2);
  const own = tables.map((lines) => [...header, ...lines.filter((line) => !shared.includes(line))]);
  return [shared, ...own].map((lines) => lines.join('\n'));
}

it.each([
  ['docs/reference/configuration.md', [settingsTable(ATLASD), redisTable(ATLASD)]],
  ['docs/reference/mail-configuration.md', mailTables()],
])('the settings tables in %s are up to date', async (file, tables) => {
  const left = [...tables];
  const text = readFileSync(file, 'utf8').replace(/(?:^\|.*\n)+/gm, () => `${left.shift()}\n`);
  await expect(text).toMatchFileSnapshot(`../../../${file}`);
});

it('the generated settings type is up to date', async () => {
  const file = 'src/mail/settings/settings-type.ts';
  const [head] = readFileSync(file, 'utf8').split(/(?<=^export interface \w+ \{\n)/m);
  await expect(`${head}${membersOf(MAIL)}\n}\n`).toMatchFileSnapshot(`../../../${file}`);
});
