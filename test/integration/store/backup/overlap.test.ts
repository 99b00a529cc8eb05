// Commands that read a bucket overlap their requests, while the cluster takes and removes backups.

import { randomBytes } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { verify } from '../../../../src/cli/restore/verify.js';
import { listBackups } from '../../../../src/store/backup/catalogue.js';
import { openTarget } from '../../../../src/store/backup/open-target.js';
import { REQUESTS_MAX } from '../../../../src/store/backup/overlap.js';
import { type BackupTarget, readWhole } from '../../../../src/store/backup/target.js';
import { archiveLog, writeBackup } from '../../../../src/store/backup/write-backup.js';
import { keyHistory } from '../../../../src/store/offline/key-history.js';
import { restoreBackup, withRestoredData } from '../../../../src/store/offline/restore.js';
import { systemPlatform as platform } from '../../../../src/store/platform/platform.js';
import { allCommands as commands } from '../../../../src/store/server/commands/registry.js';
import { ObjectStore } from '../../../harness/object-store.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';
import { NodeGroup } from '../replica/in-process-nodes.js';

const WRITES = 6;
const env = (name: string): string | undefined => store.env[name];
const warn = vi.fn();

let store: ObjectStore;
let place: BackupTarget;
let directory: string;
/** The objects of two backups. The older one has a log file for each write. */
let saved: ReadonlyMap<string, Buffer>;
let older: string;
let newer: string;

const keysOf = (folder: string): string[] =>
  [...saved.keys()].filter((key) => key.includes(folder));
const logsOf = (folder: string): string[] => keysOf(folder).filter((key) => key.includes('/log-'));

function add(folder: string): void {
  for (const key of keysOf(folder)) store.objects.set(key, saved.get(key)!);
}

function drop(...keys: string[]): void {
  for (const key of keys) store.objects.delete(key);
}

/** Runs `change` once, before the store answers a matching request. */
function before(matches: (request: string) => boolean, change: () => void): () => boolean {
  let hasRun = false;
  store.intercept = ({ method, url }) => {
    if (!hasRun && matches(`${method} ${url}`)) {
      hasRun = true;
      change();
    }
    return false;
  };
  return () => hasRun;
}

const source = () => ({
  from: place.title,
  place,
  platform,
  commands,
  env,
  moment: null,
  skipEntry: [],
  logger: { warn, error: warn },
});

const restoredValue = (): Promise<string> =>
  withRestoredData(source(), async ({ keyspace, time }) =>
    String(keyspace.databases[0]!.peek('a', time)),
  );

const problems = async (): Promise<string[]> =>
  (await verify(place, warn)).map(({ problem }) => problem);

beforeAll(async () => {
  store = await ObjectStore.start();
  place = await openTarget('s3://bucket/p', platform.disk, env);
  const group = await NodeGroup.start(1);
  const [node] = group.nodes;
  const backUp = async () => {
    const copy = await node!.components.copies.begin();
    return writeBackup(place, copy, { now: Date.now, random: randomBytes }).finally(() =>
      copy.close(),
    );
  };
  let backup = await backUp();
  const log = node!.components.copies.follow(backup.last.index);
  for (let i = 0; i < WRITES; i++) {
    await node!.client.call('APPEND', 'a', String(i));
    backup = await archiveLog(backup, log);
  }
  log.close();
  older = backup.folder;
  newer = (await backUp()).folder;
  saved = new Map(store.objects);
  await group.stop();
});
afterAll(() => store.stop());
beforeEach(() => {
  directory = temporaryDirectory();
  store.objects.clear();
  store.requests.length = 0;
  store.intercept = () => false;
  warn.mockClear();
  add(older);
});
afterEach(() => {
  vi.restoreAllMocks();
  rmSync(directory, { recursive: true });
});

it('applies the log in order, although the first file arrives last', async () => {
  const open = place.open.bind(place);
  const logs = logsOf(older);
  const opened: string[] = [];
  vi.spyOn(place, 'open').mockImplementation(async (name) => {
    if (logs[0]!.endsWith(name))
      await vi.waitUntil(() => opened.length === logs.length - 1, 10_000);
    const file = await open(name);
    if (name.includes('/log-')) opened.push(`p/${name}`);
    return file;
  });
  expect(await restoredValue()).toBe('012345');
  expect(opened.at(-1)).toBe(logs[0]);
});

it('reads ahead in a large file, but not for its header', async () => {
  const bytes = randomBytes(25 * 2 ** 20);
  store.objects.set('p/file', bytes);
  const downloads = () => store.requests.filter((request) => request.startsWith('GET')).length;
  const file = await place.open('file');
  await file.read(0, Buffer.alloc(10));
  expect(downloads()).toBe(1);
  await file.read(8 * 2 ** 20, Buffer.alloc(10));
  await file.close();
  expect(downloads()).toBe(4);
  expect((await readWhole(place, 'file')).equals(bytes)).toBe(true);

  store.requests.length = 0;
  store.intercept = ({ method }, response) => method === 'GET' && Boolean(response.end(bytes));
  expect((await readWhole(place, 'file')).equals(bytes)).toBe(true);
  expect(downloads(), 'from a store that ignores ranges').toBe(1);
});

it('removes backup.json first, and then many files at a time', async () => {
  const names = [...Array.from({ length: REQUESTS_MAX }, (_, at) => `file-${at}`), 'backup.json'];
  const held: (() => void)[] = [];
  store.intercept = ({ url }, response) => {
    if (url!.endsWith('backup.json')) return false;
    held.push(() => response.writeHead(204).end());
    if (held.length === REQUESTS_MAX) for (const answer of held) answer();
    return true;
  };
  await place.remove(
    older,
    names.map((name) => ({ name, bytes: 1 })),
  );
  expect(store.requests[0]).toBe(`DELETE p/${older}/backup.json`);
  expect(store.requests).toHaveLength(names.length);
});

describe.each([
  ['the listing', (request: string) => request.includes(older)],
  ['the description', (request: string) => request.endsWith('backup.json')],
  ['the snapshot', (request: string) => request.endsWith('snapshot.rdb')],
  ['the log', (request: string) => /^GET .*\/log-/.test(request)],
])('if retention replaces the only backup during the request for %s', (_, matches) => {
  let hasReplaced: () => boolean;
  beforeEach(() => {
    hasReplaced = before(matches, () => {
      add(newer);
      drop(...keysOf(older).filter((key) => !key.includes('/size-')));
    });
  });
  afterEach(() => expect(hasReplaced()).toBe(true));

  it('restore uses the new one', async () => {
    const options = { ...source(), dataDir: join(directory, 'data'), nodeId: 'n' };
    expect(await restoreBackup(options)).toMatchObject({
      keys: 1,
      from: `${place.title}/${newer}`,
    });
  });

  it('verify checks the new one', async () => {
    expect(await verify(place, warn)).toMatchObject([
      { backup: `${place.title}/${newer}`, problem: '', keys: 1 },
    ]);
  });

  it('log reads the new one', async () => {
    const events = await keyHistory(source(), place.title, 'a');
    expect(events).toEqual(await keyHistory(source(), place.title, 'a'));
  });
});

it('verify skips an older backup that retention removes', async () => {
  add(newer);
  before(
    (request) => request.endsWith('snapshot.rdb'),
    () => drop(...keysOf(older)),
  );
  expect(await problems()).toEqual(['']);
  expect(warn).toHaveBeenCalledExactlyOnceWith(expect.stringContaining(`${older} was replaced`));
});

it('a log file that disappears from a complete backup is damage', async () => {
  add(newer);
  const lost = logsOf(older)[2]!;
  before(
    (request) => request.endsWith('snapshot.rdb'),
    () => drop(lost),
  );
  expect(await problems()).toEqual([expect.stringMatching(/is damaged: log-\S+ is missing$/), '']);
});

it('corrupt bytes are reported even if the backup is removed right afterwards', async () => {
  add(newer);
  const key = `p/${older}/snapshot.rdb`;
  store.intercept = ({ method, url }, response) => {
    if (method !== 'GET' || !url!.endsWith(key)) return false;
    drop(...keysOf(older));
    return Boolean(response.end(Buffer.alloc(saved.get(key)!.length)));
  };
  expect(await problems()).toEqual([expect.stringContaining('snapshot.rdb'), '']);
});

it('restore does not fall back to an older backup if the newest one disappears', async () => {
  add(newer);
  before(
    (request) => request.endsWith('snapshot.rdb'),
    () => drop(...keysOf(newer)),
  );
  await expect(restoredValue()).rejects.toThrow(`${newer} was removed while it was being read`);
});

it('a gap counts only if two listings have it', async () => {
  const files = await place.files(older);
  const without = (at: number) => files.filter(({ name }) => !logsOf(older).at(at)!.endsWith(name));
  const gap = async () => (await listBackups(place)).backups[0]!.hasGap;
  const list = vi.spyOn(place, 'files');
  list.mockResolvedValueOnce([]).mockResolvedValueOnce(without(-2));
  expect(await gap()).toBe(false);
  drop(logsOf(older).at(-2)!);
  expect(await gap()).toBe(true);
});
