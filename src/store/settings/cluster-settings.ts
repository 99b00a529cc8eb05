// The settings whose values all members of a cluster share, since they influence what applying an
// entry results in. CONFIG SET changes them through the log. A node's own flags, variables and file
// only give a new cluster its first values.

import { InvalidValue } from '../../config/problem.js';
import { namesOf, type Setting } from '../../config/setting.js';
import { ATLASD, type AtlasSettings, atlasSettings } from './atlas-settings.js';
import type { Config } from './load.js';

/** A parameter's name in CONFIG, and its value as CONFIG GET shows it. */
export type NamedText = readonly [name: string, text: string];

/** By name in CONFIG; each has one name here, that of namesOf which comes first. */
export const clusterSettings: ReadonlyMap<string, Setting> = new Map(
  [...Object.values<Setting>(atlasSettings), ...ATLASD.redisRows]
    .filter(isClusterSetting)
    .map((row) => [namesOf(row)[0]!, row]),
);

/** The password is shared too, but its hash is with the users, not among the settings. */
export function isClusterSetting({ scope, secret }: Setting): boolean {
  return scope === 'cluster' && secret !== true;
}

export function initialText({ kind, fallback }: Setting): string {
  return kind.formatRedis(kind.parse(fallback));
}

/** The value that a text stands for, or why the parameter cannot have it. */
export function readClusterSetting(name: string, text: string): unknown {
  const row = clusterSettings.get(name);
  if (row === undefined) return new InvalidValue(`'${name}' is no setting of the cluster`);
  const initial = row.kind.parse(row.fallback);
  const value = row.kind.parseRedis(text, initial);
  const isFixed = row.fixed !== undefined && !(value instanceof InvalidValue);
  return isFixed && value !== initial ? new InvalidValue(row.fixed) : value;
}

/** What this node was started with. */
export function givenClusterSettings(config: Config): NamedText[] {
  const keys = Object.keys(atlasSettings) as (keyof AtlasSettings)[];
  return keys.flatMap((key): NamedText[] => {
    const row: Setting = atlasSettings[key];
    if (!isClusterSetting(row) || config.origins[key].source === 'default') return [];
    return [[namesOf(row)[0]!, row.kind.formatRedis(config[key])]];
  });
}
