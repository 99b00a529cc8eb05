// Serves backups from the snapshot on disk and the log after it. A new snapshot is needed only if
// this member has taken none since it started.

import { OperationalError } from '../../../base/errors.js';
import type { DiskFile } from '../../../platform/files/disk.js';
import type { DataCopy, LogCopy } from '../../backup/copy.js';
import type { SnapshotFile } from '../../storage/log-store.js';
import { readAux } from '../../storage/rdb/aux-fields.js';
import type { MembershipStatus } from '../group.js';
import type { GroupContext } from '../group-context.js';
import type { Integrity } from './integrity.js';
import { MemberLog } from './log-copy.js';
import type { SnapshotBase } from './snapshot-base.js';
import type { Snapshotter } from './snapshotter.js';

export interface DataCopiesDeps
  extends Pick<GroupContext, 'nodeId' | 'machine' | 'store' | 'disk' | 'clock'> {
  readonly base: SnapshotBase;
  readonly integrity: Integrity;
  readonly snapshotter: Snapshotter;
  readonly status: () => MembershipStatus;
  /** Version of this program. */
  readonly program: string;
}

/** Size of the chunks in which a snapshot is streamed. */
const CHUNK_BYTES = 512 * 1024;

export class DataCopies {
  readonly #deps: DataCopiesDeps;

  constructor(deps: DataCopiesDeps) {
    this.#deps = deps;
  }

  /** Opens the log after index `stored`, for archiving. */
  follow(stored: number): LogCopy {
    return this.#logAfter(stored);
  }

  /** Rejects if this member's data is wrong or is being replaced, or if a snapshot fails. */
  async begin(): Promise<DataCopy> {
    const { store, snapshotter, integrity, base, disk, nodeId } = this.#deps;
    for (;;) {
      if (integrity.quarantined || base.adopting || base.closed) {
        throw new OperationalError('E_NO_COPY', `the data of ${nodeId} is being replaced`);
      }
      const { snapshot } = store;
      if (snapshot === null || snapshotter.digestAt(snapshot.index) === '') {
        await snapshotter.renew();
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
    return new MemberLog({ ...this.#deps, uuid: () => this.#deps.status().uuid }, stored);
  }

  #createCopy(
    { index, term, bytes }: SnapshotFile,
    time: number,
    file: DiskFile,
    log: MemberLog,
  ): DataCopy {
    const { snapshotter, status, nodeId: node, program, machine } = this.#deps;
    const { appliedIndex: end } = machine;
    const digest = snapshotter.digestAt(index);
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
