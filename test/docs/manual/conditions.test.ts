// Generates the table of member conditions. `vitest -u` rewrites it.

import { expect, it } from 'vitest';
import { CONDITIONS, EFFECTS } from '../../../src/base/protocol/conditions.js';
import { readPage } from '../../harness/manual.js';

const PAGE = 'docs/reference/conditions.md';

it('the reference lists the effects of every condition', async () => {
  const rows = CONDITIONS.map((name) => {
    const { meaning, refuses, reply, quorum, leadership, advertised, inSync } = EFFECTS[name];
    const refusal = reply === undefined ? '' : `${refuses}: \`-${reply.split(' ')[0]}\``;
    const cells = [
      meaning,
      refusal,
      quorum,
      leadership,
      advertised ? 'yes' : 'no',
      inSync ? 'up' : 'down',
    ];
    return `| \`${name}\` | ${cells.join(' | ')} |\n`;
  });
  const updated = readPage(PAGE).replace(/(?:^\| `.*\n)+/m, () => rows.join(''));
  await expect(updated).toMatchFileSnapshot(`../../../${PAGE}`);
});
