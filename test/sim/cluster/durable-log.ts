// The log that one host would recover after a power cut now, as the term of each index. It is read
// from the synced and framed bytes of the segments, and does not depend on what the node believes.

import { decodeRecord } from '../../../src/store/storage/record.js';
import { scanSeal } from '../../../src/store/storage/stable-seal.js';
import type { SimDisk } from './disk.js';
import type { Inode } from './inode.js';

const SEGMENT = /\/appendonlydir\/appendonly\.aof\.(\d+)\.incr\.aof$/;
const SEAL = '/data/raft/stable.seal';
const LINE_FEED = 10;

export class DurableLog {
  readonly #disk: SimDisk;
  #terms = new Map<number, number>();
  last = 0;
  /** Index of an entry that became durable before its term was persisted; 0 if none did. */
  beforeItsTerm = 0;
  #checkedTerm = 0;
  /** Offset of the next record to read in each segment. */
  #read = new Map<Inode, number>();

  constructor(disk: SimDisk) {
    this.#disk = disk;
    disk.onSynced = (path, inode) => {
      if (!SEGMENT.test(path)) return;
      // When a new log syncs its header, `last` may still be from the log that was set aside.
      if (this.#scan(inode)) this.#checkTerm(inode);
    };
  }

  /** -1 when there is no such entry. */
  termAt(index: number): number {
    return index > this.last ? -1 : (this.#terms.get(index) ?? -1);
  }

  /** After a crash or a reset everything is read again. */
  reread(): void {
    this.#terms = new Map();
    this.#read = new Map();
    this.last = 0;
    const segments = this.#disk
      .files()
      .map((path) => ({ path, seq: Number(SEGMENT.exec(path)?.[1] ?? 0) }))
      .filter(({ seq }) => seq > 0)
      .sort((a, b) => a.seq - b.seq);
    for (const { path } of segments) this.#scan(this.#disk.inode(path)!);
  }

  #checkTerm(segment: Inode): void {
    const term = this.termAt(this.last);
    const seal = this.#disk.inode(SEAL);
    if (term === this.#checkedTerm || seal === undefined) return;
    this.#checkedTerm = term;
    const { newest, flaw } = scanSeal(seal.read(0, seal.syncedSize), SEAL);
    if (flaw !== '' || newest!.state.hardState.term >= term) return;
    // A reset forgets the term while the old log is still syncing. The new UUID disowns that log.
    const { rejoining, identity } = newest!.state;
    const bytes = segment.read(0, segment.syncedSize);
    const header = bytes.subarray(0, bytes.indexOf(LINE_FEED));
    if (!rejoining || header.includes(identity!.uuid)) this.beforeItsTerm = this.last;
  }

  /** Returns true if the segment has new records. */
  #scan(inode: Inode): boolean {
    let at = this.#read.get(inode) ?? 0;
    const bytes = inode.readDurable(at);
    let offset = 0;
    if (at === 0) offset = bytes.indexOf(LINE_FEED) + 1;
    const start = offset;
    while (offset < bytes.length) {
      const found = decodeRecord(bytes, offset);
      if (found === 'incomplete' || !('record' in found)) break;
      this.#terms.set(found.record.index, found.record.term);
      this.last = found.record.index;
      offset = found.end;
    }
    at += offset;
    this.#read.set(inode, at);
    return offset > start;
  }
}
