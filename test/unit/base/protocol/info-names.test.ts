// Every INFO field that the tools may read is a field that a node reports.

import { expect, it } from 'vitest';
import { INFO_LISTS, INFO_NAMES } from '../../../../src/base/protocol/info-names.js';
import { infoOf, listIn } from '../../../../src/diagnostics/cluster-view.js';
import { infoReport } from '../../../../src/store/server/info/sections.js';
import type { BackupStatus } from '../../../../src/store/server/server.js';
import { settingsOf } from '../../../harness/settings.js';
import { LEADER, MEMBERSHIP, NOW } from '../../store/server/fake-group.js';
import { FakeServer } from '../../store/server/fake-server.js';

/** A node with every optional feature that adds fields. */
function fullInfo() {
  const server = new FakeServer();
  const backups: BackupStatus = {
    madeAt: 0,
    loggedAt: 0,
    problem: '',
    restoreProblem: () => '',
    latest: () => ({ made_at: 0, logged_at: 0, overdue: false }),
    unrestored: () => '',
  };
  const settings = settingsOf();
  Object.assign(settings.values, { tlsPort: 6380 });
  Object.assign(server, { backups, settings });
  const clientDescriptors = () => ({ used: 1, budget: 100 });
  Object.assign(server.instruments, {
    process: { ...server.instruments.process, clientDescriptors },
  });
  server.instruments.clientCertificates = () => [{ subject: 'CN=a', host: '::1', expiresAt: NOW }];
  server.group.status = () => ({
    ...LEADER,
    links: {
      unreachable: [],
      faults: [{ id: 'node-3', fault: 'disk-error' }],
      certificateExpiry: { own: NOW, authority: NOW },
    },
  });
  server.group.membership = () => ({
    ...MEMBERSHIP,
    featureLevel: { cluster: 8, offered: 8, supported: 8 },
  });
  return infoOf(infoReport(server));
}

it('a node reports every listed field', () => {
  const info = fullInfo();
  expect(INFO_NAMES.filter((name) => !info.has(name))).toEqual([]);
});

it('a node reports the numbered fields, except those that need data, an import or a script', () => {
  const info = fullInfo();
  const empty = INFO_LISTS.filter((name) => listIn(info, name).length === 0);
  expect(empty).toEqual(['db', 'readonly_part', 'stalling_script', 'suspended_script']);
});

it('a numbered field is not confused with a field that begins like it', () => {
  const info = infoOf('raft_peers:1\r\nraft_peer0:id=b\r\nraft_peer_refused:0\r\n');
  expect(listIn(info, 'raft_peer')).toEqual(['id=b']);
});
