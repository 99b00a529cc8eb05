// Damages a backup location at random. `backup verify` must succeed exactly if `restore` accepts the
// location without a warning, and every finished backup restores to the end in `backup list`.

import {
  cpSync,
  existsSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { systemDisk } from '../../../src/platform/files/disk.js';
import { Directory } from '../../../src/store/backup/directory.js';
import { isMarker, parseSegmentFiles } from '../../../src/store/backup/names.js';
import { archiveLog, writeBackup } from '../../../src/store/backup/write-backup.js';
import { Rng } from '../../../src/store/base/rng.js';
import { tries } from '../../harness/scale.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { NodeGroup } from '../store/replica/in-process-nodes.js';
import { cli } from './run-cli.js';

const root = temporaryDirectory();
const env = { HELIOS_BACKUP_IDENTITY_FILE: join(root, 'key') };
/** The log index at which each key was written. */
const written: number[] = [];

const DAMAGES = {
  missing: (file: string) => rmSync(file),
  empty: (file: string) => truncateSync(file),
  truncated: (file: string, rng: Rng) => truncateSync(file, rng.below(statSync(file).size || 1)),
  'unfinished file': (file: string) =>
    renameSync(file, join(dirname(file), `temp-0-${basename(file)}`)),
  'unfinished backup': (file: string) =>
    rmSync(join(dirname(file), 'backup.json'), { force: true }),
};

// Three backups with archived logs. The second is encrypted.
beforeAll(async () => {
  const { out: recipient } = await cli(['backup', 'keygen', env.HELIOS_BACKUP_IDENTITY_FILE]);
  const group = await NodeGroup.start(1);
  const { client, components } = group.nodes[0]!;
  const write = async (): Promise<void> => {
    await client.set(`key-${written.length}`, '1');
    written.push(components.machine.appliedIndex);
  };
  for (const number of [0, 1, 2]) {
    await write();
    const copy = await components.copies.begin();
    let backup = await writeBackup(new Directory(systemDisk, join(root, 'intact')), copy, {
      now: () => Date.now() + number * 1_000,
      random: (length) => Buffer.alloc(length, number),
      recipients: number === 1 ? [recipient] : [],
    }).finally(() => copy.close());
    for (let segment = 0; segment < 2; segment++) {
      await write();
      await write();
      const log = components.copies.follow(backup.last.index);
      backup = await archiveLog(backup, log).finally(() => log.close());
    }
  }
  await group.stop();
});
afterAll(() => rmSync(root, { recursive: true }));

const pathsIn = (directory: string): string[] =>
  readdirSync(directory)
    .sort()
    .map((name) => join(directory, name));

/** False if `restore` refuses or warns of a loss. It must restore every key up to the listed end. */
async function restores(from: string): Promise<boolean> {
  const dataDir = join(root, 'restored');
  rmSync(dataDir, { recursive: true, force: true });
  const { code, out, error } = await cli(['restore', '--from', from, '--data-dir', dataDir], env);
  if (code !== 0) return false;
  const listed: { index: number }[] = JSON.parse(
    (await cli(['--json', 'backup', 'list', '--from', from])).out,
  );
  const end = Math.max(...listed.map(({ index }) => index));
  expect(out).toContain(
    `Restored ${written.filter((index) => index <= end).length} keys at index ${end} `,
  );
  return !error.includes('is damaged');
}

it.each([
  [0, 1, true],
  [0, 2, false],
  [1, 2, false],
])('backup %i without its last %i log files passes for intact: %s', async (at, lost, isIntact) => {
  const from = join(root, `tail-${at}-${lost}`);
  cpSync(pathsIn(join(root, 'intact'))[at]!, from, { recursive: true });
  const files = parseSegmentFiles(await new Directory(systemDisk, from).files(''));
  for (const { name } of files.slice(-lost)) rmSync(join(from, name));
  expect(await restores(from)).toBe(isIntact);
  expect(existsSync(join(root, 'restored/appendonlydir'))).toBe(isIntact);
  expect((await cli(['backup', 'verify', '--from', from], env)).code).toBe(isIntact ? 0 : 1);
});

it.each(Array.from({ length: tries(160) }, (_, seed) => seed))(
  'verify agrees with restore, seed %i',
  async (seed) => {
    const rng = new Rng(seed);
    const pick = <T>(items: readonly T[]): T => items[rng.below(items.length)]!;
    const location = join(root, `seed-${seed}`);
    cpSync(join(root, 'intact'), location, { recursive: true });
    for (let count = rng.below(3); count > 0; count--)
      rmSync(pick(pathsIn(location)), { recursive: true });
    const damages = Array.from({ length: pick([1, 1, 2, 3]) }, () => {
      const [kind, damage] = pick(Object.entries(DAMAGES));
      const files = pathsIn(pick(pathsIn(location)));
      const file = pick(files.filter((path) => !isMarker(basename(path))));
      damage(file, rng);
      return `${kind}: ${file}`;
    }).join('\n');

    let isRestorable = await restores(location);
    for (const backup of pathsIn(location).filter((path) => existsSync(`${path}/backup.json`)))
      isRestorable &&= await restores(backup);
    const verify = async (...flags: string[]) =>
      (await cli(['backup', 'verify', '--from', location, ...flags], env)).code;
    expect(await verify(), damages).toBe(isRestorable ? 0 : 1);
    // The schedule and `doctor` have only the metadata.
    expect(await verify('--metadata-only'), damages).toBe(isRestorable ? 0 : 1);
  },
);
