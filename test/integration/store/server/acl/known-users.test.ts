// The file in which a node caches its last known ACL users.

import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { silentLogger } from '../../../../../src/observe/logger.js';
import { systemDisk } from '../../../../../src/platform/disk.js';
import { KnownUsers } from '../../../../../src/store/server/acl/known-users.js';
import { temporaryDirectory } from '../../../../harness/temporary-directory.js';
import { until } from '../../../../harness/waiting.js';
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
