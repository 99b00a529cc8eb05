// The comparison of the configured users with the cluster's, which INFO shows.

import { expect, it, vi } from 'vitest';
import { silentLogger } from '../../../../../src/observe/logger.js';
import { systemDisk } from '../../../../../src/platform/files/disk.js';
import { ConfiguredUsers } from '../../../../../src/store/server/acl/configured-users.js';
import { ConnectionHold } from '../../../../../src/store/server/configuration/connection-hold.js';
import { makeServer } from '../test-server.js';

it('configured users are compared again only after a user has changed', () => {
  const { server } = makeServer();
  const { users } = server.group.machine;
  const definitions = ['ann', 'bob'].map((name) => ({ name, rules: ['on'], label: name }));
  const configured = new ConfiguredUsers(definitions, {
    disk: systemDisk,
    hold: new ConnectionHold(server.clock),
    directory: '',
    logger: silentLogger,
  });
  expect(configured.overridden(server)).toEqual(['user ann', 'user bob']);
  const lookups = vi.spyOn(users, 'find');
  expect(configured.overridden(server)).toEqual(['user ann', 'user bob']);
  expect(lookups).not.toHaveBeenCalled();
  users.set('ann', ['on'], 1);
  expect(configured.overridden(server)).toEqual(['user bob']);
  server.close();
});
