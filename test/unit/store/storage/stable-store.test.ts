// The two copies of term, vote and identity: restarts, locks, loss or damage of one copy and of
// both.

import {
  appendFileSync,
  cpSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { Level } from 'level';
import { afterEach, describe, expect, it } from 'vitest';
import { crc32 } from '../../../../src/platform/crypto/checksum.js';
import type { Disk } from '../../../../src/platform/files/disk.js';
import { systemDisk } from '../../../../src/platform/files/disk.js';
import { type Clock, systemClock } from '../../../../src/platform/time/clock.js';
import { openLevel } from '../../../../src/store/platform/key-value.js';
import { DATA_FORMAT } from '../../../../src/store/storage/data-format.js';
import { encodeSealed, NO_STATE } from '../../../../src/store/storage/stable-state.js';
import { openStableStore, type StableStore } from '../../../../src/store/storage/stable-store.js';
import { removeTemporaryDirectories, temporaryDirectory } from './store-fixture.js';

afterEach(removeTemporaryDirectories);

const IDENTITY = { clusterId: 'c1', nodeId: 'node-1', uuid: 'u1' };
const notices: Record<string, unknown>[] = [];
afterEach(() => notices.splice(0));

function open(
  directory: string,
  overrides: { disk?: Disk; clock?: Clock } = {},
): Promise<StableStore> {
  return openStableStore({
    directory,
    disk: systemDisk,
    clock: systemClock,
    openKeyValue: openLevel,
    notice: (event, fields) => notices.push({ event, ...fields }),
    ...overrides,
  });
}

/** Creates a directory with two saved votes and closes it. Returns its path. */
async function directoryWithVotes(): Promise<string> {
  const directory = temporaryDirectory();
  const store = await open(directory);
  await store.saveIdentity(IDENTITY);
  await store.saveHardState(6, 'node-3');
  await store.saveHardState(7, 'node-2');
  await store.close();
  return directory;
}

/** Replaces the LevelDB files of `to` by those of `from`. */
function replaceLevelDb(to: string, from: string | null): void {
  const isSeal = (name: string): boolean => name === 'stable.seal';
  for (const name of readdirSync(to)) {
    if (!isSeal(name)) rmSync(`${to}/${name}`, { recursive: true });
  }
  if (from === null) return;
  for (const name of readdirSync(from)) {
    if (!isSeal(name)) cpSync(`${from}/${name}`, `${to}/${name}`, { recursive: true });
  }
}

/** A valid line of the seal as written by a program with this format version. */
function lineOfFormat(format: number): string {
  const line = encodeSealed({ counter: 9, state: NO_STATE });
  expect(line).toMatch(/^HELIOS-STABLE\/\d /);
  const covered = line.replace(/\/\d /, `/${format} `).slice(0, -9);
  return `${covered}${crc32(Buffer.from(covered)).toString(16).padStart(8, '0')}\n`;
}

function formatVersionError(format: number): object {
  const message = new RegExp(`version ${format}; this program reads version ${DATA_FORMAT}`);
  return { code: 'E_FORMAT_VERSION', message: expect.stringMatching(message) };
}

async function expectVoted(directory: string): Promise<void> {
  const store = await open(directory);
  expect(await store.load()).toMatchObject({
    hardState: { term: 7, vote: 'node-2' },
    identity: IDENTITY,
  });
  await store.close();
}

describe('stable store', () => {
  it('starts empty and returns what was saved after a restart', async () => {
    const directory = `${temporaryDirectory()}/raft`;
    const store = await open(directory);
    expect(await store.load()).toEqual(NO_STATE);
    await store.saveHardState(7, 'node-2');
    await store.saveIdentity({ ...IDENTITY, clusterId: '' });
    await store.saveIdentity(IDENTITY);
    await store.saveMembership('node-1=[::1]:7000\nä');
    await store.saveAdmitted();
    const incarnation = await store.bumpIncarnation();
    await store.close();
    const again = await open(directory);
    const found = {
      hardState: { term: 7, vote: 'node-2' },
      identity: IDENTITY,
      incarnation,
      membership: 'node-1=[::1]:7000\nä',
      admitted: true,
      rejoining: false,
    };
    expect(await again.load()).toEqual(found);
    await again.beginRejoin('node-1', 'u2');
    expect(await again.load()).toEqual({
      ...found,
      identity: { ...IDENTITY, uuid: 'u2' },
      admitted: false,
      rejoining: true,
    });
    await again.close();
    expect(notices).toEqual([]);
  });

  it.each([
    ['a kill', { 'MANIFEST-000001': 'half', '000001.dbtmp': 'MANIFEST-000001\n', LOG: '' }],
    ['a power cut', { 'MANIFEST-000001': '', CURRENT: 'MANIFEST-000001\n', '000003.log': '' }],
  ])('starts empty after %s while LevelDB was created', async (_, files) => {
    const directory = temporaryDirectory();
    for (const [name, text] of Object.entries(files)) writeFileSync(`${directory}/${name}`, text);
    const store = await open(directory);
    expect(await store.load()).toEqual(NO_STATE);
    expect(notices).toEqual([]);
    // Otherwise a later start could take the database for an unfinished one.
    expect(readdirSync(directory)).not.toContain('MANIFEST-000001');
    await store.close();
  });

  it('keeps the order of concurrent saves', async () => {
    const directory = temporaryDirectory();
    const store = await open(directory);
    await Promise.all([1, 2, 3, 4, 5].map((term) => store.saveHardState(term, `v${term}`)));
    await store.close();
    const again = await open(directory);
    expect((await again.load()).hardState).toEqual({ term: 5, vote: 'v5' });
    await again.close();
  });

  it('limits the size of its files', async () => {
    const directory = temporaryDirectory();
    const store = await open(directory);
    await store.saveMembership('m'.repeat(9000));
    for (let term = 1; term <= 20; term++) await store.saveHardState(term, '');
    await store.close();
    expect(statSync(`${directory}/stable.seal`).size).toBeLessThan(65_536);
    const again = await open(directory);
    expect((await again.load()).hardState.term).toBe(20);
    await again.close();
    expect(notices).toEqual([]);
  });

  it('never repeats an incarnation, not even after losing all files or when the clock moves back', async () => {
    let now = Date.UTC(2026, 0, 1);
    const clock = { ...systemClock, now: () => now };
    const incarnations: number[] = [];
    for (const step of [1000, -86_400_000, 0, 2 * 86_400_000]) {
      now += step;
      const directory = temporaryDirectory();
      for (let start = 0; start < 2; start++) {
        const store = await open(directory, { clock });
        incarnations.push(await store.bumpIncarnation(), await store.bumpIncarnation());
        await store.close();
      }
      if (step < 0) incarnations.length -= 4;
    }
    expect(new Set(incarnations).size).toBe(incarnations.length);
    expect(Math.max(...incarnations)).toBeLessThan(2 ** 32);
    const store = await open(temporaryDirectory(), { clock });
    const first = await store.bumpIncarnation();
    now -= 86_400_000;
    expect(await store.bumpIncarnation()).toBe(first + 1);
    await store.close();
  });

  it.each([
    { ...IDENTITY, clusterId: 'c2' },
    { ...IDENTITY, nodeId: 'node-9' },
    { ...IDENTITY, uuid: 'u9' },
  ])('refuses another identity: %o', async (other) => {
    const store = await open(temporaryDirectory());
    await store.saveIdentity(IDENTITY);
    await expect(store.saveIdentity(other)).rejects.toMatchObject({ code: 'E_FOREIGN_DATA' });
    expect((await store.load()).identity).toEqual(IDENTITY);
    await store.close();
  });

  it('refuses a second process, names the directory and changes nothing', async () => {
    const directory = temporaryDirectory();
    const store = await open(directory);
    await expect(open(directory)).rejects.toMatchObject({
      code: 'E_LOCKED',
      message: expect.stringContaining(directory),
    });
    await store.saveHardState(7, 'node-2');
    await store.close();
    await (await open(directory)).close();
    expect(notices).toEqual([]);
  });

  it('refuses another format version in either copy, and files of another program', async () => {
    for (const format of [DATA_FORMAT - 1, DATA_FORMAT + 2]) {
      const directory = temporaryDirectory();
      const line = lineOfFormat(format);
      writeFileSync(`${directory}/stable.seal`, line);
      await expect(open(directory)).rejects.toMatchObject(formatVersionError(format));
      rmSync(`${directory}/stable.seal`);
      const level = new Level<string, string>(directory);
      await level.put('state', line);
      await level.close();
      await expect(open(directory)).rejects.toMatchObject(formatVersionError(format));
    }
    const foreign = new Level<string, string>(temporaryDirectory());
    await foreign.put('a', 'b');
    await foreign.close();
    await expect(open(foreign.location)).rejects.toMatchObject({ code: 'E_STABLE' });
  });
});

describe('one copy of the stable state', () => {
  it('is restored from the other when it is missing', async () => {
    const without = await directoryWithVotes();
    rmSync(`${without}/stable.seal`);
    await expectVoted(without);
    expect(notices).toMatchObject([{ copy: `${without}/stable.seal`, found: 'absent' }]);
    replaceLevelDb(without, null);
    await expectVoted(without);
    expect(notices[1]).toMatchObject({ copy: `LevelDB in ${without}`, found: 'absent' });
    await expectVoted(without);
    expect(notices.length).toBe(2);
  });

  it('is still read from LevelDB when a stale initial manifest reappears', async () => {
    const directory = await directoryWithVotes();
    rmSync(`${directory}/stable.seal`);
    writeFileSync(`${directory}/MANIFEST-000001`, '');
    await expectVoted(directory);
  });

  it('may be older than the other without losing a vote', async () => {
    const directory = await directoryWithVotes();
    const before = temporaryDirectory();
    cpSync(directory, before, { recursive: true });
    const store = await open(directory);
    await store.saveHardState(8, 'node-1');
    await store.close();
    const newLevel = temporaryDirectory();
    cpSync(directory, newLevel, { recursive: true });
    for (const older of ['level', 'seal']) {
      const mixed = temporaryDirectory();
      cpSync(older === 'level' ? directory : before, mixed, { recursive: true });
      replaceLevelDb(mixed, older === 'level' ? before : newLevel);
      const again = await open(mixed);
      expect((await again.load()).hardState).toEqual({ term: 8, vote: 'node-1' });
      await again.close();
      expect(notices.splice(0)).toMatchObject([{ found: 'older' }]);
    }
  });

  it('is repaired when the seal file is truncated or has a flipped bit', async () => {
    const directory = await directoryWithVotes();
    const intact = readFileSync(`${directory}/stable.seal`);
    const lines = intact.toString().split('\n').length - 1;
    expect(lines).toBe(4);
    const last = intact.lastIndexOf('\n', intact.length - 2) + 1;
    for (const length of [0, 1, 30, last - 1, last, last + 1, last + 60, intact.length - 1]) {
      writeFileSync(`${directory}/stable.seal`, intact.subarray(0, length));
      await expectVoted(directory);
      writeFileSync(
        `${directory}/stable.seal`,
        Buffer.concat([intact.subarray(0, length), Buffer.alloc(99)]),
      );
      await expectVoted(directory);
    }
    for (const at of [
      0,
      14,
      15,
      20,
      last - 1,
      last,
      last + 14,
      last + 40,
      intact.length - 9,
      intact.length - 1,
    ]) {
      const bytes = Buffer.from(intact);
      bytes[at]! ^= 4;
      writeFileSync(`${directory}/stable.seal`, bytes);
      await expectVoted(directory);
    }
    expect(notices.every(({ copy }) => copy === `${directory}/stable.seal`)).toBe(true);
    expect(readFileSync(`${directory}/stable.seal`).equals(intact.subarray(last))).toBe(true);
  });

  it('is moved aside and recreated when LevelDB cannot be opened', async () => {
    const directory = await directoryWithVotes();
    for (let time = 0; time < 2; time++) {
      const manifest = readdirSync(directory).find((name) => name.startsWith('MANIFEST'))!;
      writeFileSync(`${directory}/${manifest}`, 'x'.repeat(200));
      await expectVoted(directory);
      expect(readFileSync(`${directory}/damaged-leveldb/${manifest}`, 'latin1')).toMatch(/^x+$/);
    }
    expect(
      readdirSync(`${directory}/damaged-leveldb`).filter((n) => n.startsWith('MANIFEST')).length,
    ).toBe(1);
  });
});

describe('both copies of the stable state', () => {
  it('are refused with E_STABLE and not changed when both are damaged', async () => {
    const directory = await directoryWithVotes();
    const seal = `${directory}/stable.seal`;
    const intact = readFileSync(seal);
    const current = readFileSync(`${directory}/CURRENT`);
    writeFileSync(`${directory}/CURRENT`, 'MANIFEST-9');
    for (const damage of [
      () => rmSync(seal),
      () => writeFileSync(seal, ''),
      () => writeFileSync(seal, 'x'.repeat(50)),
      () =>
        writeFileSync(
          seal,
          Buffer.concat([intact.subarray(0, intact.length - 9), Buffer.from('zzzzzzzz\n')]),
        ),
    ]) {
      writeFileSync(seal, intact);
      damage();
      await expect(open(directory)).rejects.toMatchObject({
        code: 'E_STABLE',
        message: expect.stringMatching(/LevelDB: CURRENT names no manifest; and stable.seal/),
      });
    }
    expect(readFileSync(`${directory}/CURRENT`, 'latin1')).toBe('MANIFEST-9');
    writeFileSync(`${directory}/CURRENT`, current);
    writeFileSync(seal, intact);
    await expectVoted(directory);
  });

  it('are refused with E_STABLE when the seal file has a damaged end and LevelDB is not newer', async () => {
    const directory = await directoryWithVotes();
    const behind = temporaryDirectory();
    cpSync(directory, behind, { recursive: true });
    const store = await open(directory);
    await store.saveHardState(8, 'node-1');
    await store.close();
    replaceLevelDb(directory, behind);
    const seal = `${directory}/stable.seal`;
    truncateSync(seal, statSync(seal).size - 3);
    await expectVoted(directory);
    appendFileSync(seal, `${'y'.repeat(80)}\n`);
    await expect(open(directory)).rejects.toMatchObject({ code: 'E_STABLE' });
  });
});

it.each(['recovery', 'duplicate', 'diverged'] as const)(
  'keeps the fence %s and every other mark through a restart',
  async (fence) => {
    const directory = await directoryWithVotes();
    const shutdown = { lastIndex: 9, lastTerm: 7, commitIndex: 8 };
    const clockLag = { ms: 40, measuredAt: 1000 };
    const store = await open(directory);
    await store.saveFence(IDENTITY.uuid, { fence, bootstrapped: true });
    await store.saveShutdown(IDENTITY.uuid, shutdown);
    await store.saveClockLag(IDENTITY.uuid, clockLag);
    await store.close();
    const reopened = await open(directory);
    expect(await reopened.load()).toMatchObject({ fence, bootstrapped: true, shutdown, clockLag });
    await reopened.close();
  },
);
