// Opens the directories of one member and recovers its state: identity, hard state, snapshot and
// log. Everything is read and checked before the node listens.

import { OperationalError } from '../../../base/errors.js';
import type { SetAsideLog } from '../../../base/reports/set-aside-log.js';
import type { LogFields, Logger } from '../../../observe/logger.js';
import type { Disk } from '../../../platform/files/disk.js';
import { type ClockLag, NO_CLOCK_LAG } from '../../base/clock-lag.js';
import type { LoggedRecord } from '../../base/log-entry.js';
import { Machine } from '../../machine/machine.js';
import { originName } from '../../machine/origins.js';
import { luaOf } from '../../offline/directory-data.js';
import { importPlainDirectory } from '../../offline/import.js';
import type { MemberAddress } from '../../peer/links.js';
import { allMembers } from '../../raft/membership.js';
import type {
  Admission,
  BootState,
  Entry,
  Membership,
  Roster,
  SnapshotMeta,
} from '../../raft/types.js';
import type { MemberOptions } from '../../replica/group-context.js';
import { type MemberValueOptions, openValueFile } from '../../replica/open-value-file.js';
import type { ReloadBackoff } from '../../replica/reload-backoff.js';
import { membershipOfSnapshot, parseAux } from '../../replica/snapshots/snapshot-aux.js';
import { markOf, type SnapshotMark } from '../../replica/snapshots/snapshot-schedule.js';
import { entryOf } from '../../replica/writes/core-entry.js';
import { EntryApplier } from '../../replica/writes/entry-applier.js';
import { SuspectEntries } from '../../replica/writes/suspect-entries.js';
import type { Config } from '../../settings/load.js';
import { findBackup } from '../../storage/backup.js';
import { oldestFormatIn } from '../../storage/data-format.js';
import { discardLog, inspectDiscardedLog } from '../../storage/discard-log.js';
import { DiskSpace } from '../../storage/disk-space.js';
import { openLogStore, type RecoveredLog } from '../../storage/log-recovery.js';
import type { LogStore, LogStoreOptions } from '../../storage/log-store.js';
import { AOF_DIRECTORY } from '../../storage/manifest.js';
import { readAux } from '../../storage/rdb/aux-fields.js';
import { loadRdb } from '../../storage/rdb/reader.js';
import { allRecords, readLog } from '../../storage/read-log.js';
import { refuseUnfinishedRestore } from '../../storage/restore-mark.js';
import { DETACHED_RING_WARNING } from '../../storage/ring/log-view.js';
import type { StableState } from '../../storage/stable-state.js';
import {
  openStableStore,
  type StableStore,
  setStableAside,
  stableWasSetAside,
} from '../../storage/stable-store.js';
import { damagedSnapshot } from '../../storage/storage-errors.js';
import type { ValueFile } from '../../storage/value-file.js';
import { addressesOf, parseRoster } from '../../supervision/membership/member-addresses.js';
import { renameIfNeeded } from './rename.js';
import { replayPrefix } from './replay-log.js';
import { upgradeData } from './upgrade-data.js';

export interface OpenOptions extends MemberOptions, MemberValueOptions {
  /** Bytes of the log that are written and synced at a time. */
  readonly logPieceBytes?: number;
  /** Memory for the tail of the log. The entries before the tail are applied from disk. */
  readonly logTailBytes?: number;
  readonly reloadBackoff?: ReloadBackoff;
}

/** What loading the snapshot and the log leaves for the Raft group. */
interface LoadedState {
  readonly snapshot: SnapshotMeta | null;
  /** The machine's counters before any entry was replayed. */
  readonly snapshotMark: SnapshotMark;
  /** The position of the machine: the snapshot, or the last entry replayed from disk. */
  readonly applied: SnapshotMeta | null;
  /** The entries after `applied`. Cleared once the core owns them, so that they can be freed. */
  entries: readonly Entry<LoggedRecord>[];
  readonly entryApplier: EntryApplier;
}

export interface OpenedMember extends LoadedState {
  readonly stable: StableStore;
  readonly store: LogStore;
  readonly space: DiskSpace;
  readonly valueFile: ValueFile;
  readonly machine: Machine;
  readonly uuid: string;
  /** Empty if the node has never been in a cluster. */
  readonly clusterId: string;
  readonly admission: Admission;
  /** True if the node has left its cluster and is waiting to join another. */
  readonly hasLeft: boolean;
  /** Known only if the node starts without other data. */
  readonly setAsideLog?: SetAsideLog | undefined;
  /** The stored roster; empty at the first start. */
  readonly roster: Roster;
  readonly members: readonly MemberAddress[];
  readonly incarnation: number;
  readonly storedCommitIndex: number;
  readonly clockLag: ClockLag;
  readonly hardState: BootState<LoggedRecord>['hardState'];
}

const DAMAGE_ERROR_CODES: ReadonlySet<string> = new Set([
  'E_LOG_CORRUPT',
  'E_LOG_MISSING',
  'E_MANIFEST',
  'E_RDB',
  'E_STABLE',
]);

/**
 * If data is damaged or missing and there are other members, one copy of it is kept aside, and this
 * node gets a new UUID. It cannot vote until the leader has added it again. Without other members
 * the error is thrown, since nobody else has the data.
 */
export async function openMember(options: OpenOptions): Promise<OpenedMember> {
  const { disk } = options.platform;
  const { dataDir, raftDataDir } = options.config;
  for (const directory of [dataDir, raftDataDir]) await disk.makeDirectory(directory);
  await refuseUnfinishedRestore(disk, dataDir);
  // Refuses an unknown format before opening anything, because that changes files.
  await oldestFormatIn(disk, `${dataDir}/${AOF_DIRECTORY}`);
  const space = createDiskSpace(options);
  const stable = await openStable(options, space);
  try {
    const opened = await openOrRejoin(options, space, stable);
    if (opened.admission !== 'joining' || opened.store.lastIndex > 0) return opened;
    return { ...opened, setAsideLog: await inspectDiscardedLog(disk, dataDir) };
  } catch (error) {
    await stable.close();
    throw error;
  }
}

async function openOrRejoin(
  options: OpenOptions,
  space: DiskSpace,
  stable: StableStore,
): Promise<OpenedMember> {
  const { logger, config } = options;
  try {
    const opened = await openDirectories(options, space, stable);
    if (!opened.lostLog) return opened;
    logger.error('The log is gone: rejoining as a learner', { directory: config.dataDir });
    await opened.store.close();
  } catch (error) {
    if (!isDamage(error) || isAlone(config, await stable.load())) throw error;
    logger.error('Data is damaged: set aside, rejoining as a learner', {
      code: error.code,
      error: error.message,
    });
  }
  await stable.beginRejoin(options.config.raftNodeId, options.platform.entropy.uuid());
  return openDirectories(options, space, stable);
}

function isDamage(error: unknown): error is OperationalError {
  return error instanceof OperationalError && DAMAGE_ERROR_CODES.has(error.code);
}

/** True if no other member is known. The stored roster takes precedence over the configuration. */
function isAlone(
  { raftMembers, raftNodeId }: Config,
  { membership }: Pick<StableState, 'membership'>,
) {
  const stored = parseRoster(membership).members;
  const members = stored.length === 0 ? raftMembers : stored;
  return members.every(({ id }) => id === raftNodeId);
}

/**
 * Opens the store for term and vote. If both copies are corrupt, they are set aside and the node
 * rejoins. That fails if the log shows no other member, regardless of the configured peers.
 */
async function openStable(options: OpenOptions, space: DiskSpace): Promise<StableStore> {
  const { config, platform, logger } = options;
  const { disk, clock, openKeyValue, entropy } = platform;
  let reading: ReturnType<typeof loggedMembership> | null = null;
  const logged = (): ReturnType<typeof loggedMembership> => {
    reading ??= loggedMembership(disk, config.dataDir);
    return reading;
  };
  const alone = async (): Promise<boolean> => {
    const membership = await logged();
    if (membership === null) return isAlone(config, { membership });
    return allMembers(membership).every((id) => id === config.raftNodeId);
  };
  const stableOptions = {
    directory: config.raftDataDir,
    space,
    disk,
    clock,
    openKeyValue,
    notice: (event: string, fields: LogFields) => logger.warn(event, fields),
  };
  let stable: StableStore | null = null;
  let found: LogFields = { found: 'at an earlier start' };
  try {
    stable = await openStableStore(stableOptions);
  } catch (error) {
    if (!isDamage(error)) throw error;
    if (await alone()) throw soleCopyDamagedError(config, error);
    found = { code: error.code, error: error.message };
    await setStableAside(stableOptions);
  }
  stable ??= await openStableStore(stableOptions);
  const { identity } = await stable.load();
  // This also covers a crash right after the files were set aside.
  if (identity === null && (await stableWasSetAside(stableOptions)) && !(await alone())) {
    logger.error('Term and vote are damaged: set aside, rejoining as a learner', found);
    const nodeId = config.raftNodeId;
    const uuid = entropy.uuid();
    // Keep the cluster ID, or this node could bootstrap a new cluster with other empty nodes.
    const clusterId = (await logged())?.roster.clusterId ?? '';
    await stable.beginRejoin(nodeId, uuid, clusterId);
  }
  return stable;
}

async function openDirectories(
  options: OpenOptions,
  space: DiskSpace,
  stable: StableStore,
): Promise<OpenedMember & { readonly lostLog: boolean }> {
  const { config, platform, logger } = options;
  const nodeId = config.raftNodeId;
  try {
    await upgradeData(options);
    await renameIfNeeded(options, stable);
  } catch (error) {
    // A rejoining node discards its old log below, so damage does not matter.
    if (!(await stable.load()).rejoining || !isDamage(error)) throw error;
  }
  const state = await stable.load();
  const uuid = state.identity?.uuid ?? platform.entropy.uuid();
  await stable.saveIdentity({ clusterId: state.identity?.clusterId ?? '', nodeId, uuid });
  const incarnation = await stable.bumpIncarnation();
  const storeOptions = logStoreOptions(options, space, stable, state, uuid);
  const roster = parseRoster(state.membership);
  const alone = isAlone(config, state);
  const clusterId = platform.entropy.uuid();
  if (!state.rejoining) {
    const interpreter = luaOf(platform);
    const ports = { store: storeOptions, stable, platform, interpreter, logger };
    const level = Math.min(options.level, config.maxFeatureLevel ?? options.level);
    const given = config.redisFiles;
    await importPlainDirectory({ nodeId, alone, clusterId, given, level, ...ports });
  }
  const { hardState } = await stable.load();
  const recovered = await openLog(storeOptions, state.rejoining, logger).catch((error) => {
    // An interrupted start may have saved an identity, so check admission and membership instead.
    const isNew = !state.admitted && state.membership === null;
    const lostIdentity = isNew && error.code === 'E_FOREIGN_DATA';
    throw lostIdentity ? missingIdentityError(config) : error;
  });
  reportRepairs(logger, recovered);
  const self = { node: originName(nodeId, uuid), incarnation };
  const machine = new Machine(self, luaOf(platform), options.commands, options.level);
  const { lastIndex } = recovered.store;
  const isRebuilding = (): boolean => machine.appliedIndex <= lastIndex;
  const valueFile = openValueFile(machine.keyspace, options, space, isRebuilding);
  let loaded: LoadedState;
  let lostLog: boolean;
  try {
    checkTerm(hardState.term, recovered, config.raftDataDir);
    loaded = await loadState(options, machine, recovered, state);
    lostLog = state.admitted && loaded.entries.length === 0 && loaded.snapshot === null;
    if (lostLog && alone) throw soleCopyLostError(config);
    if (state.shutdown !== undefined) await stable.saveShutdown(uuid, undefined);
  } catch (error) {
    await Promise.all([recovered.store.close(), valueFile.close()]);
    throw error;
  }
  return {
    stable,
    store: recovered.store,
    space,
    valueFile,
    machine,
    uuid,
    clusterId: state.identity?.clusterId ?? '',
    admission: admissionOf(state),
    hasLeft: hasLeft(state),
    roster,
    members: addressesOf(roster),
    incarnation,
    hardState,
    storedCommitIndex: storedCommitIndex(recovered, state),
    clockLag: state.clockLag ?? NO_CLOCK_LAG,
    ...loaded,
    lostLog,
  };
}

function reportRepairs(logger: Logger, { frames, cut }: RecoveredLog): void {
  if (frames > 0) logger.info('Copied the latest commits from the commit ring', { frames });
  if (cut !== null) logger.warn('Truncated an incomplete record at the end of the log', { ...cut });
}

function logStoreOptions(
  options: OpenOptions,
  space: DiskSpace,
  stable: StableStore,
  state: StableState,
  owner: string,
): LogStoreOptions {
  const { config, platform, logger } = options;
  // An operator may put a saved log back after a clean shutdown, unless other members rely on what
  // this one acknowledged.
  const { members } = parseRoster(state.membership);
  const mayBeSavedLog = state.shutdown !== undefined && isAlone(config, state);
  const acceptSavedLog = (lastIndex: number): void =>
    logger.warn('The log was replaced since the last shutdown; later writes are lost', {
      lastIndex,
      lastIndexAtShutdown: state.shutdown?.lastIndex,
    });
  return {
    disk: platform.disk,
    clock: platform.clock,
    directory: config.dataDir,
    owner,
    used: state.admitted || state.membership !== null,
    expectedEnd: state.shutdown,
    onOtherEnd: members.length > 0 && isAlone(config, state) ? acceptSavedLog : undefined,
    expectsRing: state.usesRing,
    saveRingUse: (usesRing) => stable.saveRingUse(usesRing),
    onDetachedRing: mayBeSavedLog ? () => logger.warn(DETACHED_RING_WARNING) : undefined,
    fsync: config.aofFsync,
    segmentBytesMax: config.logSegmentSize,
    pieceBytes: options.logPieceBytes,
    tailBytes: options.logTailBytes,
    space,
    historyBytesMax: config.logHistorySize,
    onFatal: options.fatal,
  };
}

/** The highest commit index that the log or a clean shutdown has recorded. */
function storedCommitIndex({ records, store }: RecoveredLog, { shutdown }: StableState): number {
  let index = shutdown?.commitIndex ?? 0;
  for (const { record } of records) index = Math.max(index, record.commitIndex ?? 0);
  return Math.min(index, store.lastIndex);
}

async function loadState(
  options: OpenOptions,
  machine: Machine,
  log: RecoveredLog,
  { shutdown }: StableState,
): Promise<LoadedState> {
  const { config, platform, logger, reloadBackoff } = options;
  const { disk, clock } = platform;
  const snapshot = await loadSnapshot(machine, log.store, disk, logger);
  const snapshotMark = markOf(machine);
  const entryApplier = new EntryApplier(machine, config.skipEntry, logger, reloadBackoff);
  const replayEnd = shutdown === undefined ? log.store.lastIndex : 0;
  entryApplier.suspects = new SuspectEntries(options, machine, replayEnd, log.records);
  const applied = await replayPrefix(log.readPrefix(), snapshot, entryApplier, clock, logger);
  const entries = log.records.map(entryOf);
  if (!config.raftEnabled) requireSingleMember(newestMembership({ entries, applied }), config);
  return { snapshot, snapshotMark, applied, entries, entryApplier };
}

/**
 * If this node is rejoining, a log that cannot be opened is its own old one, with its old UUID or
 * partly removed. It is discarded.
 */
async function openLog(
  options: LogStoreOptions,
  rejoining: boolean,
  logger: Logger,
): Promise<RecoveredLog> {
  try {
    return await openLogStore(options);
  } catch (error) {
    const foreign = error instanceof OperationalError && error.code === 'E_FOREIGN_DATA';
    if (!rejoining || !(foreign || isDamage(error))) throw error;
  }
  const kept = await discardLog(options.disk, options.directory);
  if (kept !== '') logger.warn('Moved the unusable log aside to rejoin the cluster', { kept });
  return openLogStore(options);
}

function hasLeft({ rejoining, identity }: StableState): boolean {
  return rejoining && identity?.clusterId === '';
}

/** A node that has left its cluster counts as new: no existing log depends on its votes. */
function admissionOf(state: StableState): Admission {
  if (hasLeft(state)) return 'new';
  if (state.rejoining) return 'joining';
  return state.admitted ? 'admitted' : 'new';
}

/** The newest membership on disk; null if there is none. */
export function newestMembership({
  entries,
  applied,
}: Pick<OpenedMember, 'entries' | 'applied'>): Membership | null {
  let membership = applied?.membership ?? null;
  for (const entry of entries) membership = entry.membership ?? membership;
  return membership;
}

/** Refuses -raft=false on a multi-node cluster's data: the node would never get a quorum. */
function requireSingleMember(membership: Membership | null, { dataDir, raftNodeId }: Config): void {
  const members = membership === null ? [] : allMembers(membership);
  if (members.every((id) => id === raftNodeId)) return;
  throw new OperationalError(
    'E_MEMBERS',
    `the data in ${dataDir} belongs to a cluster of ${members.join(', ')}, and with -raft=false ` +
      'this node would never answer. Start it with -raft=true, or begin a new cluster with the ' +
      `same data: helios-cli restore --from ${dataDir} --data-dir NEW`,
  );
}

function missingIdentityError({ dataDir, raftDataDir }: Config): OperationalError {
  return new OperationalError(
    'E_FOREIGN_DATA',
    `${raftDataDir} is new, and ${dataDir} has the log of a node. To begin a new cluster with this ` +
      `data: helios-cli restore --from ${dataDir} --data-dir NEW, and start with NEW. To let a ` +
      `cluster that has the data add this node, remove ${dataDir}/${AOF_DIRECTORY} too.`,
  );
}

/** Replaces the usual advice to empty the directories, which would delete the only copy. */
function soleCopyDamagedError(
  { dataDir, raftDataDir }: Config,
  cause: OperationalError,
): OperationalError {
  return new OperationalError(
    cause.code,
    `term and vote in ${raftDataDir} are damaged, and no other member has the data of this node. To ` +
      `begin a new cluster with it: helios-cli restore --from ${dataDir} --data-dir NEW, and start ` +
      'with NEW.',
    { cause },
  );
}

function soleCopyLostError({ dataDir, raftDataDir }: Config): OperationalError {
  return new OperationalError(
    'E_LOG_LOST',
    `${raftDataDir} knows of a log, and ${dataDir} has none: the data of this node is gone, and ` +
      'no other member has it. Put it back, or, to begin with nothing, remove both directories.',
  );
}

function createDiskSpace({ config, platform, logger }: OpenOptions): DiskSpace {
  const { disk, clock } = platform;
  const { dataDir, raftDataDir } = config;
  return new DiskSpace({
    disk,
    clock,
    directory: dataDir,
    others: [raftDataDir],
    reserveBytes: config.diskReserve,
    freeBytesMin: config.diskFreeMin,
    notice: (event, fields) => logger.warn(event, fields),
  });
}

/** A term is durable before entries of it are written, so a lower term means lost data. */
function checkTerm(term: number, { records, snapshot }: RecoveredLog, directory: string): void {
  const logged = records.at(-1)?.record.term ?? snapshot?.term ?? 0;
  if (term >= logged) return;
  throw new OperationalError(
    'E_STABLE',
    `${directory} is damaged or older than the log: it knows term ${term}, the log has entries ` +
      `of term ${logged}. Without its term and vote this node must not vote: restore the ` +
      'directory, or remove the node from the cluster and add it again with empty directories.',
  );
}

async function loadSnapshot(
  machine: Machine,
  store: LogStore,
  disk: Disk,
  logger: Logger,
): Promise<SnapshotMeta | null> {
  if (store.snapshot === null) return null;
  const { path } = store.snapshot;
  try {
    const { aux, keys } = await loadRdb(disk, path, machine.keyspace);
    const { meta, state } = parseAux(aux, machine, path);
    machine.loadState(state);
    logger.info('Snapshot loaded', { index: meta.index, term: meta.term, keys });
    return meta;
  } catch (error) {
    throw isDamage(error) ? damagedSnapshot(path, error) : error;
  }
}

/** Reads the latest membership without opening the log for writing. Null if it is unreadable. */
async function loggedMembership(disk: Disk, dataDir: string): Promise<Membership | null> {
  try {
    const data = await findBackup(disk, dataDir);
    if (!('directory' in data)) return null;
    const log = await readLog(disk, data.directory, data.files, null);
    let logged: Membership | null = null;
    for await (const records of allRecords(log)) {
      for (const record of records) logged = entryOf(record).membership ?? logged;
    }
    const { snapshot } = log;
    if (logged !== null || snapshot === null) return logged;
    return membershipOfSnapshot((await readAux(disk, snapshot.path)).aux, snapshot.path);
  } catch {
    return null;
  }
}
