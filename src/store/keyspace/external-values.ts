// Keeps the contents of a member's external strings, and counts the references to them.
//
// A new value waits in a bounded buffer, so mail that is delivered at once never reaches the disk.
// Storing never fails: a value that cannot be written stays in memory. If memory runs out too, the
// value is dropped. The member then goes on applying entries, which may delete it, but can neither
// serve clients nor take snapshots (replica/value-maintenance.ts).

import { assert } from '../../base/assert.js';
import {
  MissingValueError,
  UnreadableValueError,
  type ValueStorage,
} from '../base/value-storage.js';
import { ExternalString } from './external-string.js';

export interface SpillPolicy {
  readonly storage: ValueStorage;
  /** The oldest values are written while the buffer is larger than this. */
  readonly bufferBytesMax: () => number;
  /** Values that cannot be written are dropped while the buffer is larger than this. */
  readonly memoryBytesMax: () => number;
}

/**
 * The size of a large message's parts. Such values wait in reusable slabs. On the heap, the garbage
 * collector would copy each of them twice, and then need a full collection to free it.
 */
const SLAB_BYTES = 64 * 1024;
const FREE_SLABS_MAX = 256;

export class ExternalValues {
  /** Null keeps all values in memory. */
  #policy: SpillPolicy | null = null;
  /** Oldest first. */
  readonly #buffered = new Set<ExternalString>();
  /**
   * Values without references that still have a location or a slab. RENAME needs its value after
   * deleting the key.
   */
  readonly #released = new Set<ExternalString>();
  readonly #droppedValues = new WeakSet<ExternalString>();
  readonly #freeSlabs: Buffer[] = [];
  #bufferedBytes = 0;
  #dropped = 0;
  #isFailing = false;

  spillTo(policy: SpillPolicy): void {
    assert(this.#policy === null, 'values have one storage');
    this.#policy = policy;
  }

  get bufferedBytes(): number {
    return this.#bufferedBytes;
  }

  /** Number of values in use whose contents were dropped. */
  get dropped(): number {
    return this.#dropped;
  }

  /** True if the buffer is over its limit because a write has failed. */
  get isFailing(): boolean {
    return this.#isFailing;
  }

  /** Returns a handle with one reference. */
  add(text: string): ExternalString {
    // The factor lets an overfull buffer shrink without a long pause.
    this.spill(2 * text.length);
    const value = new ExternalString(this, text.length);
    value.content = this.#policy !== null && text.length === SLAB_BYTES ? this.#toSlab(text) : text;
    return this.retain(value);
  }

  /** Like `add`, but bypasses a full buffer, so that loading a snapshot creates no garbage. */
  load(bytes: Buffer): ExternalString {
    const location = this.#isBufferFull ? this.#policy!.storage.write(bytes) : null;
    if (location === null) return this.add(bytes.latin1Slice());
    const value = new ExternalString(this, bytes.length);
    value.location = location;
    return this.retain(value);
  }

  retain(value: ExternalString): ExternalString {
    if (value.references++ > 0) return value;
    if (holdsSpace(value)) this.#released.delete(value);
    if (value.content !== null) {
      this.#buffered.add(value);
      this.#bufferedBytes += value.length;
    } else if (value.location === null) {
      this.#dropped++;
    }
    return value;
  }

  release(value: ExternalString): void {
    assert(value.references > 0, 'a value is released as often as it was retained');
    if (--value.references > 0) return;
    if (holdsSpace(value)) this.#released.add(value);
    if (value.content !== null) this.#unbuffer(value);
    else if (value.location === null) this.#dropped--;
  }

  read(value: ExternalString): Buffer {
    if (value.location !== null) return this.#policy!.storage.read(value.location);
    if (this.#droppedValues.has(value)) throw droppedError();
    throw new UnreadableValueError('a deleted value was read');
  }

  /** Frees the content of a value that is still in use. */
  drop(value: ExternalString): void {
    if (this.#droppedValues.has(value)) return;
    if (value.location !== null) this.#policy!.storage.free(value.location);
    else this.#unbuffer(value);
    this.#freeContent(value);
    value.location = null;
    this.#dropped++;
    this.#droppedValues.add(value);
  }

  /** Throws if any value was dropped. */
  requireAll(): void {
    if (this.#dropped > 0) throw droppedError();
  }

  /** Null if none of the values is on disk. */
  prefetch(values: readonly ExternalString[]): ReturnType<ValueStorage['prefetch']> | null {
    const locations = values.flatMap(({ location }) => location ?? []);
    return locations.length === 0 ? null : this.#policy!.storage.prefetch(locations);
  }

  /** Frees released values, and writes about `bytesMax` of the excess. True if more is left. */
  spill(bytesMax: number): boolean {
    if (this.#policy === null) return false;
    const { storage, memoryBytesMax } = this.#policy;
    if (this.#released.size > 0) this.#freeReleased(storage);
    this.#isFailing = false;
    if (!this.#isBufferFull) return false;
    const target = this.#bufferedBytes - bytesMax;
    for (const value of this.#buffered) {
      value.location = storage.write(value.content!);
      this.#isFailing = value.location === null;
      if (this.#isFailing && this.#bufferedBytes <= memoryBytesMax()) break;
      if (this.#isFailing) {
        this.drop(value);
      } else {
        this.#unbuffer(value);
        this.#freeContent(value);
      }
      if (!this.#isBufferFull) break;
      if (this.#bufferedBytes <= target) return true;
    }
    return false;
  }

  /** Call at intervals, so that an idle member gives up its unused slabs. */
  trimSlabs(): void {
    this.#freeSlabs.pop();
  }

  #toSlab(text: string): Buffer {
    const slab = this.#freeSlabs.pop() ?? Buffer.allocUnsafeSlow(SLAB_BYTES);
    slab.latin1Write(text, 0, SLAB_BYTES);
    return slab;
  }

  #freeContent(value: ExternalString): void {
    if (Buffer.isBuffer(value.content) && this.#freeSlabs.length < FREE_SLABS_MAX) {
      this.#freeSlabs.push(value.content);
    }
    value.content = null;
  }

  get #isBufferFull(): boolean {
    return this.#policy !== null && this.#bufferedBytes > this.#policy.bufferBytesMax();
  }

  #unbuffer(value: ExternalString): void {
    this.#buffered.delete(value);
    this.#bufferedBytes -= value.length;
  }

  #freeReleased(storage: ValueStorage): void {
    for (const value of this.#released) {
      if (value.location !== null) storage.free(value.location);
      this.#freeContent(value);
      value.location = null;
    }
    this.#released.clear();
  }
}

/** True if the value occupies space that must be freed explicitly. */
function holdsSpace({ location, content }: ExternalString): boolean {
  return location !== null || Buffer.isBuffer(content);
}

function droppedError(): MissingValueError {
  return new MissingValueError(
    'the mail queue fits neither into the value file nor into memory. No stored data is lost. ' +
      'Free disk space, or repair the disk.',
  );
}
