// Rows ordered by stream id: what is pending in a consumer group or for a consumer. A row is the id
// (four words) and the words of its columns. Rows are in chunks outside of V8's heap, so that a
// million of them cost the garbage collector nothing. The division into chunks affects no result.
// A place is the number of a chunk and of a row in it, valid until a row is inserted or removed.
// Invariants: no chunk is empty; of two neighbours, one is more than a quarter full.

import { copyOnWrite } from './copy-on-write.js';
import { joinHalves, lowerHalf, type StreamId, type Uint64, upperHalf } from './stream-id.js';

const CHUNK_BITS = 7;
const CHUNK_ROWS = 2 ** CHUNK_BITS;
/** Rows for which a new chunk has room. */
const ROWS_MIN = 4;
export const ID_WORDS = 4;

interface Chunk {
  words: Uint32Array;
  rows: number;
}

function copyOf({ words, rows }: Chunk): Chunk {
  return { words: words.slice(), rows };
}

/** The words of the id that is looked for. */
const sought = new Uint32Array(ID_WORDS);

function setSought({ ms, seq }: StreamId): void {
  sought[0] = upperHalf(ms);
  sought[1] = lowerHalf(ms);
  sought[2] = upperHalf(seq);
  sought[3] = lowerHalf(seq);
}

/** Negative if the id at an offset is before the one that is looked for, 0 if it is the same. */
function compareAt(words: Uint32Array, at: number): number {
  for (let i = 0; i < ID_WORDS; i++) {
    if (words[at + i] !== sought[i]) return words[at + i]! < sought[i]! ? -1 : 1;
  }
  return 0;
}

export class IdTable {
  /** Words of a row. */
  readonly #width: number;
  #chunks: Chunk[] = [];
  #size = 0;
  #shared: WeakSet<Chunk> | null = null;

  /** `columns`: words of a row besides the id. */
  constructor(columns: number) {
    this.#width = ID_WORDS + columns;
  }

  get size(): number {
    return this.#size;
  }

  /** The place behind the last row. */
  get end(): number {
    return this.#chunks.length << CHUNK_BITS;
  }

  /** Of a table that is not empty. */
  get lastId(): StreamId {
    return this.idAt(this.end - CHUNK_ROWS + this.#chunks.at(-1)!.rows - 1);
  }

  /** The place of the first row with this id or a later one. */
  seek(id: StreamId): number {
    setSought(id);
    const number = this.#chunkOfSought();
    return this.#placeOf(number, this.#rowOfSought(number));
  }

  /** The place of the row with this id, or -1. */
  find(id: StreamId): number {
    const place = this.seek(id);
    if (place === this.end) return -1;
    return compareAt(this.#wordsAt(place), this.#offsetOf(place)) === 0 ? place : -1;
  }

  next(place: number): number {
    return this.#placeOf(place >> CHUNK_BITS, (place & (CHUNK_ROWS - 1)) + 1);
  }

  idAt(place: number): StreamId {
    return { ms: this.#wideAt(place, 0), seq: this.#wideAt(place, 2) };
  }

  /** A column, counted from the id. */
  get(place: number, column: number): number {
    return this.#wordsAt(place)[this.#offsetOf(place) + ID_WORDS + column]!;
  }

  set(place: number, column: number, value: number): void {
    this.#own(place >> CHUNK_BITS).words[this.#offsetOf(place) + ID_WORDS + column] = value;
  }

  /** A safe integer in two columns. */
  getWide(place: number, column: number): number {
    return Number(this.#wideAt(place, ID_WORDS + column));
  }

  setWide(place: number, column: number, value: number): void {
    this.set(place, column, upperHalf(value));
    this.set(place, column + 1, lowerHalf(value));
  }

  /** Adds a row for an id that has none, and returns its place. The caller sets the columns. */
  insert(id: StreamId): number {
    setSought(id);
    let number = this.#chunkOfSought();
    let row = this.#rowOfSought(number);
    if (number === this.#chunks.length) {
      this.#chunks.push(this.#newChunk());
    } else if (this.#chunks[number]!.rows === CHUNK_ROWS) {
      // Most ids are the last ones. Then the full chunk stays full.
      const kept = row === CHUNK_ROWS ? CHUNK_ROWS : CHUNK_ROWS / 2;
      this.#split(number, kept);
      if (row >= kept) {
        number++;
        row -= kept;
      }
    }
    this.#makeRow(this.#own(number), row);
    this.#size++;
    return (number << CHUNK_BITS) + row;
  }

  remove(place: number): void {
    const number = place >> CHUNK_BITS;
    const chunk = this.#own(number);
    const at = this.#offsetOf(place);
    chunk.words.copyWithin(at, at + this.#width, chunk.rows * this.#width);
    chunk.rows--;
    this.#size--;
    if (chunk.rows > CHUNK_ROWS / 4) return;
    if (chunk.rows === 0) {
      this.#chunks.splice(number, 1);
    } else {
      this.#joinWithNext(number);
      if (number > 0) this.#joinWithNext(number - 1);
    }
  }

  /** The rows, of `width` words each, in parts. The columns follow the id. */
  *chunks(): IterableIterator<Readonly<Chunk & { width: number }>> {
    for (const { words, rows } of this.#chunks) yield { words, rows, width: this.#width };
  }

  /** The places of all rows. */
  *[Symbol.iterator](): IterableIterator<number> {
    for (let place = 0; place < this.end; place = this.next(place)) yield place;
  }

  copy(): IdTable {
    return this.#with(this.#chunks.map(copyOf));
  }

  /** A copy that no later change reaches. */
  freeze(): IdTable {
    this.#shared = new WeakSet(this.#chunks);
    return this.#with(this.#chunks.slice());
  }

  #with(chunks: Chunk[]): IdTable {
    const table = new IdTable(this.#width - ID_WORDS);
    table.#chunks = chunks;
    table.#size = this.#size;
    return table;
  }

  /** A chunk that may be changed. */
  #own(number: number): Chunk {
    return copyOnWrite(this.#chunks, number, this.#shared, copyOf);
  }

  /** The last chunk that does not begin behind the sought id, or the first one. */
  #chunkOfSought(): number {
    const chunks = this.#chunks;
    let low = 0;
    let high = chunks.length;
    // Many ids are among the first ones, which are acknowledged next.
    if (high > 1 && compareAt(chunks[1]!.words, 0) > 0) return 0;
    while (high - low > 1) {
      const middle = (low + high) >> 1;
      if (compareAt(chunks[middle]!.words, 0) <= 0) low = middle;
      else high = middle;
    }
    return low;
  }

  /** The first row of a chunk that is not before the sought id, or their number. */
  #rowOfSought(number: number): number {
    const chunk = this.#chunks[number];
    if (chunk === undefined) return 0;
    let low = 0;
    let high = chunk.rows;
    // Most ids are the last ones.
    if (compareAt(chunk.words, (high - 1) * this.#width) < 0) return high;
    if (compareAt(chunk.words, 0) >= 0) return 0;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (compareAt(chunk.words, middle * this.#width) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** The place of a row, which may be the one behind the last of its chunk. */
  #placeOf(number: number, row: number): number {
    const rows = this.#chunks[number]?.rows ?? 1;
    return row < rows ? (number << CHUNK_BITS) + row : (number + 1) << CHUNK_BITS;
  }

  #wordsAt(place: number): Uint32Array {
    return this.#chunks[place >> CHUNK_BITS]!.words;
  }

  #offsetOf(place: number): number {
    return (place & (CHUNK_ROWS - 1)) * this.#width;
  }

  #wideAt(place: number, word: number): Uint64 {
    const words = this.#wordsAt(place);
    const at = this.#offsetOf(place) + word;
    return joinHalves(words[at]!, words[at + 1]!);
  }

  #newChunk(): Chunk {
    return { words: new Uint32Array(ROWS_MIN * this.#width), rows: 0 };
  }

  /** Moves the rows from `kept` on into a new chunk. */
  #split(number: number, kept: number): void {
    const chunk = this.#own(number);
    const next = this.#newChunk();
    this.#append(next, chunk.words.subarray(kept * this.#width), chunk.rows - kept);
    chunk.rows = kept;
    this.#chunks.splice(number + 1, 0, next);
  }

  #joinWithNext(number: number): void {
    const chunk = this.#chunks[number]!;
    const next = this.#chunks[number + 1];
    if (next === undefined || chunk.rows + next.rows > CHUNK_ROWS / 2) return;
    this.#append(this.#own(number), next.words, next.rows);
    this.#chunks.splice(number + 1, 1);
  }

  #append(chunk: Chunk, words: Uint32Array, rows: number): void {
    this.#makeRoom(chunk, chunk.rows + rows);
    chunk.words.set(words.subarray(0, rows * this.#width), chunk.rows * this.#width);
    chunk.rows += rows;
  }

  /** Inserts a row with the sought id. */
  #makeRow(chunk: Chunk, row: number): void {
    this.#makeRoom(chunk, chunk.rows + 1);
    const { words } = chunk;
    const at = row * this.#width;
    if (row < chunk.rows) words.copyWithin(at + this.#width, at, chunk.rows * this.#width);
    for (let i = 0; i < ID_WORDS; i++) words[at + i] = sought[i]!;
    chunk.rows++;
  }

  #makeRoom(chunk: Chunk, rows: number): void {
    const room = chunk.words.length / this.#width;
    if (rows <= room) return;
    const words = new Uint32Array(Math.min(CHUNK_ROWS, Math.max(rows, 2 * room)) * this.#width);
    words.set(chunk.words);
    chunk.words = words;
  }
}
