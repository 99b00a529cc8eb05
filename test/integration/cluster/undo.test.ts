// Undoing writes with `helios-cli restore --from DATA_DIR --at`, without any backup.

import { existsSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { ask, raftInfo } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { at, cli } from '../cli/run-cli.js';

const KEYS = Array.from({ length: 60 }, (_, n) => `key:${n}`);

let directory: string;
let node: Daemon;

beforeEach(async () => {
  directory = temporaryDirectory();
  node = await startAlone(join(directory, 'node'), ['-log-history-size=0']);
  for (const key of KEYS) await ask(node.port, `SETRANGE ${key} 100000 x`);
  await save();
  await ask(node.port, 'SET latest after-the-snapshot');
});
afterEach(async () => {
  await node.kill();
  expect(node.errorLines).toEqual([]);
  rmSync(directory, { recursive: true });
});

/** Retries while an automatic snapshot is running. */
async function save(): Promise<void> {
  await eventually('a snapshot', async () => (await ask(node.port, 'SAVE')) === 'OK');
}

async function currentIndex(): Promise<string> {
  return (await raftInfo(node.port)).raft_commit_index!;
}

function restore(point: string, target: string) {
  return cli(['restore', '--from', node.dataDir, '--at', point, '--data-dir', target]);
}

/** Returns the port of a node that runs on the restored data. */
async function startRestored(point: string): Promise<number> {
  const target = join(directory, 'restored');
  expect(await restore(point, target)).toMatchObject({ code: 0, error: '' });
  const restored = await startAlone(target);
  onTestFinished(async () => void (await restored.kill()));
  return restored.port;
}

it('undoes FLUSHALL after a crash, later snapshots, a second flush and a shutdown', async () => {
  const before = await currentIndex();
  await ask(node.port, 'FLUSHALL');
  await node.kill();
  await node.start();
  await ask(node.port, 'SET new 1');
  await save();
  await ask(node.port, 'FLUSHALL');
  await node.endWithSnapshot();
  const { out } = await cli(['log', 'latest', '--from', node.dataDir]);
  expect(out).toMatch(/SET latest.*\n.*FLUSHALL/);
  const port = await startRestored(before);
  expect(await ask(port, 'DBSIZE')).toBe('61');
  expect(await ask(port, 'GET latest')).toBe('after-the-snapshot');
});

it('undoes many DELs in the running node, by time', async () => {
  await sleep(50);
  const before = new Date().toISOString();
  await sleep(50);
  for (const key of KEYS.slice(30)) await ask(node.port, `DEL ${key}`);
  await save();
  const args = ['--from', node.dataDir, '--at', before, '--match', 'key:*'];
  expect(await at(node, 'restore', ...args)).toMatchObject({ code: 0 });
  expect(await ask(node.port, 'DBSIZE')).toBe('61');
});

it('keeps nothing for a small deletion, and refuses points outside the undo copy', async () => {
  const tooEarly = await currentIndex();
  await ask(node.port, 'DEL key:0');
  await save();
  expect(existsSync(join(node.dataDir, 'undo'))).toBe(false);
  await ask(node.port, 'FLUSHALL');
  await save();
  await ask(node.port, 'SET a 1');
  const inGap = await currentIndex();
  await ask(node.port, 'SET a 2');
  await save();
  for (const point of [tooEarly, inGap]) {
    const { error } = await restore(point, join(directory, 'refused'));
    expect(error).toContain('earlier points cannot be restored');
  }
});

it('removes the undo copy when the disk is full', async () => {
  const copies = (): string[] => readdirSync(join(node.dataDir, 'undo'));
  await ask(node.port, 'FLUSHALL');
  await node.endWithSnapshot();
  expect(copies()).toHaveLength(1);
  node = node.with('-disk-free-min=100000gb');
  await node.start();
  await eventually('the copy is removed', () => copies().length === 0);
});

it('a full restore tells feed readers to reload, even those that read the undone events', async () => {
  await ask(node.port, 'FEED CREATE events PREFIX config: EVENTS $');
  await ask(node.port, 'XGROUP CREATE events readers 0');
  const before = await currentIndex();
  await ask(node.port, 'SET config:mode wrong');
  const [lastId] = (await ask(node.port, 'XRANGE events - +')).split(',');
  await node.kill();
  const port = await startRestored(before);
  const rollback = /^events,[\d-]+,seq,1,event,rollback$/;
  expect(await ask(port, `XREAD STREAMS events ${lastId}`)).toMatch(rollback);
  expect(await ask(port, 'XREADGROUP GROUP readers ann STREAMS events >')).toMatch(rollback);
});
