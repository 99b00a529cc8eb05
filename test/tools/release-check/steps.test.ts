// The steps of the release check agree with the tools that they call.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { MUTANTS } from '../../sim/mutants.js';
import { verdictOf } from '../ci/verdict.js';
import { releaseSteps } from './steps.js';

const TOOL_NAME = /(?<=tool -- )[\w-]+/g;
const steps = releaseSteps('1.0.0');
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
  // CI runs the scenarios.
  expect(drills.filter((name) => !called.includes(name))).toEqual(['scenarios']);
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

it('another version gets other seeds', () => {
  const sweepOf = (version: string) => releaseSteps(version).find(({ name }) => name === 'sim-1');
  expect(sweepOf('1.0.1')).not.toEqual(sweepOf('1.0.0'));
});
