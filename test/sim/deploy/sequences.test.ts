// Sequences of `deploy` modes, faults and repeats on a model of the hosts. Status 0 must mean that
// the hosts have the release and the data that were asked for; operator.ts checks every run.

import { cpSync, readdirSync, rmSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { Rng } from '../../../src/base/rng.js';
import { restoreData } from '../../../src/cli/restore/restore.js';
import { hasPrograms } from '../../harness/programs.js';
import { tries } from '../../harness/scale.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { cli } from '../../integration/cli/run-cli.js';
import { FROM, FROM_AT, Operator } from './operator.js';
import { ADDRESSES } from './workstation.js';

const RESTORES = ['--restore', FROM, FROM_AT];
const MODES = [
  '',
  '',
  '--keep-release',
  '--restart',
  '--rollback',
  '--finalize',
  '--allow-empty',
  '--uninstall',
  '--uninstall --delete-data',
  `${FROM} --force --dry-run`,
  ...RESTORES,
  ...RESTORES.map((mode) => `${mode} --force`),
];
const HOST_SETS = [[0], [2], [0, 1], [0, 1, 2], [0, 1, 2], [0, 1, 2]];
const RUNS = 12;
/** A restore makes this many changes to three hosts. */
const CHANGES_MAX = 19;

describe.skipIf(!hasPrograms('openssl'))('deploy on model hosts', () => {
  let root: string;
  let operator: Operator;
  const statusOf = async (mode: string) => (await operator.deploy(mode)).code;

  beforeAll(async () => {
    root = temporaryDirectory();
    await cli(['init', ...ADDRESSES, '--backup-to=/srv/backups', `--dir=${root}/template`]);
  });
  beforeEach(({ task }) => {
    vi.useFakeTimers({ toFake: ['Date'], now: Math.ceil(Date.now() / 1_000) * 1_000 });
    cpSync(`${root}/template`, `${root}/${task.id}`, { recursive: true });
    operator = new Operator(`${root}/${task.id}`);
  });
  afterEach(({ task }) => {
    if (task.result?.state === 'fail')
      process.stdout.write(`${task.name}\n${operator.trace.join('\n')}\n`);
    vi.restoreAllMocks();
    vi.useRealTimers();
  });
  afterAll(() => rmSync(root, { recursive: true }));

  it.each(Array.from({ length: tries(60) }, (_, seed) => seed))(
    'reports only true success, seed %i',
    async (seed) => {
      const rng = new Rng(seed);
      const pick = <T>(items: readonly T[]): T => items[rng.below(items.length)]!;
      const events = Object.keys(operator.events) as (keyof Operator['events'])[];
      const habit = pick(RESTORES);
      let mode = pick(['', FROM]);
      expect(await statusOf(mode)).toBe(0);
      for (let run = 0; run < RUNS; run++) {
        if (rng.below(2) === 0) operator.cause('write');
        for (let count = rng.below(3); count > 0; count--)
          operator.cause(pick(events), pick(HOST_SETS));
        mode = pick([mode, habit, pick(MODES), pick(MODES)]);
        await operator.deploy(mode, rng.below(5) === 0 ? rng.below(CHANGES_MAX) : Infinity);
      }
      // The way out stays open.
      operator.cause('restart without data');
      expect(await statusOf(`${FROM} --force`)).toBe(0);
    },
  );

  describe.each(['0.8.0', 'this version'])('after a restore by %s', (version) => {
    async function drill(mode: string): Promise<void> {
      expect(await statusOf(mode)).toBe(0);
      for (const { record } of version === '0.8.0' ? operator.site.hosts : [])
        Reflect.deleteProperty(record!, 'origins');
      operator.cause('write');
    }

    it('a repeat keeps later writes, until the hosts restart empty', async () => {
      await drill(FROM);
      expect(await statusOf(FROM)).toBe(0);
      operator.cause('restart without data');
      expect(await statusOf(FROM)).toBe(0);
    });

    it('a repeat needs --force for a newer backup', async () => {
      await drill(FROM);
      operator.cause('extend the source');
      expect(await operator.deploy(FROM)).toMatchObject({
        code: 1,
        error: expect.stringMatching(/has newer data.*--force/s),
      });
      expect(await statusOf(`${FROM} --force`)).toBe(0);
    });

    it('a repeat with --at ignores a newer backup, and needs no source', async ({ task }) => {
      await drill(FROM_AT);
      operator.cause('extend the source');
      expect(await statusOf(FROM_AT)).toBe(0);
      rmSync(`${root}/${task.id}-source`, { recursive: true });
      expect(await statusOf(FROM_AT)).toBe(0);
    });

    it('a repeat does not replace the only surviving copy', async () => {
      await drill(FROM_AT);
      operator.cause('lose hosts', [0, 1]);
      expect(await statusOf(FROM_AT)).toBe(1);
    });
  });

  it('a repeat stops at a damaged newer backup, unless that is accepted', async ({ task }) => {
    const source = `${root}/${task.id}-source`;
    await operator.deploy(FROM);
    const newer = `${source}/${operator.site.newBackupName()}`;
    cpSync(`${source}/${readdirSync(source)[0]}/backup.json`, `${newer}/backup.json`);
    expect(await statusOf(FROM)).toBe(1);
    expect(await statusOf(`${FROM} --accept-older`)).toBe(0);
  });

  it("a restore names the lost cluster's later backup", async () => {
    const warning = 'may have later writes than --from';
    await operator.deploy('');
    expect((await operator.deploy(FROM)).error).not.toContain(warning);
    for (const event of ['write', 'back up', 'lose hosts'] as const) operator.cause(event);
    expect((await operator.deploy(FROM)).error).toContain(warning);
  });

  it('a resumed restore protects the writes of a cluster that it never stopped', async () => {
    await operator.deploy('');
    await operator.deploy(FROM, 3);
    operator.cause('write');
    expect(await statusOf(FROM)).toBe(1);
  });

  it('a restore warns of clear text only if the backup is encrypted', async () => {
    expect((await operator.deploy(FROM)).error).not.toContain('clear text');
    const load = vi.mocked(restoreData).getMockImplementation()!;
    vi.mocked(restoreData).mockImplementation(async (...args) => ({
      ...(await load(...args)),
      recipients: ['age1key'],
    }));
    expect((await operator.deploy(`${FROM} --force --dry-run`)).error).toMatch(
      /clear text.*age1key/,
    );
  });

  it('an upgrade can be rolled back, repeated and finalized', async () => {
    await operator.deploy(FROM);
    operator.cause('update the workstation');
    for (const mode of ['', '--rollback', '--keep-release', '', '--finalize --keep-release'])
      expect(await statusOf(mode)).toBe(0);
  });
});
