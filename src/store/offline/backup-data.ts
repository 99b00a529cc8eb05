// Loads a backup into a state machine up to a restore point, and verifies it against the members'
// digests.

import { OperationalError } from '../../base/errors.js';
import { extendsTo, type StoredBackup } from '../backup/catalogue.js';
import { openSnapshot } from '../backup/encryption.js';
import { isWithin, type RestorePoint, type TimedIndex } from '../backup/moment.js';
import { SNAPSHOT, storedName } from '../backup/names.js';
import { readSegments } from '../backup/read-log.js';
import { explainReadError } from '../backup/removal.js';
import { DISCARD_RESULTS, type Machine } from '../machine/machine.js';
import type { SnapshotMeta } from '../raft/types.js';
import { auxOf, parseAux, withState } from '../replica/snapshots/snapshot-aux.js';
import { EntryApplier } from '../replica/writes/entry-applier.js';
import { loadRdbFile } from '../storage/rdb/reader.js';
import { SnapshotWriter } from '../storage/rdb/snapshot-writer.js';
import { LogAssembler } from '../storage/segment.js';
import type { DirectoryDataOptions, ReplayEnd } from './directory-data.js';

/** The digest of the state at an entry. */
export interface KnownDigest {
  readonly index: number;
  readonly digest: string;
}

const KEYS_PER_STEP = 1024;

/** `known` lists the digests to verify. Rejects with an OperationalError. */
export async function loadStoredData(
  { skipEntry, logger }: Pick<DirectoryDataOptions, 'skipEntry' | 'logger'>,
  backup: StoredBackup,
  machine: Machine,
  moment: RestorePoint | null,
  known: readonly KnownDigest[] = [],
): Promise<ReplayEnd> {
  const { title, about, pieces, abandonedAfter = Infinity } = backup;
  const path = `${title}/${storedName(SNAPSHOT, about.recipients)}`;
  const files = { open: () => openSnapshot(backup) };
  const { aux } = await loadRdbFile(files, path, machine.keyspace).catch((error) =>
    explainReadError(backup, error),
  );
  const { meta, state } = parseAux(aux, machine, path);
  machine.loadState(state);
  if (meta.index !== about.index || meta.term !== about.term) {
    throw new OperationalError('E_BACKUP', `${path} belongs to another backup`);
  }
  const applier = new EntryApplier(machine, skipEntry, logger);
  const check = (): void => {
    const { appliedIndex: index, appliedTerm: term } = machine;
    const expected = known.find((each) => each.index === index);
    if (expected === undefined) return;
    const digest = digestOf(machine, { ...meta, index, term });
    if (digest === expected.digest) return;
    throw new OperationalError(
      'E_BACKUP',
      `${title} differs from the data of the cluster at entry ${index}: its digest is ${digest}, ` +
        `that of the members was ${expected.digest}`,
    );
  };
  check();
  let last: TimedIndex = about;
  const final = pieces.findIndex(
    (piece) => !isWithin(piece, moment) || piece.index > abandonedAfter,
  );
  const needed = final < 0 ? pieces : pieces.slice(0, final + 1);
  for await (const { piece, bytes } of readSegments(needed.map((piece) => ({ backup, piece })))) {
    const log = new LogAssembler(machine.appliedIndex, null);
    log.scan(`${title}/${piece.name}`, bytes, piece.first, false);
    for (const entry of log.records) {
      if (!isWithin(entry.record, moment)) return { last, endsEarly: false };
      if (entry.record.index > abandonedAfter) return { last, endsEarly: true };
      applier.apply(entry, DISCARD_RESULTS);
      last = entry.record;
      check();
    }
    if (last.index === piece.index) continue;
    throw new OperationalError(
      'E_BACKUP',
      `${title}/${piece.name} ends before entry ${piece.index}`,
    );
  }
  return { last, endsEarly: moment !== null && !extendsTo(backup, moment) };
}

/** Computes the same digest that a member computes for a snapshot. */
function digestOf(machine: Machine, meta: SnapshotMeta): string {
  const aux = auxOf(meta, machine.dumpState());
  const writer = new SnapshotWriter(machine.keyspace, aux);
  for (let done = false; !done;) {
    done = writer.step(KEYS_PER_STEP);
    writer.drain();
    writer.reuse();
  }
  return withState(writer, aux);
}
