// Sequences of `deploy` modes, faults and repeats on a model of the hosts. Status 0 must mean that
// the hosts have the release and the data that were asked for; sequence.ts checks every run.

import { cpSync, readdirSync, rmSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { Rng } from '../../../../src/store/base/rng.js';
import { tries } from '../../../harness/scale.js';
import { Operator, SINGLE, THREE } from '../operator.js';
import { FROM, FROM_AT, Sequence } from '../sequence.js';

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
const LAYOUTS = [THREE, SINGLE, THREE, `D E ${THREE}`];
const HOST_SETS = [[0], [2], [0, 1], undefined, undefined];
const RUNS = 12;
/** A restore makes about this many changes to each host. */
const CHANGES_MAX = 120;

let sequence: Sequence;
const statusOf = async (mode: string) => (await sequence.deploy(mode)).code;

export function testSequences(): void {
  const seeds = Array.from({ length: tries(40) }, (_, seed) => seed);
  it.each(seeds)('reports only true success, seed %i', async (seed) => {
    const rng = new Rng(seed);
    const pick = <T>(items: readonly T[]): T => items[rng.below(items.length)]!;
    sequence = new Sequence(await Operator.create(LAYOUTS[seed % LAYOUTS.length]!));
    const events = Object.keys(sequence.events) as (keyof Sequence['events'])[];
    const habit = pick(RESTORES);
    let mode = pick(['', FROM]);
    expect(await statusOf(mode)).toBe(0);
    for (let run = 0; run < RUNS; run++) {
      if (rng.below(2) === 0) sequence.cause('write');
      for (let count = rng.below(3); count > 0; count--)
        sequence.cause(pick(events), pick(HOST_SETS));
      mode = pick([mode, habit, pick(MODES), pick(MODES)]);
      const changes = rng.below(CHANGES_MAX * sequence.hosts.length);
      await sequence.deploy(mode, rng.below(4) === 0 ? changes : Infinity);
    }
    // The way out stays open.
    sequence.cause('restart without data');
    expect(await statusOf(`${FROM} --force`)).toBe(0);
  });
}

export function testRepeatedRestores(): void {
  describe.each(['0.8.0', 'this version'])('after a restore by %s', (version) => {
    async function drill(mode: string, layout = SINGLE): Promise<void> {
      sequence = new Sequence(await Operator.create(layout));
      expect(await statusOf(mode)).toBe(0);
      for (const { files } of version === '0.8.0' ? sequence.hosts : []) {
        const path = '/var/lib/helios-deploy/restore.json';
        files.put(path, JSON.stringify({ ...JSON.parse(files.text(path)), origins: undefined }));
      }
      sequence.cause('write');
    }

    it('a repeat keeps later writes, until the hosts restart empty', async () => {
      await drill(FROM);
      expect(await statusOf(FROM)).toBe(0);
      sequence.cause('restart without data');
      expect(await statusOf(FROM)).toBe(0);
    });

    it('a repeat needs --force for a newer backup', async () => {
      await drill(FROM);
      sequence.cause('extend the source');
      expect(await sequence.deploy(FROM)).toMatchObject({
        code: 1,
        error: expect.stringMatching(/has newer data.*--force/s),
      });
      expect(await statusOf(`${FROM} --force`)).toBe(0);
    });

    it('a repeat with --at ignores a newer backup, and needs no source', async () => {
      await drill(FROM_AT);
      sequence.cause('extend the source');
      expect(await statusOf(FROM_AT)).toBe(0);
      rmSync(sequence.sourcePath, { recursive: true });
      expect(await statusOf(FROM_AT)).toBe(0);
    });

    it('a repeat does not replace the only surviving copy', async () => {
      await drill(FROM_AT, THREE);
      sequence.cause('lose hosts', [0, 1]);
      expect(await statusOf(FROM_AT)).toBe(1);
    });
  });

  it('a repeat stops at a damaged newer backup, unless that is accepted', async () => {
    sequence = new Sequence(await Operator.create(SINGLE));
    const source = sequence.sourcePath;
    await sequence.deploy(FROM);
    const newer = `${source}/2999-01-01T000000Z-abcdef`;
    cpSync(`${source}/${readdirSync(source)[0]}/backup.json`, `${newer}/backup.json`);
    expect(await statusOf(FROM)).toBe(1);
    expect(await statusOf(`${FROM} --accept-older`)).toBe(0);
  });

  it("a restore names the lost cluster's later backup", async () => {
    sequence = new Sequence(await Operator.create(SINGLE));
    const warning = 'may have later writes than --from';
    await sequence.deploy('');
    expect((await sequence.deploy(FROM)).error).not.toContain(warning);
    for (const event of ['write', 'back up', 'lose hosts'] as const) sequence.cause(event);
    expect((await sequence.deploy(FROM)).error).toContain(warning);
  });

  it('a resumed restore protects the writes of a cluster that it never stopped', async () => {
    sequence = new Sequence(await Operator.create(SINGLE));
    const { results } = sequence.hosts[0]!;
    await sequence.deploy('');
    results.set('systemctl disable', [1, '']);
    expect(await statusOf(FROM)).toBe(3);
    results.clear();
    sequence.cause('write');
    expect(await statusOf(FROM)).toBe(1);
  });
}
