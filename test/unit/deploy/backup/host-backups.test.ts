// The backups of a deployment's hosts change while a command reads them.

import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { expect, it, onTestFinished, vi } from 'vitest';
import { backupFiles, backupFolders } from '../../../../src/deploy/agent/backup-directory.js';
import { HostBackups } from '../../../../src/deploy/backup/host-backups.js';
import type { NodeFolder } from '../../../../src/deploy/files/node-folder.js';
import { HostLink } from '../../../../src/deploy/hosts/host-link.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

const OLDER = '2026-01-01T000000Z-abcdef';
const NEWER = '2026-01-02T000000Z-abcdef';

it('sees the backups that a host has taken and removed since it was added', async () => {
  const backupDirectory = temporaryDirectory();
  const calls = { backupFiles, backupFolders, becomeServiceUser: () => {} };
  const link = { call: async (name: keyof typeof calls, path: string) => calls[name](path) };
  const open = vi.spyOn(HostLink, 'open').mockResolvedValue(link as unknown as HostLink);
  onTestFinished(() => {
    open.mockRestore();
    rmSync(backupDirectory, { recursive: true });
  });
  const takeBackup = (folder: string): void => {
    mkdirSync(`${backupDirectory}/${folder}`);
    writeFileSync(`${backupDirectory}/${folder}/backup.json`, '{}');
  };
  takeBackup(OLDER);
  const place = new HostBackups('deployment');
  await place.addHost({ id: 'a', login: 'a', backupDirectory } as NodeFolder, '');
  expect(await place.files(OLDER)).toHaveLength(1);

  takeBackup(NEWER);
  rmSync(`${backupDirectory}/${OLDER}`, { recursive: true });
  expect(await place.files(OLDER)).toEqual([]);
  expect(await place.folders()).toContain(NEWER);
  expect(await place.files(NEWER)).toEqual([{ name: 'backup.json', bytes: 2 }]);
});
