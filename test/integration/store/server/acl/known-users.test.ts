// The file in which a node caches its last known ACL users.

import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { silentLogger } from '../../../../../src/observe/logger.js';
import { type Disk, systemDisk } from '../../../../../src/platform/files/disk.js';
import type { Users } from '../../../../../src/store/machine/acl/users.js';
import { KnownUsers } from '../../../../../src/store/server/acl/known-users.js';
import { temporaryDirectory } from '../../../../harness/temporary-directory.js';
import { eventually, until } from '../../../../harness/waiting.js';
import { makeServer } from '../test-server.js';

it('the cached users file is ignored if a single bit is flipped', async () => {
  const directory = temporaryDirectory();
  const path = join(directory, 'users');
  const { server } = makeServer();
  const users = new KnownUsers(systemDisk, directory, silentLogger, server);
  users.follow();
  await until(() => existsSync(path));
  const bytes = readFileSync(path);
  await users.recall();
  expect(server.access.lastKnown?.default.name).toBe('default');
  for (let at = 0; at < bytes.length; at++) {
    const damaged = Buffer.from(bytes);
    damaged[at]! ^= 1 << (at % 8);
    writeFileSync(path, damaged);
    server.access.lastKnown = null;
    await users.recall();
    expect(server.access.lastKnown, `byte ${at}`).toBeNull();
  }
  await server.close();
  rmSync(directory, { recursive: true });
});

describe('beside many users', () => {
  const COUNT = 500;
  let path: string;
  let users: Users;
  let rewrites: number;
  /** The users that a restarted node would enforce, sorted; null if it ignores the file. */
  let recalled: () => Promise<unknown>;

  const dumpsOf = (each: Users) => each.all.map((user) => user.dump());
  const saved = (): Promise<unknown> =>
    eventually(
      'the file is current',
      async () => JSON.stringify(await recalled()) === JSON.stringify(dumpsOf(users)),
    );

  beforeEach(async () => {
    const directory = temporaryDirectory();
    const { server } = makeServer();
    path = join(directory, 'users');
    users = server.group.machine.users;
    for (let n = 0; n < COUNT; n++) users.set(`user-${n}`, ['on', `~${n}:*`], 1);
    rewrites = 0;
    const disk: Disk = {
      ...systemDisk,
      replaceFile(...args) {
        rewrites++;
        return systemDisk.replaceFile(...args);
      },
    };
    const known = new KnownUsers(disk, directory, silentLogger, server);
    recalled = async () => {
      await known.recall();
      const { lastKnown } = server.access;
      server.access.lastKnown = null;
      return lastKnown && dumpsOf(lastKnown);
    };
    known.follow();
    await saved();
    return () => {
      server.close();
      rmSync(directory, { recursive: true });
    };
  });

  it('each kind of change writes only the users that it affects', async () => {
    const snapshot = users.dump();
    for (const change of [
      () => users.set('user-1', ['off'], 2),
      () => users.set('new', ['on'], 2),
      () => users.delete(['user-2'], 2),
      () => [users.delete(['user-3'], 2), users.set('user-3', ['off'], 2)],
      () => users.delete([`login ${users.find('user-4')!.number} id 99`], 2),
      () => users.load(snapshot),
    ]) {
      const before = readFileSync(path).length;
      change();
      await saved();
      expect(readFileSync(path).length - before).toBeLessThan(2000);
    }
    expect(rewrites).toBe(1);
  });

  it('the file is rewritten when the changes outgrow it', async () => {
    const { length } = readFileSync(path);
    for (let round = 0; round < 6; round++) {
      for (let n = 0; n < COUNT; n++) users.set(`user-${n}`, ['resetkeys', `~${round}:*`], 2);
      await saved();
      expect(readFileSync(path).length).toBeLessThan(3.1 * length);
    }
  });

  it('an incomplete last change is skipped, but damage before it discards the file', async () => {
    users.set('user-1', ['off'], 2);
    await saved();
    const complete = dumpsOf(users);
    users.set('user-2', ['off'], 2);
    await saved();
    const text = readFileSync(path, 'latin1');
    writeFileSync(path, text.slice(0, -10));
    expect(await recalled()).toEqual(complete);
    writeFileSync(path, text.replace('\n', '\nx'));
    expect(await recalled()).toBeNull();
  });

  it('a deleted file is written again', async () => {
    rmSync(path);
    users.set('user-1', ['off'], 2);
    await saved();
  });
});
