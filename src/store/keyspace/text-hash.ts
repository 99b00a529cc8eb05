// The hash of a text that is equal on all members.

import type { RowCell } from './cell.js';

const FNV_PRIME = 0x01000193;

/**
 * FNV-1a over the bytes, with a final mix so that the hashes of short texts use all 32 bits. The
 * cursors of ZSCAN and the canonical key order depend on it, so it must not change.
 */
export function textHash(text: RowCell): number {
  let hash = 0x811c9dc5 | 0;
  if (typeof text === 'string') {
    for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), FNV_PRIME);
  } else {
    const { bytes, start, end } = text;
    for (let i = start; i < end; i++) hash = Math.imul(hash ^ bytes[i]!, FNV_PRIME);
  }
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}
