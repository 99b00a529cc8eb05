// The part of the mail simulator in the test suite. It needs a process of its own, because it
// replaces global functions (../runtime/isolation.ts).

import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { IS_SAMPLING } from '../../harness/scale.js';
import { MUTANTS } from './mutants.js';
import { PROBE_PATCHES } from './probes.js';

function simulate(...args: string[]): Promise<{ code: unknown; output: string }> {
  return new Promise((resolve) => {
    execFile(process.execPath, ['test/sim/mail/main.mjs', ...args], (error, stdout, stderr) =>
      resolve({ code: error?.code ?? 0, output: stdout + stderr }),
    );
  });
}

function missedProbes(output: string): string[] {
  const names = /^never hit: (.*)$/m.exec(output)![1]!;
  return names === 'none' ? [] : names.split(', ');
}

// CI gives these tests only the CPU time that other tests leave.
describe('the mail simulator', { timeout: 3_600_000 }, () => {
  it('passes every scenario and 20 random runs, which together hit every probe', async () => {
    const [scenarios, seeds] = await Promise.all([
      simulate('--scenario', ''),
      simulate('--seeds', '20'),
    ]);
    expect(scenarios.output).toMatch(/^\d\d+ scenarios, 0 failed$/m);
    expect(seeds.output).toContain('\n20 seeds, 0 failed');
    expect([scenarios.code, seeds.code]).toEqual([0, 0]);
    const missed = missedProbes(seeds.output);
    expect(missedProbes(scenarios.output).filter((name) => missed.includes(name))).toEqual([]);
  });

  // On day 28, a dead address shares its message with one that is greylisted for 30 minutes.
  it('finds Helios as good as a plain MTA on random ordinary days', async () => {
    const { code, output } = await simulate('--ordinary', '--from', '26', '--seeds', '3');
    expect(output).toContain('\n3 seeds, 0 failed');
    expect(code).toBe(0);
  });

  it.skipIf(IS_SAMPLING)('repeats a random run exactly', async () => {
    const { code, output } = await simulate('--from', '21', '--seeds', '2', '--twice');
    expect(output).toContain('\n2 seeds, 0 failed');
    expect(code).toBe(0);
  });

  it.skipIf(IS_SAMPLING)('catches planted faults', async () => {
    const names = 'final-dot-ignores-the-lease,bounce-is-not-enqueued';
    const { code, output } = await simulate('--mutants', '--mutant', names, '--seeds', '3');
    expect(output).toContain('2 mutants, alive: none');
    expect(code).toBe(0);
  });

  it('has mutants and probes that each patch exactly one place', () => {
    const wrong = [...MUTANTS, ...PROBE_PATCHES].filter(
      ({ file, from }) => readFileSync(`src/${file}`, 'utf8').split(from).length !== 2,
    );
    expect(wrong.map(({ name }) => name)).toEqual([]);
  });
});
