// Stores the state a node must keep apart from the log (stable-state.ts). Every save is written
// twice in raft.data_dir, as a line in stable.seal and as a value in LevelDB, and resolves when
// both are synced. Each save has a counter and the higher one is used, so damage to one copy does
// not lose a vote or an incarnation number. LevelDB alone is not enough, because it silently drops
// a damaged last record. When neither copy is certain to hold the last save, opening fails with
// E_STABLE. A save that rejects is fatal.

import { OperationalError } from '../../base/errors.js';
import type { Disk } from '../../platform/files/disk.js';
import { DiskError, isDiskFull } from '../../platform/files/disk-fault.js';
import type { Clock } from '../../platform/time/clock.js';
import type { ClockLag } from '../base/clock-lag.js';
import type { KeyValue, OpenKeyValue } from '../platform/key-value.js';
import { unknownFormat } from './data-format.js';
import { type DiskFullRetrier, FAIL_AT_ONCE } from './disk-space.js';
import {
  DAMAGED_LEVELDB_DIR,
  findLevelDbDamage,
  removeUnfinishedLevelDb,
  setLevelDbAside,
} from './level-files.js';
import { type CopyFlaw, SealFile, type SealScan } from './stable-seal.js';
import {
  decodeSealed,
  encodeSealed,
  type FenceState,
  NO_STATE,
  type NodeIdentity,
  type SealedState,
  type ShutdownMark,
  type StableState,
} from './stable-state.js';
import { foreignOwner } from './storage-errors.js';

export interface StableOptions {
  /** raft.data_dir; created when absent. */
  readonly directory: string;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly openKeyValue: OpenKeyValue;
  /** Retries saves when the disk is full. */
  readonly space?: DiskFullRetrier;
  /** Logs that a damaged copy was repaired. */
  readonly notice: (event: string, fields: Readonly<Record<string, unknown>>) => void;
}

const LEVELDB_KEY = 'state';
/** These fields describe the data of one UUID. */
const NO_DATA_MARKS: Partial<StableState> = {
  fence: undefined,
  bootstrapped: undefined,
  shutdown: undefined,
  clockLag: undefined,
};
const PLACEHOLDER_SEAL = Buffer.from('missing\n');
/** 2020-01-01 in Unix ms. Incarnations start at the number of seconds since then. */
const INCARNATION_EPOCH_MS = 1_577_836_800_000;

interface StateCopy {
  readonly newest: SealedState | null;
  readonly flaw: CopyFlaw;
}

/** Opens or creates the store. Rejects with E_LOCKED, E_FORMAT_VERSION, E_STABLE or E_DISK. */
export async function openStableStore(options: StableOptions): Promise<StableStore> {
  const { disk, directory, space = FAIL_AT_ONCE } = options;
  await disk.makeDirectory(directory);
  const lock = await space.retry(() => disk.lock(`${directory}/raft.lock`));
  const seal = new SealFile(disk, directory);
  let level: KeyValue | null = null;
  try {
    const scan = await seal.scan();
    level = await openOrRebuildLevel(options, scan);
    const copy = await readLevelDb(directory, level);
    const chosen = chooseNewestState(directory, scan, copy);
    const line = encodeSealed(chosen);
    if (scan.flaw !== '' || scan.newest?.counter !== chosen.counter) {
      logRepair(options, seal.path, scan, copy, chosen);
      await space.retry(() => seal.replace(line));
    }
    if (copy.flaw !== '' || copy.newest?.counter !== chosen.counter) {
      logRepair(options, `LevelDB in ${directory}`, copy, scan, chosen);
      await putInLevelDb(directory, level, line);
    }
    return new StableStore(options, seal, level, lock, chosen);
  } catch (error) {
    await level?.close();
    await seal.close();
    await lock.release();
    throw error instanceof OperationalError ? error : ioFailure(directory, error as Error);
  }
}

/**
 * Moves both copies aside, so that the node can start again without the right to vote. One set is
 * kept. Returns its path.
 */
export async function setStableAside({ disk, directory }: StableOptions): Promise<string> {
  const lock = await disk.lock(`${directory}/raft.lock`);
  try {
    const seal = new SealFile(disk, directory);
    // The seal is moved last and marks the operation as complete, so it must exist.
    if (!(await disk.exists(seal.path))) await disk.replaceFile(seal.path, PLACEHOLDER_SEAL);
    const aside = await setLevelDbAside(disk, directory);
    await disk.rename(seal.path, `${aside}/stable.seal`);
    await disk.syncDirectory(directory);
    return aside;
  } finally {
    await lock.release();
  }
}

/** Whether setStableAside was called for this directory, now or before an earlier start. */
export function stableWasSetAside({ disk, directory }: StableOptions): Promise<boolean> {
  return disk.exists(`${directory}/${DAMAGED_LEVELDB_DIR}/stable.seal`);
}

/** Opens LevelDB. When it is damaged and the seal is valid, it is created again. */
async function openOrRebuildLevel(options: StableOptions, scan: SealScan): Promise<KeyValue> {
  const { disk, directory } = options;
  const sealed = scan.newest !== null && !scan.tailDamaged;
  if (scan.flaw === 'absent') await removeUnfinishedLevelDb(disk, directory);
  let wrong = await findLevelDbDamage(disk, directory);
  if (wrong === '') {
    try {
      return await openWithRetry(options);
    } catch (error) {
      wrong = openFailure(directory, error as Error);
    }
  }
  if (!sealed) {
    throw damageError(directory, `LevelDB: ${wrong}; and stable.seal ${describeSeal(scan)}`);
  }
  const aside = await setLevelDbAside(disk, directory);
  options.notice('LevelDB is damaged: moved aside, creating it again', { wrong, aside });
  return openWithRetry(options);
}

/** Opening LevelDB writes to the disk, so it may find it full. */
function openWithRetry({ directory, openKeyValue, space = FAIL_AT_ONCE }: StableOptions) {
  return space.retry(async () => {
    try {
      return await openKeyValue(directory);
    } catch (error) {
      throw fullDiskFault(directory, error as Error) ?? error;
    }
  });
}

async function putInLevelDb(directory: string, level: KeyValue, line: string): Promise<void> {
  try {
    await level.put(LEVELDB_KEY, line);
  } catch (error) {
    throw levelDbError(directory, error as Error);
  }
}

async function readLevelDb(directory: string, level: KeyValue): Promise<StateCopy> {
  const line = await level.get(LEVELDB_KEY);
  if (line === undefined) {
    return { newest: null, flaw: (await level.isEmpty()) ? 'absent' : 'damaged' };
  }
  const found = decodeSealed(line);
  if (found === 'torn' || found === 'damaged') return { newest: null, flaw: 'damaged' };
  if ('format' in found) throw unknownFormat(directory, found.format);
  return { newest: found, flaw: '' };
}

/** Returns the newest state. Throws E_STABLE when a newer one may have been lost. */
function chooseNewestState(directory: string, seal: SealScan, level: StateCopy): SealedState {
  const sealCounter = seal.newest?.counter ?? -1;
  const levelCounter = level.newest?.counter ?? -1;
  if (seal.newest !== null && seal.tailDamaged && levelCounter <= sealCounter) {
    throw damageError(directory, 'the end of stable.seal is damaged and LevelDB has nothing newer');
  }
  const newest = levelCounter > sealCounter ? level.newest : seal.newest;
  if (newest !== null) return newest;
  if (seal.flaw === 'absent' && level.flaw === 'absent') return { counter: 0, state: NO_STATE };
  const ofLevel = level.flaw === 'absent' ? 'is empty' : 'contains no readable state';
  throw damageError(directory, `stable.seal ${describeSeal(seal)}, and LevelDB ${ofLevel}`);
}

function describeSeal({ flaw, newest }: SealScan): string {
  if (flaw === 'absent') return 'is missing';
  return newest === null ? 'has no readable line' : 'is damaged at the end';
}

/** Logs that a copy is repaired, except on the first start, when neither exists. */
function logRepair(
  options: StableOptions,
  copy: string,
  { newest, flaw }: StateCopy,
  other: StateCopy,
  chosen: SealedState,
): void {
  if (flaw === 'absent' && other.flaw === 'absent') return;
  options.notice('Repaired a copy of term and vote', {
    copy,
    found: flaw === '' ? 'older' : flaw,
    counter: newest?.counter ?? 0,
    newest: chosen.counter,
  });
}

export class StableStore {
  readonly #options: StableOptions;
  readonly #sealFile: SealFile;
  readonly #diskSpace: DiskFullRetrier;
  #levelDb: KeyValue;
  readonly #lock: { release(): Promise<void> };
  #savedState: SealedState;
  /** LevelDB found the disk full and must be reopened. */
  #mustReopenLevelDb = false;
  /** The last save; each one waits for the one before. */
  #lastSave: Promise<void> = Promise.resolve();

  /** Use openStableStore. */
  constructor(
    options: StableOptions,
    seal: SealFile,
    level: KeyValue,
    lock: { release(): Promise<void> },
    current: SealedState,
  ) {
    this.#options = options;
    this.#sealFile = seal;
    this.#diskSpace = options.space ?? FAIL_AT_ONCE;
    this.#levelDb = level;
    this.#lock = lock;
    this.#savedState = current;
  }

  async load(): Promise<StableState> {
    await this.#lastSave;
    return this.#savedState.state;
  }

  saveHardState(term: number, vote: string): Promise<void> {
    return this.#save(() => ({ hardState: { term, vote } }));
  }

  /** Rejects with E_FOREIGN_DATA if the identity differs. An empty cluster id may be set once. */
  saveIdentity({ clusterId, nodeId, uuid }: NodeIdentity): Promise<void> {
    const identity = { clusterId, nodeId, uuid };
    return this.#save(({ identity: found }) => {
      if (found !== null && !isSameIdentity(found, identity)) {
        throw foreignOwner(this.#options.directory, describe(found), describe(identity));
      }
      return { identity };
    });
  }

  saveMembership(membership: string): Promise<void> {
    return this.#save(() => ({ membership }));
  }

  /**
   * Counts a start and returns its number, which no earlier start used, even if the directory was
   * lost since: the seconds since 2020, or the last number plus one. Below 2^32.
   */
  async bumpIncarnation(): Promise<number> {
    const seconds = Math.floor((this.#options.clock.now() - INCARNATION_EPOCH_MS) / 1000);
    await this.#save(({ incarnation }) => ({ incarnation: Math.max(incarnation + 1, seconds) }));
    return this.#savedState.state.incarnation;
  }

  /** A committed membership includes this node's UUID, so it may vote from now on. */
  saveAdmitted(): Promise<void> {
    return this.#save(() => ({ admitted: true, rejoining: false }));
  }

  /** Has no effect if the data with this UUID has been set aside in the meantime. */
  saveFence(uuid: string, change: FenceState): Promise<void> {
    return this.#save(({ identity }) => (identity?.uuid === uuid ? change : {}));
  }

  /** Sets or clears the mark. Like saveFence, it applies only to the data with this UUID. */
  saveShutdown(uuid: string, shutdown: ShutdownMark | undefined): Promise<void> {
    return this.#save(({ identity }) => (identity?.uuid === uuid ? { shutdown } : {}));
  }

  /** Like saveFence, it applies only to the data with this UUID. */
  saveClockLag(uuid: string, clockLag: ClockLag): Promise<void> {
    return this.#save(({ identity }) => (identity?.uuid === uuid ? { clockLag } : {}));
  }

  /** While this is set, versions that do not know the commit ring refuse to start. */
  saveRingUse(usesRing: boolean): Promise<void> {
    return this.#save(() => ({ usesRing }));
  }

  /** Saves a new UUID that may not vote until it is admitted. Keeps the term and vote. */
  beginRejoin(nodeId: string, uuid: string, loggedClusterId?: string): Promise<void> {
    return this.#save(({ identity }) => {
      const clusterId = identity?.clusterId ?? loggedClusterId ?? '';
      const marks = identity?.uuid === uuid ? {} : NO_DATA_MARKS;
      return { ...marks, identity: { clusterId, nodeId, uuid }, admitted: false, rejoining: true };
    });
  }

  /** Resets all but the node id and incarnation, with a new UUID. The caller discards the log. */
  forget(uuid: string): Promise<void> {
    return this.#save(({ identity, incarnation }) => {
      const nodeId = identity?.nodeId ?? '';
      return {
        ...NO_STATE,
        ...NO_DATA_MARKS,
        identity: { clusterId: '', nodeId, uuid },
        incarnation,
        rejoining: true,
      };
    });
  }

  /** Changes the node id and clears the cluster membership. */
  rename(nodeId: string): Promise<void> {
    return this.#save(({ identity }) => {
      const uuid = identity?.uuid ?? '';
      return {
        identity: { clusterId: '', nodeId, uuid },
        membership: null,
        admitted: false,
        shutdown: undefined,
        usesRing: false,
      };
    });
  }

  async close(): Promise<void> {
    await this.#lastSave.catch(() => {});
    await this.#levelDb.close();
    await this.#sealFile.close();
    await this.#lock.release();
  }

  #save(change: (state: StableState) => Partial<StableState>): Promise<void> {
    const saved = this.#lastSave.then(() => this.#write(change));
    this.#lastSave = saved.catch(() => {});
    return saved;
  }

  /** Writes both copies at the same time, so that a vote waits only for the slower sync. */
  async #write(change: (state: StableState) => Partial<StableState>): Promise<void> {
    const { counter, state } = this.#savedState;
    const next = { counter: counter + 1, state: { ...state, ...change(state) } };
    const line = encodeSealed(next);
    await Promise.all([
      this.#diskSpace.retry(() => this.#sealFile.append(line)),
      this.#diskSpace.retry(() => this.#putInLevelDb(line)),
    ]);
    this.#savedState = next;
  }

  /** After a write that found the disk full, LevelDB accepts nothing until it is reopened. */
  async #putInLevelDb(line: string): Promise<void> {
    const { directory, openKeyValue } = this.#options;
    try {
      if (this.#mustReopenLevelDb) {
        await this.#levelDb.close();
        this.#levelDb = await openKeyValue(directory);
        this.#mustReopenLevelDb = false;
      }
      await this.#levelDb.put(LEVELDB_KEY, line);
    } catch (error) {
      const fault = levelDbError(directory, error as Error);
      this.#mustReopenLevelDb = isDiskFull(fault);
      throw fault;
    }
  }
}

function isSameIdentity(found: NodeIdentity, given: NodeIdentity): boolean {
  const cluster = found.clusterId === '' || found.clusterId === given.clusterId;
  return cluster && found.nodeId === given.nodeId && found.uuid === given.uuid;
}

function describe({ nodeId, uuid, clusterId }: NodeIdentity): string {
  return `${nodeId} (${uuid}) of cluster ${clusterId === '' ? 'none yet' : clusterId}`;
}

/** Describes the damage that keeps LevelDB from opening; throws when there is another reason. */
function openFailure(directory: string, error: Error): string {
  if (error instanceof DiskError) throw error;
  const cause = error.cause as { code?: string; message?: string } | undefined;
  const message = cause?.message ?? error.message;
  if (cause?.code === 'LEVEL_LOCKED') {
    throw new OperationalError(
      'E_LOCKED',
      `${directory} is used by another process: another daemon runs with the same raft.data_dir. ` +
        'Stop it, or set another directory for this one.',
      { cause: error },
    );
  }
  const missing = /No such file or directory|NotFound/i.test(message);
  if (cause?.code === 'LEVEL_CORRUPTION' || missing) return message;
  throw ioFailure(directory, error);
}

function levelDbError(directory: string, error: Error): OperationalError {
  return fullDiskFault(directory, error) ?? ioFailure(directory, error);
}

/** Null unless the disk is full. LevelDB reports system errors only as text. */
function fullDiskFault(directory: string, error: Error): DiskError | null {
  const text = `${error.message} ${error.cause instanceof Error ? error.cause.message : ''}`;
  if (!/No space left on device|quota exceeded/i.test(text)) return null;
  return new DiskError('write', directory, Object.assign(new Error(text), { code: 'ENOSPC' }));
}

function ioFailure(directory: string, error: Error): OperationalError {
  const cause = error.cause instanceof Error ? `: ${error.cause.message}` : '';
  return new OperationalError('E_DISK', `${directory}: ${error.message}${cause}`, { cause: error });
}

function damageError(directory: string, what: string): OperationalError {
  return new OperationalError(
    'E_STABLE',
    `${directory} is damaged: ${what}. Without its term and vote this node must not vote: remove it ` +
      'from the cluster and let it join again with empty data directories.',
  );
}
