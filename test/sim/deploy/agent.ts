// Answers the calls of `deploy` to its agent from a model host.

import { basename, dirname } from 'node:path';
import { CliError } from '../../../src/cli/admin/errors.js';
import type { HostLink } from '../../../src/cli/deploy/host-link.js';
import type { AgentCalls, DesiredNode } from '../../../src/cli/deploy/protocol.js';
import { startOf } from '../../../src/store/backup/names.js';
import { backupFilesOf, type ModelHost, type ModelSite, summaryOf } from './hosts.js';

type CallName = keyof AgentCalls;

const UNMODELLED: readonly CallName[] = [
  'becomeServiceUser',
  'commit',
  'createHome',
  'prepareBackupDirectory',
  'prepareDataDirectory',
  'copyData',
  'stop',
  'updateBaseline',
];
const CHANGES: readonly CallName[] = [
  'saveRestoreRecord',
  'stopService',
  'setDataAside',
  'finishData',
  'restart',
  'reload',
];
const SUCCESS = { status: 0, out: '', error: '' };

export function linkTo(site: ModelSite, host: ModelHost): HostLink {
  const calls = { ...serviceCalls(site, host), ...dataCalls(host), ...backupCalls(site) };
  const call = async (name: CallName, ...args: unknown[]): Promise<unknown> => {
    if (CHANGES.includes(name)) site.changesLeft--;
    if (site.changesLeft < 0) throw new CliError('the connection was lost');
    if (UNMODELLED.includes(name)) return undefined;
    if (calls[name] === undefined) throw new Error(`the model lacks the call ${name}`);
    return Reflect.apply(calls[name], null, args);
  };
  return { call, close: () => {} } as unknown as HostLink;
}

function serviceCalls(site: ModelSite, host: ModelHost): Partial<AgentCalls> {
  let wanted: DesiredNode;
  const state = () => (host.isRunning ? 'running' : 'stopped');
  return {
    now: () => Date.now(),
    lock: () => null,
    olderFiles: () => [],
    noteClusters: () => [],
    checkConfig: () => SUCCESS,
    packRelease: () => '',
    state: () => ({ state: state(), pid: 1 }),
    hostState: () => ({
      deployed: host.deployed,
      version: host.version,
      release: host.installed?.release ?? '',
      releases: [...host.releases],
      installed: host.installed,
      service: state(),
    }),
    inspect: () => ({
      problems: [],
      systemdVersion: null,
      userId: 637,
      takenUserIds: [],
      backupOwner: null,
      hasRelease: host.releases.includes(wanted.release),
      version: host.version,
      previousVersion: host.version,
      baseline: host.installed?.files ?? {},
      attempts: [],
    }),
    changes: () => ({
      files: Object.keys(wanted.files).filter(
        (path) => wanted.files[path] !== host.installed?.files[path],
      ),
      program: wanted.release !== host.installed?.release,
      runtime: false,
      needsRestart: false,
      unfinished: null,
    }),
    claim(node) {
      wanted = node;
    },
    saveRevision(_, deployed) {
      host.deployed = deployed;
    },
    addRelease(release, _, isTemporary) {
      if (!isTemporary) host.releases.push(release);
    },
    reload() {
      host.installed = wanted;
      return Date.now();
    },
    restart() {
      host.installed = wanted;
      site.start(host);
      return { outcome: 'started', pid: 1 };
    },
    rollBack: () => ({ log: '', keptProgram: true, isRestored: false }),
    stopService() {
      host.isRunning = false;
    },
    cleanUp(fallback) {
      host.releases = host.releases.filter((id) => id === fallback || id === wanted.release);
      return [];
    },
    uninstall() {
      host.isRunning = false;
      host.installed = null;
      host.releases = [];
    },
  };
}

function dataCalls(host: ModelHost): Partial<AgentCalls> {
  let upload = '';
  return {
    exists: () => host.data !== null,
    summarizeData: () => host.data && summaryOf(host.data),
    restoreRecord: () => host.record,
    saveRestoreRecord(record) {
      host.record = JSON.parse(JSON.stringify(record));
    },
    setDataAside() {
      if (host.isRunning) throw new Error('the data of a running node was moved');
      host.data = null;
      return '';
    },
    deleteData() {
      host.data = null;
    },
    appendData(_, contents) {
      upload += atob(contents);
    },
    finishData() {
      host.data = JSON.parse(upload);
    },
  };
}

function backupCalls(site: ModelSite): Partial<AgentCalls> {
  const filesIn = (path: string) =>
    backupFilesOf(site.backups.get(basename(path))!, startOf(basename(path)));
  return {
    freeMemory: () => Infinity,
    backupFolders: () => [...site.backups.keys()],
    backupFiles: (path) =>
      Object.entries(filesIn(path)).map(([name, { length }]) => ({ name, bytes: length })),
    read: (path) => filesIn(dirname(path))[basename(path)]!.toString('base64'),
    clearTextUpgradeBackups: () => [],
    runCli(args) {
      const result = site.cliResults.get(args.join(' '));
      if (result !== undefined) return result;
      if (args.includes('create') && !args.join().includes('before-')) site.backUp();
      const listed = [...site.backups].map(([backup, { cluster, last }]) => ({
        backup,
        cluster,
        timeline: '',
        index: last.index,
        ends: new Date(last.time).toISOString(),
      }));
      return {
        ...SUCCESS,
        out: JSON.stringify(args.includes('check') ? listed : { backup: 'new' }),
      };
    },
  };
}
