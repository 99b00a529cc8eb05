// Answers the calls that data-protocol.ts describes.

import { appendFileSync, chownSync, existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { isBackupName } from '../../store/backup/names.js';
import type { DataCalls, DataPaths } from '../hosts/data-protocol.js';
import { type CallHandlers, SERVICE_HOME, UNIT_DIRECTORY } from '../hosts/protocol.js';
import { summarizeData } from '../restore/data-summary.js';
import { RECORDS, ROOT_ONLY } from './installation.js';
import { findAccount } from './service-user.js';
import { listDirectory, outputOf, readText, replaceFile, syncDirectory } from './system.js';

const RESTORE_RECORD = `${RECORDS}/restore.json`;
const ASIDE_PREFIX = 'set-aside-';

export const dataCalls: CallHandlers<DataCalls> = {
  summarizeData,
  restoreRecord: () => JSON.parse(readText(RESTORE_RECORD) || 'null'),
  saveRestoreRecord: (record) => replaceFile(RESTORE_RECORD, JSON.stringify(record), ROOT_ONLY),
  async stopService(service) {
    if (!existsSync(`${UNIT_DIRECTORY}/${service}.service`)) return;
    await outputOf('systemctl', 'disable', '--quiet', service);
    await outputOf('systemctl', 'stop', service);
  },
  async createHome() {
    const { uid, gid } = (await findAccount())!;
    mkdirSync(SERVICE_HOME, { recursive: true, mode: 0o700 });
    chownSync(SERVICE_HOME, uid, gid);
  },
  setDataAside(paths, name) {
    const isRaftInside = paths.raft.startsWith(`${paths.data}/`);
    const directories = isRaftInside ? [paths.data] : [paths.data, paths.raft];
    return directories.map((each) => setAside(each, name, paths)).find(Boolean) ?? '';
  },
  appendData(path, contents) {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    appendFileSync(path, contents, { encoding: 'base64', mode: 0o600, flush: true });
  },
  async finishData({ data, raft }, marker) {
    await outputOf('sync', '--file-system', data, raft);
    rmSync(marker);
    syncDirectory(data);
  },
};

/** The files move into a subfolder, because the directory itself may be a mount point. */
function setAside(directory: string, name: string, { data, backups }: DataPaths): string {
  const stays = (entry: string): boolean =>
    entry === 'lost+found' ||
    entry.startsWith(ASIDE_PREFIX) ||
    isBackupName(entry) ||
    [data, backups].some((path) => `${path}/`.startsWith(`${directory}/${entry}/`));
  const entries = listDirectory(directory).filter((entry) => !stays(entry));
  if (entries.length === 0) return '';
  const first = `${directory}/${ASIDE_PREFIX}${name}`;
  // An interrupted run may have moved a part of the data, or left new files that replace it.
  const isTaken = entries.some((entry) => existsSync(`${first}/${entry}`));
  const folder = isTaken ? `${first}-${Date.now()}` : first;
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  for (const entry of entries) renameSync(`${directory}/${entry}`, `${folder}/${entry}`);
  syncDirectory(folder);
  syncDirectory(directory);
  return folder;
}
