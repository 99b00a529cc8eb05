// The pending entries of a consumer group or consumer, as rows ordered by stream id. A row is the
// id (four words) followed by its columns. Rows live in off-heap chunks, so they cost the garbage
// collector nothing, and chunk boundaries never affect a result.
// A position encodes a chunk and a row, and is valid until a row is inserted or removed.
// Invariants: no chunk is empty; one of any two neighbours is more than a quarter full.

import { Heap } from '../../base/collections/heap.js';
import { copyOnWrite, share } from './copy-on-write.js';
import { joinHalves, lowerHalf, type StreamId, type Uint64, upperHalf } from './stream-id.js';
import { type OldChunk, OldChunks } from './undo/old-chunks.js';
import type { UndoLog } from './undo/undo-log.js';

const CHUNK_BITS = 7;
const CHUNK_ROWS = 2 ** CHUNK_BITS;
/** A chunk starts with one row, which is all that many consumers have, and then gets this many. */
const GROWN_ROWS_MIN = 4;
export const ID_WORDS = 4;

class Chunk {
  words: Uint32Array;
  rows: number;
  sharers = 0;
  /** See undo/old-chunks.ts. */
  old: OldChunk<Chunk> | null = null;
  savedIn = 0;
  /** Caches the lowest wide value in column 0. Every change of the chunk clears it. */
  lowest: number | null = null;

  constructor(words: Uint32Array, rows: number) {
    this.words = words;
    this.rows = rows;
  }

  clone(): Chunk {
    return new Chunk(this.words.slice(), this.rows);
  }
}

function saveChunk({ words, rows }: Chunk, { arena }: UndoLog): OldChunk<Chunk> {
  const start = arena.reserve(words.byteLength) / words.BYTES_PER_ELEMENT;
  const end = start + words.length;
  const copy = arena.page.words;
  copy.set(words, start);
  return { open: () => new Chunk(new Uint32Array(copy.subarray(start, end)), rows) };
}

/** A row with its value, or a chunk with its lowest value and its first position. */
interface RankedRows {
  readonly value: number;
  readonly position: number;
  readonly isChunk: boolean;
}

function ranksBefore(a: RankedRows, b: RankedRows): boolean {
  return a.value === b.value ? a.position < b.position : a.value < b.value;
}

/** Scratch space for the id being searched. */
const searchId = new Uint32Array(ID_WORDS);

function setSearchId({ ms, seq }: StreamId): void {
  searchId[0] = upperHalf(ms);
  searchId[1] = lowerHalf(ms);
  searchId[2] = upperHalf(seq);
  searchId[3] = lowerHalf(seq);
}

/** Compares the id at an offset with the searched id: negative if lower, 0 if equal. */
function compareWithSearchId(words: Uint32Array, at: number): number {
  for (let i = 0; i < ID_WORDS; i++) {
    if (words[at + i] !== searchId[i]) return words[at + i]! < searchId[i]! ? -1 : 1;
  }
  return 0;
}

export class IdTable {
  readonly #rowWords: number;
  #chunks: Chunk[] = [];
  /** Set from `saveTo` until the savepoint ends. */
  #oldChunks: OldChunks<Chunk> | null = null;
  #size = 0;

  /** `columns` is the number of words per row after the id. */
  constructor(columns: number) {
    this.#rowWords = ID_WORDS + columns;
  }

  get size(): number {
    return this.#size;
  }

  /** The position after the last row. */
  get end(): number {
    return this.#chunks.length << CHUNK_BITS;
  }

  /** The table must not be empty. */
  get lastId(): StreamId {
    return this.idAt(this.end - CHUNK_ROWS + this.#chunks.at(-1)!.rows - 1);
  }

  /** Returns the position of the first row with an id >= `id`. */
  seek(id: StreamId): number {
    setSearchId(id);
    const number = this.#findChunk();
    return this.#positionOf(number, this.#findRow(number));
  }

  /** Returns the position of the row with this id, or -1. */
  find(id: StreamId): number {
    const position = this.seek(id);
    if (position === this.end) return -1;
    return compareWithSearchId(this.#wordsAt(position), this.#offsetOf(position)) === 0
      ? position
      : -1;
  }

  next(position: number): number {
    return this.#positionOf(position >> CHUNK_BITS, (position & (CHUNK_ROWS - 1)) + 1);
  }

  idAt(position: number): StreamId {
    return { ms: this.#uint64At(position, 0), seq: this.#uint64At(position, 2) };
  }

  /** Column 0 is the first word after the id. */
  get(position: number, column: number): number {
    return this.#wordsAt(position)[this.#offsetOf(position) + ID_WORDS + column]!;
  }

  set(position: number, column: number, value: number): void {
    this.#writableChunk(position >> CHUNK_BITS).words[
      this.#offsetOf(position) + ID_WORDS + column
    ] = value;
  }

  /** Reads a safe integer that spans two columns. */
  getWide(position: number, column: number): number {
    return Number(this.#uint64At(position, ID_WORDS + column));
  }

  setWide(position: number, column: number, value: number): void {
    this.set(position, column, upperHalf(value));
    this.set(position, column + 1, lowerHalf(value));
  }

  /** Inserts a row for a new id and returns its position. The caller sets the columns. */
  insert(id: StreamId): number {
    setSearchId(id);
    let number = this.#findChunk();
    let row = this.#findRow(number);
    if (number === this.#chunks.length) {
      this.#chunks = [this.#newChunk()];
    } else if (this.#chunks[number]!.rows === CHUNK_ROWS) {
      // Most inserts are appends, which start a new chunk and leave the old one full.
      const kept = row === CHUNK_ROWS ? CHUNK_ROWS : CHUNK_ROWS / 2;
      this.#split(number, kept);
      if (row >= kept) {
        number++;
        row -= kept;
      }
    }
    this.#insertRow(this.#writableChunk(number), row);
    this.#size++;
    return (number << CHUNK_BITS) + row;
  }

  remove(position: number): void {
    const number = position >> CHUNK_BITS;
    const chunk = this.#writableChunk(number);
    const at = this.#offsetOf(position);
    chunk.words.copyWithin(at, at + this.#rowWords, chunk.rows * this.#rowWords);
    chunk.rows--;
    this.#size--;
    const used = chunk.rows * this.#rowWords;
    const isSparse = chunk.words.length > 2 * used + GROWN_ROWS_MIN * this.#rowWords;
    if (used > 0 && isSparse) chunk.words = chunk.words.slice(0, used);
    if (chunk.rows > CHUNK_ROWS / 4) return;
    if (chunk.rows === 0) {
      this.#dropChunk(number);
    } else {
      this.#mergeWithNext(number);
      if (number > 0) this.#mergeWithNext(number - 1);
    }
  }

  /** Iterates over the raw chunks. Each row has `width` words. */
  *chunks(): IterableIterator<Readonly<{ words: Uint32Array; rows: number; width: number }>> {
    for (const { words, rows } of this.#chunks) yield { words, rows, width: this.#rowWords };
  }

  /** Iterates over the positions of all rows. */
  *[Symbol.iterator](): IterableIterator<number> {
    for (let position = 0; position < this.end; position = this.next(position)) yield position;
  }

  /**
   * Yields the positions of the rows whose wide value in column 0 is at most `max`, ordered by that
   * value and then by id. It reads a chunk's rows only when their turn comes, or if the chunk has
   * changed. Meanwhile, the caller may only set the columns of rows that it has received.
   */
  *lowestFirst(from: number, max: number): Generator<number, void> {
    const heap = new Heap(ranksBefore);
    for (let number = from >> CHUNK_BITS; number < this.#chunks.length; number++) {
      const value = this.#chunks[number]!.lowest ?? this.#findLowest(number);
      if (value <= max) heap.push({ value, position: number << CHUNK_BITS, isChunk: true });
    }
    for (let next = heap.pop(); next !== undefined; next = heap.pop()) {
      if (!next.isChunk) {
        yield next.position;
        continue;
      }
      const end = next.position + this.#chunks[next.position >> CHUNK_BITS]!.rows;
      for (let position = Math.max(from, next.position); position < end; position++) {
        const value = this.getWide(position, 0);
        if (value <= max) heap.push({ value, position, isChunk: false });
      }
    }
  }

  copy(): IdTable {
    return this.#withChunks(this.#chunks.map((chunk) => chunk.clone()));
  }

  /** Returns a read-only view that later changes do not affect. */
  freeze(): IdTable {
    return this.#withChunks(share(this.#chunks));
  }

  /** Makes the savepoint's rollback restore the present rows. */
  saveTo(undo: UndoLog): void {
    const oldChunks = new OldChunks(undo, saveChunk);
    const size = this.#size;
    this.#oldChunks = oldChunks;
    undo.add({
      rollBack: () => {
        this.#chunks = oldChunks.restore(this.#chunks);
        this.#size = size;
      },
      endUndo: () => {
        this.#oldChunks = null;
      },
    });
  }

  #withChunks(chunks: Chunk[]): IdTable {
    const table = new IdTable(this.#rowWords - ID_WORDS);
    table.#chunks = chunks;
    table.#size = this.#size;
    return table;
  }

  #writableChunk(number: number): Chunk {
    const chunk =
      this.#oldChunks?.writable(this.#chunks, number) ?? copyOnWrite(this.#chunks, number);
    chunk.lowest = null;
    return chunk;
  }

  #findLowest(number: number): number {
    const chunk = this.#chunks[number]!;
    let lowest = Number.POSITIVE_INFINITY;
    for (let row = 0; row < chunk.rows; row++) {
      lowest = Math.min(lowest, this.getWide((number << CHUNK_BITS) + row, 0));
    }
    chunk.lowest = lowest;
    return lowest;
  }

  #dropChunk(number: number): void {
    this.#oldChunks?.beforeSplice(this.#chunks);
    this.#chunks.splice(number, 1);
  }

  /** Returns the last chunk that starts at or before the searched id, or else the first chunk. */
  #findChunk(): number {
    const chunks = this.#chunks;
    let low = 0;
    let high = chunks.length;
    // Fast path: the oldest entries are usually acknowledged first.
    if (high > 1 && compareWithSearchId(chunks[1]!.words, 0) > 0) return 0;
    while (high - low > 1) {
      const middle = (low + high) >> 1;
      if (compareWithSearchId(chunks[middle]!.words, 0) <= 0) low = middle;
      else high = middle;
    }
    return low;
  }

  /** Returns the chunk's first row with an id >= the searched id, or else its row count. */
  #findRow(number: number): number {
    const chunk = this.#chunks[number];
    if (chunk === undefined) return 0;
    let low = 0;
    let high = chunk.rows;
    // Fast path for appends.
    if (compareWithSearchId(chunk.words, (high - 1) * this.#rowWords) < 0) return high;
    if (compareWithSearchId(chunk.words, 0) >= 0) return 0;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (compareWithSearchId(chunk.words, middle * this.#rowWords) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Encodes a position. A row past the end of its chunk maps to the start of the next chunk. */
  #positionOf(number: number, row: number): number {
    const rows = this.#chunks[number]?.rows ?? 1;
    return row < rows ? (number << CHUNK_BITS) + row : (number + 1) << CHUNK_BITS;
  }

  #wordsAt(position: number): Uint32Array {
    return this.#chunks[position >> CHUNK_BITS]!.words;
  }

  #offsetOf(position: number): number {
    return (position & (CHUNK_ROWS - 1)) * this.#rowWords;
  }

  #uint64At(position: number, word: number): Uint64 {
    const words = this.#wordsAt(position);
    const at = this.#offsetOf(position) + word;
    return joinHalves(words[at]!, words[at + 1]!);
  }

  /** The caller adds the chunk to the table. */
  #newChunk(): Chunk {
    const chunk = new Chunk(new Uint32Array(this.#rowWords), 0);
    this.#oldChunks?.beforeSplice(this.#chunks);
    this.#oldChunks?.noteNew(chunk);
    return chunk;
  }

  /** Moves the rows from `kept` on into a new chunk. */
  #split(number: number, kept: number): void {
    const chunk = this.#writableChunk(number);
    const next = this.#newChunk();
    this.#append(next, chunk.words.subarray(kept * this.#rowWords), chunk.rows - kept);
    chunk.rows = kept;
    this.#chunks.splice(number + 1, 0, next);
  }

  #mergeWithNext(number: number): void {
    const chunk = this.#chunks[number]!;
    const next = this.#chunks[number + 1];
    if (next === undefined || chunk.rows + next.rows > CHUNK_ROWS / 2) return;
    this.#append(this.#writableChunk(number), next.words, next.rows);
    this.#dropChunk(number + 1);
  }

  #append(chunk: Chunk, words: Uint32Array, rows: number): void {
    this.#ensureCapacity(chunk, chunk.rows + rows);
    chunk.words.set(words.subarray(0, rows * this.#rowWords), chunk.rows * this.#rowWords);
    chunk.rows += rows;
  }

  /** Inserts a row whose id is `searchId`. */
  #insertRow(chunk: Chunk, row: number): void {
    this.#ensureCapacity(chunk, chunk.rows + 1);
    const { words } = chunk;
    const at = row * this.#rowWords;
    if (row < chunk.rows) words.copyWithin(at + this.#rowWords, at, chunk.rows * this.#rowWords);
    for (let i = 0; i < ID_WORDS; i++) words[at + i] = searchId[i]!;
    chunk.rows++;
  }

  #ensureCapacity(chunk: Chunk, rows: number): void {
    const room = chunk.words.length / this.#rowWords;
    if (rows <= room) return;
    const words = new Uint32Array(
      Math.min(CHUNK_ROWS, Math.max(rows, 2 * room, GROWN_ROWS_MIN)) * this.#rowWords,
    );
    words.set(chunk.words);
    chunk.words = words;
  }
}
