// Which nodes keep a file beside their data directory, and when the file forbids a bootstrap.

import { mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { silentLogger } from '../../../../../src/observe/logger.js';
import { MemberMark } from '../../../../../src/store/member/boot/member-mark.js';
import { systemPlatform } from '../../../../../src/store/platform/platform.js';
import { initialRoster } from '../../../../../src/store/raft/roster.js';
import { configOf } from '../../../../harness/settings.js';
import { temporaryDirectory } from '../../../../harness/temporary-directory.js';

let directory = '';
beforeEach(() => {
  directory = temporaryDirectory();
});
afterEach(() => {
  vi.restoreAllMocks();
  rmSync(directory, { recursive: true });
});

function markOf(...flags: readonly string[]): MemberMark {
  const node = [`-data-dir=${directory}/data/`, '-raft=true', '-raft-node-id=a'];
  return new MemberMark(configOf(...node, ...flags), systemPlatform.disk, silentLogger);
}

/** Runs node `a` through the memberships, such as `ab`, and then starts it empty. */
async function waitsAfter(memberships: string[], ...flags: string[]): Promise<boolean> {
  for (const ids of memberships) {
    const mark = markOf(...flags);
    await mark.open(false);
    expect(mark.forbidsBootstrap).toBe(false);
    mark.follow(initialRoster([...ids].map((id) => ({ id, address: `${id}:7000` }))));
    await mark.close();
  }
  const emptied = markOf(...flags);
  await emptied.open(true);
  return emptied.forbidsBootstrap;
}

it.each([
  ['was always alone may bootstrap', ['a'], false],
  ['has other members waits', ['a', 'ab', 'abc'], true],
  ['was the last member may bootstrap', ['ab', 'a'], false],
  ['was removed may bootstrap', ['abc', 'bc'], false],
])('an emptied node that %s', async (_, memberships, waits) => {
  expect(await waitsAfter(memberships, '-raft-bootstrap')).toBe(waits);
});

it.each([
  ['-raft-bootstrap=false', ['data.member']],
  ['-raft-peers=a:127.0.0.1:7000', ['data.member']],
  ['-raft-peers=b:127.0.0.1:7001', []],
  ['-raft-seed-nodes=b:8080', []],
])('a member with %s writes the files %j', async (flag, files) => {
  await waitsAfter(['ab'], flag);
  expect(readdirSync(directory)).toEqual(files);
});

it('a member that cannot write the file goes on, and warns', async () => {
  const warn = vi.spyOn(silentLogger, 'warn');
  const mark = markOf();
  await mark.open(false);
  mkdirSync(join(directory, 'data.member/in-the-way'), { recursive: true });
  mark.follow(initialRoster(['a', 'b'].map((id) => ({ id, address: `${id}:7000` }))));
  await mark.close();
  expect(warn.mock.calls[0]?.[0]).toContain('would start a second cluster');
});
