// Configuration reload: applies the settings that can change at run time, and reports the others.

import { isDeepStrictEqual } from 'node:util';
import type { Rows, Values } from '../config/setting.js';
import type { Logger } from '../observe/logger.js';

export interface ReloadPlan<R extends Rows> {
  /** The new configuration, except for the settings in `kept`. */
  readonly config: Values<R>;
  /** Names of the settings that change now. */
  readonly changed: readonly string[];
  /** Names of the settings that keep their old value until a restart. */
  readonly kept: readonly string[];
}

/** Keeps the settings whose row has `needsRestart`, and those in `alsoKept`. */
export function planReload<R extends Rows>(
  rows: R,
  before: Values<R>,
  next: Values<R>,
  alsoKept: readonly (keyof R)[] = [],
): ReloadPlan<R> {
  const keys = Object.keys(rows) as (keyof R)[];
  const different = keys.filter((key) => !isDeepStrictEqual(before[key], next[key]));
  const namesOf = (some: readonly (keyof R)[]): string[] => some.map((key) => rows[key]!.path);
  const isKept = (key: keyof R) => rows[key]!.needsRestart === true || alsoKept.includes(key);
  const kept = different.filter(isKept);
  const old = Object.fromEntries(kept.map((key) => [key, before[key]]));
  const changed = different.filter((key) => !isKept(key));
  return { config: { ...next, ...old }, changed: namesOf(changed), kept: namesOf(kept) };
}

export function logReload<R extends Rows>(log: Logger, { changed, kept }: ReloadPlan<R>): void {
  log.info('Configuration reloaded', { changed: changed.join(' ') });
  if (kept.length === 0) return;
  log.warn('Reload skipped a changed setting', {
    settings: kept.join(' '),
    needs: 'a restart',
  });
}
