// Loads a received snapshot beside the running state, and verifies it. Only then does the core
// learn of the snapshot (state-transfer.ts).

import { Pacer } from '../../platform/pacer.js';
import type { DiskSpace } from '../../storage/disk-space.js';
import { loadRdb } from '../../storage/rdb/reader.js';
import type { GroupContext } from '../group-context.js';
import type { Applier } from '../writes/applier.js';
import { parseAux } from './snapshot-aux.js';
import type { SnapshotBase } from './snapshot-base.js';
import { type ReceivedSnapshot, SnapshotReceiver } from './snapshot-receiver.js';
import { SLICE_MS } from './snapshot-walk.js';
import type { StateTransfer } from './state-transfer.js';

export interface SnapshotLoaderDeps
  extends Pick<GroupContext, 'core' | 'machine' | 'store' | 'links' | 'disk' | 'clock' | 'logger'> {
  readonly base: SnapshotBase;
  readonly space: Pick<DiskSpace, 'spareBytes' | 'freeBytes'>;
  readonly applier: Pick<Applier, 'isBlocked'>;
  readonly transfer: StateTransfer;
  /** False if a recovery has separated this node from the member since it last connected. */
  readonly sharesTimeline: (id: string) => boolean;
}

const STOPPING_MESSAGE = 'this node is stopping';

export class SnapshotLoader {
  readonly receiver: SnapshotReceiver;
  readonly #deps: SnapshotLoaderDeps;
  #loading = 0;

  constructor(deps: SnapshotLoaderDeps) {
    const { clock, core, store, logger, links, applier, space } = deps;
    this.#deps = deps;
    this.receiver = new SnapshotReceiver({
      clock,
      term: () => core.term,
      // A small snapshot may use the space below disk_free_min, because it frees the old files.
      hasRoomFor: (bytes) =>
        !applier.isBlocked || bytes < Math.max(space.spareBytes, space.freeBytes / 2),
      createSink: () => store.createSnapshot(),
      onReceived: (snapshot) => this.#stage(snapshot),
      onFailed: (from, reason) => logger.warn('Snapshot not received', { from, reason }),
      onRefused: (from, reason) =>
        links.refusals.note('snapshot', from, `snapshot from ${from} refused: ${reason}`),
    });
  }

  /** True from the first byte of a snapshot until it is installed or discarded. */
  get isBusy(): boolean {
    const { isStaged, installing } = this.#deps.transfer;
    return this.receiver.isReceiving || this.#loading > 0 || isStaged || installing;
  }

  /** Loads and verifies a received snapshot. Resolves with an error message, or '' on success. */
  async #stage({ from, begin, sink }: ReceivedSnapshot): Promise<string> {
    const { disk, clock, logger, base, machine, transfer } = this.#deps;
    const keyspace = machine.keyspace.createStaging();
    let isStaged = false;
    this.#loading++;
    try {
      const pacer = new Pacer(clock, SLICE_MS);
      const { aux } = await loadRdb(disk, sink.path, keyspace, pacer);
      const { meta, state } = parseAux(aux, machine);
      if (meta.index !== begin.meta.index || meta.term !== begin.meta.term) {
        throw new Error(
          `the snapshot is at ${meta.index}/${meta.term}, but index ${begin.meta.index} was announced`,
        );
      }
      if (base.closed) return STOPPING_MESSAGE;
      if (!this.#deps.sharesTimeline(from)) {
        await sink.abort();
        return 'the cluster was recovered during the transfer';
      }
      if (transfer.isStaged) {
        // The staged one waits until earlier writes are durable, which takes long on a slow disk.
        await sink.abort();
        return 'another snapshot is being installed';
      }
      isStaged = true;
      transfer.offer({ meta, sink, keyspace, state }, from, begin.term);
      return '';
    } catch (error) {
      // A restarted node may own the files by now.
      if (base.closed) return STOPPING_MESSAGE;
      logger.error('Received snapshot is not usable', { from, error: String(error) });
      await sink.abort();
      return String(error);
    } finally {
      this.#loading--;
      if (!isStaged) keyspace.discard();
    }
  }
}
