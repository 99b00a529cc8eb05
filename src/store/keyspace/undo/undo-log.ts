// What a value needs to make its in-place changes undoable while a savepoint is open
// (savepoint.ts).

import { ByteArena } from './byte-arena.js';

/** The old state of one object. */
export interface UndoStep {
  /** Steps are independent of each other, and run in no particular order. */
  rollBack(): void;
  /** Called when the savepoint ends either way, after every `rollBack`. */
  endUndo(): void;
}

function doNothing(): void {}

/** Counts savepoints across keyspaces, because values move between them when a snapshot loads. */
let lastId = 0;

export class UndoLog {
  /**
   * Identifies the open savepoint. An object stores it as `savedIn` when it has been saved, or when
   * it is new and so has nothing to save.
   */
  id = 0;
  readonly arena = new ByteArena();
  readonly #steps: UndoStep[] = [];
  readonly #chunks: { old: unknown }[] = [];

  begin(): void {
    this.id = ++lastId;
  }

  add(step: UndoStep): void {
    this.#steps.push(step);
  }

  /** Clears the chunk's `old` when the savepoint ends. */
  addChunk(chunk: { old: unknown }): void {
    this.#chunks.push(chunk);
  }

  onRollBack(rollBack: () => void): void {
    this.add({ rollBack, endUndo: doNothing });
  }

  rollBack(): void {
    for (const step of this.#steps) step.rollBack();
  }

  release(): void {
    while (this.#steps.length > 0) this.#steps.pop()!.endUndo();
    while (this.#chunks.length > 0) this.#chunks.pop()!.old = null;
    this.arena.clear();
  }
}
