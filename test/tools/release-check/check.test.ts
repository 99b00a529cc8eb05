// The runner of the release check, with small shell commands as steps in a scratch repository.

import { execSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { HAS_PROC } from '../../harness/system-features.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { type CheckOptions, ReleaseCheck } from './check.js';
import { chooseSteps, type ReleasePlan, type SelectionFlags } from './selection.js';
import type { Step } from './step.js';

const COMMIT =
  'git -c user.name=t -c user.email=t@example.test commit -q --allow-empty --no-gpg-sign -m change';

let home: string;
let checkout: string;

beforeEach(() => {
  home = temporaryDirectory();
  checkout = join(home, 'checkout');
  mkdirSync(checkout);
  execSync(`git init -q && ${COMMIT}`, { cwd: checkout });
});

afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(home, { recursive: true });
});

/** A step that first appends its name to the file `ran`. */
function step(name: string, command = 'true', more: Partial<Step> = {}): Step {
  return { name, command: `printf ${name} >> ../ran; ${command}`, minutes: 1, ...more };
}

function read(name: string): string {
  return existsSync(join(home, name)) ? readFileSync(join(home, name), 'utf8').trim() : '';
}

async function run(steps: readonly Step[], options: Partial<CheckOptions> = {}) {
  const check = new ReleaseCheck(checkout, home);
  const { signal } = new AbortController();
  await check.run(steps, { again: false, signal, print: () => {}, ...options });
  const { exitCode, lines } = check.summarize(steps);
  return { exitCode, text: lines.join('\n') };
}

/** Commits a change to the file, and returns the name of the commit. */
function change(file: string): string {
  const script = `mkdir -p $(dirname ${file}) && echo >> ${file} && git add -A && ${COMMIT}`;
  execSync(script, { cwd: checkout });
  return execSync('git rev-parse HEAD', { cwd: checkout, encoding: 'utf8' }).slice(0, 12);
}

function chosenNames(plan: ReleasePlan, flags: SelectionFlags): string[] {
  return chooseSteps(new ReleaseCheck(checkout, home), plan, flags).map(({ name }) => name);
}

function isRunning(pid: string): boolean {
  try {
    return !readFileSync(`/proc/${pid}/stat`, 'utf8').includes(') Z ');
  } catch {
    return false;
  }
}

it('runs each step once', async () => {
  const steps = [step('a'), step('b')];
  await run(steps.slice(1));
  expect(new ReleaseCheck(checkout, home).summarize(steps).exitCode).toBe(3);
  expect((await run(steps)).exitCode).toBe(0);
  expect(read('ran')).toBe('ba');
});

it('after a fix, repeats the failed step and those that cover the changed files', async () => {
  const steps = [
    step('c', 'true', { repeatAfter: ['.'] }),
    step('u', 'true', { repeatAfter: ['src/store'] }),
    step('f', 'cat src/mail/fix'),
    step('p'),
  ];
  const first = change('README');
  expect((await run(steps)).exitCode).toBe(1);
  const second = change('src/mail/fix');
  const { exitCode, lines } = new ReleaseCheck(checkout, home).summarize(steps);
  expect(exitCode).toBe(3);
  expect(lines).toContain(`    failed on ${first}, but only a pass carries over`);
  const afterMailFix = await run(steps);
  expect(afterMailFix.exitCode).toBe(0);
  expect(afterMailFix.text).toContain(`failed attempt: ${join(home, first, 'f.1.log')}`);
  expect(read('ran')).toBe('cufp' + 'cf');
  // The store's change is not in the last commit.
  change('src/store/fix');
  const last = change('README');
  const { text } = await run(steps);
  expect(read('ran')).toBe('cufp' + 'cf' + 'cu');
  const commits = text.match(/(?<=^passed +\w +)\w+/gm);
  expect(commits).toEqual([last, last, second, first]);
});

it('counts no pass from another branch, or of another command', async () => {
  change('README');
  await run([step('a')]);
  execSync('git checkout -q HEAD~', { cwd: checkout });
  change('other');
  await run([step('a')]);
  change('other');
  await run([step('a', 'true --more')]);
  expect(read('ran')).toBe('aaa');
});

it('does not let an older pass hide a later failure', async () => {
  const steps = [step('a', '[ ! -e bug ]')];
  await run(steps);
  change('bug');
  await run(steps, { again: true });
  change('README');
  expect((await run(steps)).exitCode).toBe(1);
});

it('runs a drill when its area has changed, and requires it once it has failed', async () => {
  const mail = { ...step('mail', 'false'), repeatAfter: ['src/mail'] };
  const store = { ...step('store'), repeatAfter: ['src/store'] };
  const plan = { required: [step('ci')], drills: [mail, store] };
  const base = change('src/store/file');
  change('src/mail/file');
  expect(chosenNames(plan, {})).toEqual(['ci']);
  expect(chosenNames(plan, { changed: base })).toEqual(['mail']);
  await run(plan.drills);
  change('src/mail/file');
  expect(chosenNames(plan, {})).toEqual(['ci', 'mail']);
  const { lines } = new ReleaseCheck(checkout, home).summarize([], [store]);
  expect(lines.slice(1, 3)).toEqual(['Not required:', expect.stringMatching(/^passed +store/)]);
});

it('continues after a failure, repeats it only on request, and keeps its log', async () => {
  const steps = [step('a', 'cat ../fixed'), step('b')];
  await run(steps);
  writeFileSync(join(home, 'fixed'), '');
  expect((await run(steps)).exitCode).toBe(1);
  expect(read('ran')).toBe('ab');
  const { exitCode, text } = await run(steps, { again: true });
  expect(exitCode).toBe(0);
  expect(readFileSync(/failed attempt: (.*)/.exec(text)![1]!, 'utf8')).toMatch(/^cat: /m);
});

it('lists a missing requirement, and runs the step once it is met', async () => {
  const steps = [step('a', 'false', { needs: [{ what: 'a file', command: 'rm ../file' }] })];
  expect(await run(steps)).toEqual({ exitCode: 3, text: expect.stringContaining('needs a file') });
  expect(read('ran')).toBe('');
  writeFileSync(join(home, 'file'), '');
  expect((await run(steps)).exitCode).toBe(1);
  // The requirement is missing again, which must not erase the failure.
  expect((await run(steps, { again: true })).exitCode).toBe(1);
});

it('lists what a successful step has skipped', async () => {
  const result = await run([step('a', 'echo skipped PHP', { skips: /^skip/ })]);
  expect(result).toEqual({ exitCode: 3, text: expect.stringContaining('skipped PHP') });
});

it('refuses uncommitted changes', async () => {
  writeFileSync(join(checkout, 'new'), '');
  await expect(run([step('a')])).rejects.toThrow('uncommitted changes');
  expect(read('ran')).toBe('');
});

it.each([
  ['a file', 'touch new'],
  ['HEAD', COMMIT],
])('records no result if %s changes during a step', async (_, command) => {
  const before = new ReleaseCheck(checkout, home);
  const steps = [step('a', command)];
  await expect(run(steps)).rejects.toThrow(/uncommitted|moved/);
  expect(before.summarize(steps).lines.at(-1)).toContain('1 pending');
});

it.skipIf(!HAS_PROC)(
  'stops the processes of an interrupted step, and resumes with that step',
  async () => {
    const controller = new AbortController();
    const hang = `[ -e ../pid ] || timeout 100 sh -c 'echo $$ > ../pid; exec sleep 100'; true`;
    const steps = [step('a'), step('b', hang), step('c')];
    const interrupted = run(steps, { signal: controller.signal });
    await eventually('the step starts', async () => read('pid') !== '');
    controller.abort(new Error('interrupted'));
    await expect(interrupted).rejects.toThrow('interrupted');
    await eventually('its process exits', async () => !isRunning(read('pid')));
    expect((await run(steps)).exitCode).toBe(0);
    expect(read('ran')).toBe('abbc');
  },
);

it('fails a step that hangs, even if it then exits with 0', async () => {
  const hang = "trap 'exit 0' TERM; while :; do sleep 0.1; done";
  const result = await run([step('a', hang, { minutes: 0.0005 })]);
  expect(result).toEqual({ exitCode: 1, text: expect.stringContaining('timed out') });
});

it('turns off retries, and ignores a request to test another build', async () => {
  vi.stubEnv('HELIOS_TEST_BUILD', '/elsewhere');
  await run([step('a', 'echo $HELIOS_TEST_RETRY $HELIOS_TEST_BUILD > ../env')]);
  expect(read('env')).toBe('no');
});

it('selects steps by name or by group', () => {
  const plan = { required: ['sim-1', 'sim-2', 'simple'].map((name) => step(name)), drills: [] };
  expect(chosenNames(plan, { only: 'sim-2,sim' })).toEqual(['sim-2', 'sim-1']);
  expect(chosenNames(plan, { skip: 'sim' })).toEqual(['simple']);
  expect(() => chosenNames(plan, { only: 'si' })).toThrow('there is no step "si"');
});

it('selects one step by its full name, although other names start with it', () => {
  const plan = { required: [step('ci'), step('ci-long')], drills: [] };
  expect(chosenNames(plan, { only: 'ci' })).toEqual(['ci']);
  expect(chosenNames(plan, { skip: 'ci' })).toEqual(['ci-long']);
});
