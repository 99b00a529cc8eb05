// Reads a small file that the process needs before anything else runs.

import { closeSync, openSync, readSync } from 'node:fs';

/** Reads a file, pipe or device. Returns null above `bytesMax` bytes. Throws on I/O errors. */
export function readSmallFile(path: string, bytesMax: number): Buffer | null {
  const bytes = Buffer.alloc(bytesMax + 1);
  const file = openSync(path, 'r');
  try {
    let length = 0;
    for (let read = -1; read !== 0 && length < bytes.length; length += read) {
      read = readSync(file, bytes, length, bytes.length - length, null);
    }
    return length > bytesMax ? null : bytes.subarray(0, length);
  } finally {
    closeSync(file);
  }
}
