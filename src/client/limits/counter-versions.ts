// Counts the changes that this process makes to each counter, which invalidate cached refusals.
// Counters share a version if their hashes collide, which only costs another check in the store.

import { shareState } from '../../base/library/package-copies.js';

type Counters = readonly { readonly key: string }[];

const VERSION_COUNT = 4_096;
const versions = shareState('counter-versions', new Uint32Array(VERSION_COUNT));

function indexOf(key: string): number {
  let hash = 0;
  for (let at = 0; at < key.length; at++) hash = (Math.imul(hash, 31) + key.charCodeAt(at)) | 0;
  return hash & (VERSION_COUNT - 1);
}

/** Changes whenever one of the counters is invalidated. */
export function versionOf(counters: Counters): number {
  return counters.reduce((sum, { key }) => sum + versions[indexOf(key)]!, 0);
}

export function invalidateCounters(counters: Counters): void {
  for (const { key } of counters) versions[indexOf(key)]! += 1;
}

export function invalidateAllCounters(): void {
  versions.set(versions.map((version) => version + 1));
}

/** Invalidates the counters now, and again after `change`, which a check may have overtaken. */
export function changingCounters<T>(counters: Counters, change: Promise<T>): Promise<T> {
  invalidateCounters(counters);
  return change.finally(() => invalidateCounters(counters));
}
