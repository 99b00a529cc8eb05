// Restores a backup as the first node of a new cluster. A restore is atomic, and works from every
// file type and from copies taken at any moment.

import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { cp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { silentLogger } from '../../../../src/observe/logger.js';
import type { Disk } from '../../../../src/platform/files/disk.js';
import { FEATURE_LEVEL } from '../../../../src/store/commands/spec.js';
import { openMember } from '../../../../src/store/member/boot/open-member.js';
import { type RestoreReport, restoreBackup } from '../../../../src/store/offline/restore.js';
import { systemPlatform } from '../../../../src/store/platform/platform.js';
import { allCommands } from '../../../../src/store/server/commands/registry.js';
import { DATA_FORMAT } from '../../../../src/store/storage/data-format.js';
import { segmentHeader } from '../../../../src/store/storage/segment.js';
import { memberConfig } from '../../../harness/settings.js';
import { limitedDisk } from '../../../unit/store/storage/limited-disk.js';
import { NodeGroup } from '../replica/in-process-nodes.js';

const root = mkdtempSync(join(tmpdir(), 'helios-restore-'));
afterAll(() => rmSync(root, { recursive: true, force: true }));
const image = join(root, 'image');
const log = join(image, 'appendonlydir');
let sha = '';
let uuid = '';

beforeAll(async () => {
  const group = await NodeGroup.start(1, ['-snapshot-min-interval=1h']);
  try {
    const { client, components, dataDir } = group.nodes[0]!;
    await client.set('a', '1');
    sha = String(await client.script('LOAD', 'return 7'));
    await client.config('SET', 'maxmemory-samples', '9');
    await client.save();
    await client.set('b', '2');
    await client.set('short', 'x', 'PX', 1);
    uuid = components.supervisor.members.status().uuid;
    cpSync(dataDir, image, { recursive: true });
  } finally {
    await group.stop();
  }
});

let directoryCount = 0;
const newDirectory = (): string => join(root, `new-${directoryCount++}`);

function restore(from: string, dataDir: string, disk?: Disk): Promise<RestoreReport> {
  const platform = disk === undefined ? systemPlatform : { ...systemPlatform, disk };
  return restoreBackup({
    from,
    dataDir,
    platform,
    nodeId: 'node-1',
    skipEntry: [],
    env: () => undefined,
    moment: null,
    commands: allCommands,
    logger: silentLogger,
  });
}

/** Opens the directory as a node would at startup, and returns its state. */
async function contentsOf(dataDir: string) {
  const opened = await openMember({
    config: memberConfig(dataDir, true),
    commands: allCommands,
    level: FEATURE_LEVEL,
    platform: systemPlatform,
    logger: silentLogger,
    fatal: () => {},
  });
  const { machine, snapshot } = opened;
  const [database] = machine.keyspace.databases;
  const value = (key: string): string => String(database!.peek(key, machine.time) ?? '');
  const found = {
    uuid: opened.uuid,
    membership: snapshot?.membership,
    index: machine.appliedIndex,
    parts: machine.dumpState().parts,
    keys: machine.keyspace.size,
    value,
  };
  await opened.store.close();
  await opened.stable.close();
  return found;
}

function fileWithSuffix(directory: string, end: string): string {
  return join(directory, readdirSync(directory).find((name) => name.endsWith(end))!);
}

/** Returns a copy of the log with `change` applied. */
function changedLog(change: (directory: string) => void): string {
  const directory = newDirectory();
  cpSync(log, directory, { recursive: true });
  change(directory);
  return directory;
}

describe('a restored directory', () => {
  it.each([
    ['a data directory', () => image],
    ['an appendonlydir', () => log],
  ])('has the data and a new identity: %s', async (_, from) => {
    const dataDir = newDirectory();
    const report = await restore(from(), dataDir);
    const found = await contentsOf(dataDir);
    expect(report).toMatchObject({ keys: 2, index: found.index, from: from(), endsEarly: false });
    expect(report).toMatchObject({ cutBytes: 0, libraries: [], plain: null });
    expect([found.value('a'), found.value('b'), found.keys]).toEqual(['1', '2', 2]);
    expect(found.parts).toMatchObject({
      'helios-part-origins': [],
      'helios-part-settings': [['maxmemory-samples', '9']],
    });
    expect(JSON.stringify(found.parts['helios-part-scripts'])).toContain('return 7');
    expect(sha).toHaveLength(40);
    expect(found.uuid).not.toBe(uuid);
    const { voters, roster } = found.membership!;
    expect([voters, roster.members[0]!.uuid, roster.removed]).toEqual([['node-1'], found.uuid, []]);
  });

  it('has the state of the snapshot, if there is only a base file', async () => {
    const dataDir = newDirectory();
    await restore(fileWithSuffix(log, '.base.rdb'), dataDir);
    const found = await contentsOf(dataDir);
    expect([found.value('a'), found.value('b')]).toEqual(['1', '']);
    expect(JSON.stringify(found.parts['helios-part-scripts'])).toContain('return 7');
  });

  it('has a membership even if the log of the backup was empty', async () => {
    const empty = mkdtempSync(join(root, 'empty-'));
    writeFileSync(join(empty, 'appendonly.aof.1.incr.aof'), segmentHeader(1, 'somebody'));
    const dataDir = newDirectory();
    expect(await restore(empty, dataDir)).toMatchObject({ keys: 0, index: 1 });
    expect((await contentsOf(dataDir)).membership!.voters).toEqual(['node-1']);
  });

  it('omits a partially copied write', async () => {
    const intactReport = await restore(log, newDirectory());
    const torn = changedLog((copy) => {
      const segment = readdirSync(copy)
        .filter((name) => name.endsWith('.incr.aof'))
        .sort()
        .at(-1)!;
      appendFileSync(join(copy, segment), `#HELIOS/${DATA_FORMAT} crc=12`);
    });
    expect(await restore(torn, newDirectory())).toEqual({
      ...intactReport,
      from: torn,
      cutBytes: 16,
    });
  });
});

describe('a backup', () => {
  it('is not modified by a restore', async () => {
    const writes: string[] = [];
    const disk = new Proxy(systemPlatform.disk, {
      get(target, name: keyof Disk) {
        const method = target[name] as (...args: unknown[]) => unknown;
        return (path: string, ...args: unknown[]) => {
          const reads = /^(?:readFile|list|exists)$/.test(name);
          const { readOnly } = (args[0] ?? {}) as { readOnly?: boolean };
          if (path.startsWith(image) && !reads && readOnly !== true) writes.push(`${name} ${path}`);
          return method(path, ...args);
        };
      },
    });
    const before = readdirSync(image, { recursive: true });
    await restore(image, newDirectory(), disk);
    expect(writes).toEqual([]);
    expect(readdirSync(image, { recursive: true })).toEqual(before);
  });

  it.each<[string, () => string, RegExp]>([
    [
      'that does not exist',
      () => join(root, 'nothing'),
      /does not exist\. Expected a data directory/,
    ],
    ['without data', () => mkdtempSync(join(root, 'empty-')), /has no such data\. Expected/],
    [
      'that is one segment',
      () => fileWithSuffix(log, '.incr.aof'),
      /is only a part of a log\. Expected/,
    ],
    [
      'that is another file',
      () => join(image, 'raft/stable.seal'),
      /is not an RDB file.*\. Expected/,
    ],
    [
      'with a damaged base',
      () =>
        changedLog((copy) => {
          const base = fileWithSuffix(copy, '.base.rdb');
          const bytes = readFileSync(base);
          bytes[bytes.length - 20]! ^= 1;
          writeFileSync(base, bytes);
        }),
      /base\.rdb is damaged/,
    ],
    [
      'with an incomplete base',
      () => changedLog((copy) => truncateSync(fileWithSuffix(copy, '.base.rdb'), 300)),
      /base\.rdb is damaged/,
    ],
    [
      'without the base that the log continues',
      () =>
        changedLog((copy) => {
          rmSync(fileWithSuffix(copy, '.base.rdb'));
          rmSync(join(copy, 'appendonly.aof.1.incr.aof'));
        }),
      /the log is damaged/,
    ],
  ])('%s is refused, and nothing is written', async (_, from, message) => {
    const dataDir = newDirectory();
    await expect(restore(from(), dataDir)).rejects.toThrow(message);
    expect(existsSync(dataDir)).toBe(false);
  });

  it('is not restored to a directory with other files', async () => {
    const dataDir = newDirectory();
    mkdirSync(join(dataDir, 'lost+found'), { recursive: true });
    await restore(log, dataDir);
    await expect(restore(log, dataDir)).rejects.toThrow(/is not empty \(.*Choose a new directory/);
  });

  it('that was copied while snapshots replaced files is complete or refused', async () => {
    const group = await NodeGroup.start(1, ['-log-history-size=0', '-snapshot-interval-cmds=0']);
    let copies = 0;
    try {
      const { client, dataDir } = group.nodes[0]!;
      for (let round = 0; copies < 10; round++) {
        await client.set('round', String(round));
        const saving = client.save();
        await new Promise((resolve) => setTimeout(resolve, round % 7));
        const copy = newDirectory();
        try {
          const filter = (path: string): boolean => !path.includes('/temp-');
          await cp(join(dataDir, 'appendonlydir'), copy, { recursive: true, filter });
        } catch {
          await saving;
          continue;
        }
        await saving;
        const restored = newDirectory();
        await restore(copy, restored);
        expect((await contentsOf(restored)).value('round')).toBe(String(round));
        copies++;
      }
    } finally {
      await group.stop();
    }
  });
});

it('a restore that is killed at any step leaves no directory that starts without the data', async () => {
  const outcomes = new Set<string>();
  for (let limit = 0; !outcomes.has('finished'); limit++) {
    const dataDir = newDirectory();
    let kill: () => void = () => {};
    const killed = new Promise<'killed'>((resolve) => {
      kill = () => resolve('killed');
    });
    const { disk } = limitedDisk(limit, () => {
      kill();
      return new Promise(() => {});
    });
    const ended = await Promise.race([killed, restore(log, dataDir, disk).then(() => 'finished')]);
    outcomes.add(ended);
    const names = existsSync(dataDir) ? readdirSync(dataDir) : [];
    if (names.length === 0) continue;
    const copy = newDirectory();
    cpSync(dataDir, copy, { recursive: true, filter: (path) => !path.endsWith('.lock') });
    const found = await contentsOf(copy).then(
      ({ value }) => value('b'),
      ({ code }) => String(code),
    );
    outcomes.add(found);
    if (ended === 'finished') expect(found).toBe('2');
  }
  expect([...outcomes].sort()).toEqual(['2', 'E_RESTORE', 'finished', 'killed']);
});
