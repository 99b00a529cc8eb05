// The output of --help and --help-all.

import { describe, expect, it } from 'vitest';
import { helpText } from '../../../src/config/help.js';
import { flagOf, type Program, type Rows } from '../../../src/config/setting.js';
import { infoText } from '../../../src/config/show.js';
import { readCommand } from '../../../src/config/sources.js';
import { POLICY } from '../../../src/mail/policy/settings.js';
import { PROXY } from '../../../src/mail/proxy/settings.js';
import { MAIL } from '../../../src/mail/settings/settings.js';
import { CLUSTER } from '../../../src/programs/cluster/cluster-options.js';
import { ATLASD } from '../../../src/store/settings/atlas-settings.js';

const PROGRAMS: readonly Program<Rows>[] = [ATLASD, MAIL, PROXY, POLICY, CLUSTER];

function outputOf(program: Program<Rows>, flag: string): string {
  const notHelp = (): never => expect.unreachable(`${flag} loads the configuration`);
  return infoText(program, readCommand(program, { argv: [flag], env: {} }, notHelp));
}

function widthOf(text: string): number {
  return Math.max(...text.split('\n').map((line) => line.length));
}

describe.each(PROGRAMS)('$name', (program) => {
  const flags = Object.values(program.rows).map((row) => `  -${flagOf(row)}`);
  const omittedBy = (text: string) =>
    flags.filter((flag) => !new RegExp(`^${flag}\\s`, 'm').test(text));

  it('--help is short, and points to the settings that it omits', () => {
    const text = outputOf(program, '--help');
    expect(text.split('\n').length).toBeLessThanOrEqual(80);
    expect(widthOf(text)).toBeLessThanOrEqual(80);
    expect(text.includes('--help-all')).toBe(omittedBy(text).length > 0);
  });

  it('--help-all lists every setting', () => {
    expect(omittedBy(outputOf(program, '--help-all'))).toEqual([]);
  });

  it.each([60, 80, 120])('wraps at %i columns without losing text', (columns) => {
    const text = helpText(program, true, columns);
    expect(widthOf(text)).toBeLessThanOrEqual(columns);
    expect(widthOf(text)).toBeGreaterThan(columns - 20);
    expect(text.replace(/\s/g, '')).toBe(helpText(program, true, 1000).replace(/\s/g, ''));
  });
});
