// The steps of the release check agree with the tools that they call.

import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { MUTANTS } from '../../sim/mutants.js';
import { verdictOf } from '../ci/verdict.js';
import { drills } from './drills.js';
import { requiredSteps, seedOf } from './steps.js';

const TOOL_NAME = /(?<=tool -- )[\w-]+/g;
const required = requiredSteps(1);
const steps = [...required, ...drills(1)];
const script = steps
  .flatMap(({ command, needs = [] }) => [command, ...needs.map((need) => need.command)])
  .join('\n');
const called: readonly string[] = script.match(TOOL_NAME)!;

it('steps have distinct names and valid shell syntax', () => {
  expect(new Set(steps.map(({ name }) => name)).size).toBe(steps.length);
  execFileSync('bash', ['-n'], { input: script });
});

it('steps call only existing tools, and every drill', () => {
  const help = execFileSync(process.execPath, ['scripts/tool.mjs'], { encoding: 'utf8' });
  const toolsIn = (text: string): string[] => text.match(/(?<=^ {2})\S+/gm)!;
  expect(called.filter((name) => !toolsIn(help).includes(name))).toEqual([]);
  const drills = toolsIn(help.split('\nBenchmarks')[0]!);
  // CI runs the scenarios, and the bounce collection is not part of the repository.
  expect(drills.filter((name) => !called.includes(name))).toEqual(['scenarios', 'bounce-corpus']);
});

it('a test that CI skips is either run by a step or reported', () => {
  const deferredTo = readFileSync('test/tools/ci/skips.ts', 'utf8').match(TOOL_NAME)!;
  expect(deferredTo.filter((name) => !called.includes(name))).toEqual([]);
  const files = ['e2e/dashboard-faults.test.ts', 'e2e/smtp/real-rspamd.test.ts'];
  const results = files.map((file) => ({ file, name: 'a test', status: 'skipped' as const }));
  const reported = verdictOf(results, []).lines.filter((line) => steps[0]!.skips!.test(line));
  expect(reported).toEqual([expect.stringContaining('real-rspamd')]);
});

it('every mutant is in exactly one step', () => {
  const hunted = script.match(/(?<=--mutant )\S+/g)!.flatMap((names) => names.split(','));
  expect(hunted.sort()).toEqual(MUTANTS.map(({ name }) => name).sort());
});

it('the required steps are estimated at two and a half hours or less', () => {
  expect(required.reduce((sum, { minutes }) => sum + minutes, 0)).toBeLessThanOrEqual(150);
});

it('the paths that steps cover exist', () => {
  const paths = new Set(steps.flatMap(({ repeatAfter = [] }) => repeatAfter));
  expect([...paths].filter((path) => !existsSync(path))).toEqual([]);
});

it('another version gets other seeds', () => {
  const sweepOf = (version: string) =>
    requiredSteps(seedOf(version)).find(({ name }) => name === 'sim-1');
  expect(sweepOf('1.0.1')).not.toEqual(sweepOf('1.0.0'));
});
