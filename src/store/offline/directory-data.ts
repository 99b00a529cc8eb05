// Loads a Helios data directory into a state machine, without starting a node.

import { basename, dirname, resolve } from 'node:path';
import type { Logger } from '../../observe/logger.js';
import type { Disk } from '../../platform/files/disk.js';
import { pointTooEarlyError } from '../backup/catalogue.js';
import { isWithin, type RestorePoint, reaches, type TimedIndex } from '../backup/moment.js';
import { LuaInterpreter } from '../lua/lua-vm.js';
import { DISCARD_RESULTS, type Machine } from '../machine/machine.js';
import type { Platform } from '../platform/platform.js';
import { parseAux } from '../replica/snapshots/snapshot-aux.js';
import { EntryApplier } from '../replica/writes/entry-applier.js';
import type { EntryMark } from '../settings/entry-mark.js';
import { findBackup, type OwnBackup } from '../storage/backup.js';
import { AOF_DIRECTORY } from '../storage/manifest.js';
import { readAux } from '../storage/rdb/aux-fields.js';
import { loadRdbFile } from '../storage/rdb/reader.js';
import { allRecords, readLog } from '../storage/read-log.js';
import { RING_NAME } from '../storage/ring/frame.js';
import { DETACHED_RING_WARNING, openLogView } from '../storage/ring/log-view.js';
import { SEAL_FILE, scanSeal } from '../storage/stable-seal.js';
import { listUndoCopies } from '../storage/undo-copies.js';

export interface DirectoryDataOptions {
  readonly platform: Platform;
  /** Entries to skip because applying them fails. */
  readonly skipEntry: readonly EntryMark[];
  readonly logger: Pick<Logger, 'warn' | 'error'>;
}

/** Where a log replay ended. */
export interface ReplayEnd {
  /** The last entry. */
  readonly last: TimedIndex;
  /** True if the log ends before the restore point, so some writes may be missing. */
  readonly endsEarly: boolean;
  /** Set if the source has lost the end of its log. Says which files are missing. */
  readonly lostTail?: string | undefined;
}

export interface DirectoryDataReport extends ReplayEnd {
  /** Length of the unfinished write at the end of the log. */
  readonly cutBytes: number;
}

/** If the restore point precedes the current snapshot, returns the undo copy that may reach it. */
export async function findUndoCopy(
  disk: Disk,
  { directory, files: { base, incr } }: OwnBackup,
  moment: RestorePoint | null,
): Promise<OwnBackup | null> {
  if (moment === null || base === null) return null;
  const { aux } = await readAux(disk, `${directory}/${base.name}`);
  const start = { index: Number(aux.get('helios-index')), time: Number(aux.get('helios-time')) };
  if (isWithin(start, moment)) return null;
  const copies = await listUndoCopies(disk, dirname(resolve(directory)));
  const copy = copies.find((each) => each.isComplete && !isWithin(each, moment));
  const found = copy === undefined ? null : await findBackup(disk, copy.path);
  if (found === null || !('directory' in found)) return null;
  const seqs = incr.map(({ seq }) => seq);
  // A damaged ring must not keep the undo copy from being used.
  return { ...found, view: await openLogView(disk, directory, seqs).catch(() => undefined) };
}

/** Loads the snapshot and replays the log up to the restore point. */
export async function loadDirectoryData(
  { platform: { disk }, skipEntry, logger }: DirectoryDataOptions,
  { directory, files, view }: OwnBackup,
  machine: Machine,
  moment: RestorePoint | null = null,
): Promise<DirectoryDataReport> {
  const log = await readLog(disk, directory, files, null, undefined, view);
  const { snapshot, cut } = log;
  const isRingMissing = files.incr.length > 0 && (await lacksRing(disk, directory));
  if (log.view.isDetached) logger.warn(DETACHED_RING_WARNING);
  if (snapshot !== null) {
    const { path } = snapshot;
    const { aux } = await loadRdbFile(disk, path, machine.keyspace);
    machine.loadState(parseAux(aux, machine, path).state);
  }
  const begun = { index: machine.appliedIndex, time: machine.time };
  if (!isWithin(begun, moment)) throw pointTooEarlyError(directory, begun);
  const applier = new EntryApplier(machine, skipEntry, logger);
  for await (const records of allRecords(log)) {
    const wanted = records.filter(({ record }) => isWithin(record, moment));
    for (const entry of wanted) applier.apply(entry, DISCARD_RESULTS);
    if (wanted.length < records.length) break;
  }
  const last = { index: machine.appliedIndex, time: machine.time };
  const isAll = last.index === log.lastIndex;
  const endsEarly = isAll && moment !== null && !reaches(last, moment);
  const lostTail =
    isAll && isRingMissing && !reaches(last, moment)
      ? `${directory}/${RING_NAME} is missing, and may have had the latest writes`
      : undefined;
  return { cutBytes: cut?.bytes ?? 0, last, endsEarly, lostTail };
}

/** Only the stable store records that a ring was in use, so a copy of the log alone cannot tell. */
async function lacksRing(disk: Disk, directory: string): Promise<boolean> {
  if (basename(resolve(directory)) !== AOF_DIRECTORY) return false;
  if (await disk.exists(`${directory}/${RING_NAME}`)) return false;
  const seal = resolve(directory, '../raft', SEAL_FILE);
  try {
    return scanSeal(await disk.readFile(seal), seal).newest?.state.usesRing === true;
  } catch {
    return false;
  }
}

export function luaOf({ luaBinary }: Platform): LuaInterpreter | null {
  const binary = luaBinary();
  return binary === null ? null : LuaInterpreter.of(binary);
}
