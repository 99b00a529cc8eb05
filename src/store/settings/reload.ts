// Reading the configuration again while the node runs. What can change does, and all else is named
// with what it takes. If anything in it is wrong, nothing changes.

import { namesOf, type Setting } from '../../config/setting.js';
import { type AtlasValues, atlasSettings } from './atlas-settings.js';
import { isClusterSetting } from './cluster-settings.js';
import type { Config } from './load.js';

export interface Kept {
  /** Its path in the YAML file. */
  readonly setting: string;
  /** What it takes to change it. */
  readonly needs: string;
}

export interface Reload {
  /** The present configuration with all that can change. */
  readonly config: Config;
  /** The settings of this node that change now. */
  readonly changed: readonly Setting[];
  /** Those of the cluster that its only member now changes for it. */
  readonly written: readonly Setting[];
  readonly kept: readonly Kept[];
}

/** What an operator is told about it. */
export interface ReloadReport {
  readonly changed: readonly string[];
  readonly kept: readonly Kept[];
}

/** Throws ConfigError with all problems. `isAlone`: this node is the only member of its cluster. */
export function reloadConfig(before: Config, isAlone: boolean): Reload {
  const after = before.readAgain();
  const changed: Setting[] = [];
  const written: Setting[] = [];
  const kept: Kept[] = [];
  const values: Record<string, unknown> = {};
  for (const [key, row] of Object.entries<Setting>(atlasSettings)) {
    const next = after[key as keyof AtlasValues];
    const isSame = JSON.stringify(before[key as keyof AtlasValues]) === JSON.stringify(next);
    // Shared settings are compared with those of the cluster.
    if (row.set === 'live' || row.secret === true || row.scope === 'cluster') values[key] = next;
    if (isSame) continue;
    const setting = row.path;
    const isGiven = after.origins[key as keyof AtlasValues].source !== 'default';
    if (isAlone && isGiven && isClusterSetting(row)) written.push(row);
    else if (row.scope === 'cluster') kept.push({ setting, needs: commandFor(row, next) });
    else if (row.set === 'live' || row.secret === true) changed.push(row);
    else kept.push({ setting, needs: 'a restart of this node' });
  }
  if (JSON.stringify(before.bind.slice(1)) !== JSON.stringify(after.bind.slice(1))) {
    kept.push({ setting: 'bind', needs: 'a restart of this node' });
  }
  return {
    config: { ...before, ...values, users: after.users, origins: after.origins },
    changed,
    written,
    kept,
  };
}

/** All members share it, so the file of one cannot decide. */
function commandFor(row: Setting, next: unknown): string {
  const value = row.secret === true ? 'VALUE' : row.kind.formatRedis(next) || '""';
  return `CONFIG SET ${namesOf(row)[0]} ${value}, at any member`;
}
