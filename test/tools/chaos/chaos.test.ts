// A short run of `npm run tool -- chaos` with real daemons, clients and faults. A second run with
// daemons that are broken on purpose shows that the checkers find errors.

import { rmSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { type ProcessResult, runCompiled } from '../../harness/programs.js';
import { eventually } from '../../harness/waiting.js';
import { parseOptions } from './options.js';

const RUN_MS_MAX = 300_000;

function chaos(...args: string[]): Promise<ProcessResult> {
  return runCompiled('tools/chaos/main', args, RUN_MS_MAX);
}

function numberAfter(name: string, output: string): number {
  return Number(new RegExp(`^${name} +(\\d+)`, 'm').exec(output)?.[1]);
}

describe('npm run tool -- chaos', () => {
  it('finds no anomalies while nodes and links fail', { timeout: RUN_MS_MAX }, async () => {
    const { code, output } = await chaos(
      '--minutes',
      '0.15',
      '--epoch',
      '9',
      '--faults',
      'fast',
      '--hold',
      '2',
      '--seed',
      '11',
    );
    expect(code, output).toBe(0);
    expect(numberAfter('acknowledged', output)).toBeGreaterThan(50);
    for (const name of ['lost', 'duplicated', 'stale', 'other anomalies', 'parts undecided']) {
      expect(numberAfter(name, output), output).toBe(0);
    }
  });

  it('finds stale reads when nodes do not ask the leader', { timeout: RUN_MS_MAX }, async () => {
    // Retry: on a busy machine, one run may send too few requests to hit a stale read.
    const findErrors = async (): Promise<ProcessResult | null> => {
      const options = ['--minutes', '0.1', '--epoch', '6', '--faults', 'none'];
      const ended = await chaos(...options, '--sabotage', 'local-reads');
      return ended.code === 0 ? null : ended;
    };
    const { code, output } = await eventually('errors', findErrors, RUN_MS_MAX / 2);
    expect(code, output).toBe(1);
    expect(numberAfter('stale', output), output).toBeGreaterThan(0);
    expect(numberAfter('other failures', output), output).toBe(0);
    const [, kept] = /^wrong; .*, see (\S+)$/m.exec(output)!;
    rmSync(kept!, { recursive: true });
  });
});

describe('the options of npm run tool -- chaos', () => {
  it.each([
    [['--minutes', 'x'], /--minutes takes a number/],
    [['--nodes', '2'], /--nodes takes a number from 3/],
    [['--faults', 'kill,flood'], /"flood" is none of kill, /],
    [['--sabotage', 'x'], /--sabotage takes one of none, local-reads/],
    [['--speed', '1'], /Unknown option '--speed'/],
  ])('%j are refused with a reason', (args, reason) => {
    expect(() => parseOptions(args)).toThrow(reason);
  });

  it('have defaults', () => {
    const { minutes, nodes, faults } = parseOptions([]);
    expect([minutes, nodes]).toEqual([1, 3]);
    expect(faults.length).toBeGreaterThan(10);
  });
});
