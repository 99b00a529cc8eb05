// The interface between the keyspace, which does no I/O, and the file that holds its large values.

import { OperationalError } from '../../base/errors.js';

/** Values occupy whole blocks. Both sizes affect the result of `apply`. */
export const VALUE_BLOCK_BYTES = 4096;
/** Bounds the time of one synchronous read or write. */
export const STORED_VALUE_BYTES_MAX = 2 ** 20;

export function blocksFor(length: number): number {
  return Math.ceil(length / VALUE_BLOCK_BYTES);
}

/** Where a value is stored. Only the storage interprets or changes it. */
export interface ValueLocation {
  block: number;
  readonly length: number;
  readonly crc: number;
}

export interface ValueStorage {
  /** Takes latin1 text or bytes. Returns null if the disk is full or failing; never throws. */
  write(content: string | Uint8Array): ValueLocation | null;
  /** The result is valid until the next call to the storage. Throws UnreadableValueError. */
  read(location: ValueLocation): Buffer;
  free(location: ValueLocation): void;
  /** Resolves when reading these values is unlikely to block. */
  prefetch(locations: readonly ValueLocation[]): Promise<void>;
}

/** A local fault. It must never become a command's result, which is equal on all members. */
export class UnreadableValueError extends OperationalError {
  constructor(message: string, options?: ErrorOptions) {
    super('E_VALUE_FILE', message, options);
  }
}

/** The value was dropped, because it fit neither on disk nor in memory. */
export class MissingValueError extends UnreadableValueError {}
