// Serves backups from the snapshot on disk and the log after it. A new snapshot is needed only if
// this member has taken none since it started.

import { OperationalError } from '../../../base/errors.js';
import type { DiskFile } from '../../../platform/files/disk.js';
import type { DataCopy, LogCopy } from '../../backup/copy.js';
import type { SnapshotFile } from '../../storage/log-store.js';
import { readAux } from '../../storage/rdb/aux-fields.js';
import type { MembershipStatus } from '../group.js';
import { MemberLog } from './log-copy.js';
import type { SnapshotParts } from './snapshot-base.js';
import type { OwnSnapshots } from './snapshotter.js';

export interface DataCopiesParts extends SnapshotParts {
  readonly own: OwnSnapshots;
  readonly status: () => MembershipStatus;
  /** Version of this program. */
  readonly program: string;
}

/** Size of the chunks in which a snapshot is streamed. */
const CHUNK_BYTES = 512 * 1024;

export class DataCopies {
  readonly #parts: DataCopiesParts;

  constructor(parts: DataCopiesParts) {
    this.#parts = parts;
  }

  /** Opens the log after index `stored`, for archiving. */
  follow(stored: number): LogCopy {
    return this.#logAfter(stored);
  }

  /** Rejects if this member's data is wrong or is being replaced, or if a snapshot fails. */
  async begin(): Promise<DataCopy> {
    const { store, own, integrity, base, disk, nodeId } = this.#parts;
    for (;;) {
      if (integrity.quarantined || base.adopting || base.closed) {
        throw new OperationalError('E_NO_COPY', `the data of ${nodeId} is being replaced`);
      }
      const { snapshot } = store;
      if (snapshot === null || own.digestAt(snapshot.index) === '') {
        await own.renew();
        continue;
      }
      const log = this.#logAfter(snapshot.index);
      try {
        const { aux } = await readAux(disk, snapshot.path);
        const file = await disk.open(snapshot.path, { create: false, readOnly: true });
        return this.#createCopy(snapshot, Number(aux.get('helios-time')), file, log);
      } catch (error) {
        log.close();
        // Retry if a newer snapshot has replaced the file.
        if (store.snapshot === snapshot) throw error;
      }
    }
  }

  #logAfter(stored: number): MemberLog {
    return new MemberLog({ ...this.#parts, uuid: () => this.#parts.status().uuid }, stored);
  }

  #createCopy(
    { index, term, bytes }: SnapshotFile,
    time: number,
    file: DiskFile,
    log: MemberLog,
  ): DataCopy {
    const { own, status, nodeId: node, program, machine } = this.#parts;
    const { appliedIndex: end } = machine;
    const digest = own.digestAt(index);
    const { clusterId: cluster, timeline } = status();
    const member = { cluster, node, program };
    const by = timeline?.id
      ? {
          ...member,
          timeline: timeline.id,
          ancestors: timeline.ancestors.join(),
          forkIndex: timeline.forkIndex,
        }
      : member;
    return {
      facts: { ...by, index, term, time, bytes, digest, through: end },
      end,
      async *snapshot() {
        // Reuse one buffer: V8 runs a full collection for every 64 MB of new buffers.
        const room = Buffer.allocUnsafeSlow(CHUNK_BYTES);
        for (let at = 0; at < bytes;) {
          log.moved();
          const length = await file.read(at, room);
          if (length === 0) throw new Error(`the snapshot of ${node} is too short`);
          yield room.subarray(0, length);
          at += length;
        }
      },
      log: (after) => log.log(after),
      close: () => {
        log.close();
        void file.close();
      },
    };
  }
}
