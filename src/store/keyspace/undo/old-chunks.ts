// The chunks that a collection had when a savepoint first touched it. Creating this takes constant
// time: a chunk is saved before its first edit, and the array before its first change.

import { copyOnWrite, type Shareable, unshare } from '../copy-on-write.js';
import type { UndoLog } from './undo-log.js';

export interface UndoableChunk<C> extends Shareable<C> {
  /** See `UndoLog.id`. */
  savedIn: number;
  /** Set from the chunk's first edit until the savepoint ends. */
  old: OldChunk<C> | null;
}

export interface OldChunk<C> {
  /** Returns a chunk with the old contents, for one holder. */
  open(): C;
}

/** Returns the value for the chunk's `old`. */
type ChunkSaver<C extends UndoableChunk<C>> = (chunk: C, undo: UndoLog) => C['old'];

/** The owner calls `beforeSplice`, `noteNew` and `writable` for every change of its chunks. */
export class OldChunks<C extends UndoableChunk<C>> {
  readonly #undo: UndoLog;
  readonly #save: ChunkSaver<C>;
  /** Null while the owner's array is unchanged. */
  #chunks: readonly C[] | null = null;

  constructor(undo: UndoLog, save: ChunkSaver<C>) {
    this.#undo = undo;
    this.#save = save;
  }

  /** Call before chunks are added, removed or replaced. */
  beforeSplice(chunks: readonly C[]): void {
    this.#chunks ??= chunks.slice();
  }

  noteNew(chunk: C): void {
    chunk.savedIn = this.#undo.id;
  }

  /** Like `copyOnWrite`. A shared chunk is saved too, because its last holder edits it in place. */
  writable(chunks: C[], at: number): C {
    const chunk = chunks[at]!;
    const undo = this.#undo;
    if (chunk.savedIn !== undo.id) {
      chunk.savedIn = undo.id;
      chunk.old = this.#save(chunk, undo);
      undo.addChunk(chunk);
    }
    if (chunk.sharers === 0) return chunk;
    this.beforeSplice(chunks);
    const clone = copyOnWrite(chunks, at);
    this.noteNew(clone);
    return clone;
  }

  /** Gives up the owner's present chunks, and returns the old ones. */
  restore(present: C[]): C[] {
    const restored = (this.#chunks ?? present).map((chunk) => {
      if (chunk.old !== null) return chunk.old.open();
      chunk.sharers++;
      return chunk;
    });
    unshare(present);
    return restored;
  }
}
