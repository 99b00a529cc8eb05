// Cluster-wide settings, which affect the result of applying an entry. CONFIG SET changes them
// through the log, and so does an edit of a member's configuration
// (server/configuration/configured-settings.ts).

import { BASE_LEVEL } from '../../base/feature-levels.js';
import { parseJson } from '../../base/text/json.js';
import { isCount } from '../../base/text/numbers.js';
import { InvalidValue } from '../../config/problem.js';
import { namesOf, type Setting } from '../../config/setting.js';
import { ATLASD, type AtlasSettings, atlasSettings } from './atlas-settings.js';
import type { Config } from './load.js';

/** A parameter's name in CONFIG, and its value as CONFIG GET shows it. */
export type ConfigPair = readonly [name: string, text: string];

/** A change of a setting in one member's configuration. Null stands for an absent setting. */
export interface SettingEdit {
  readonly name: string;
  readonly from: string | null;
  readonly to: string | null;
  /** The revision of the setting history at which the member began to record its configuration. */
  readonly since: number;
}

/**
 * The parameter of a logged CONFIG SET whose value is a list of edits, as JSON. Clients cannot set
 * it, and redis-server can still load the log.
 */
export const EDITS_PARAMETER = 'helios-edits';

/** Keyed by each setting's primary CONFIG name, without aliases. */
export const clusterSettings: ReadonlyMap<string, Setting> = new Map(
  [...Object.values<Setting>(atlasSettings), ...ATLASD.redisRows]
    .filter(isClusterSetting)
    .map((row) => [namesOf(row)[0]!, row]),
);

/** Excludes the password, whose hash is replicated with the ACL users instead. */
export function isClusterSetting({ scope, secret }: Setting): boolean {
  return scope === 'cluster' && secret !== true;
}

/** The feature level from which a cluster setting can be set. */
export function levelOfSetting(name: string): number {
  return clusterSettings.get(name)?.level ?? BASE_LEVEL;
}

export function initialText({ kind, fallback }: Setting): string {
  return kind.formatRedis(kind.parse(fallback));
}

/** Parses the value of a cluster setting. Returns an InvalidValue on failure. */
export function readClusterSetting(name: string, text: string): unknown {
  const row = clusterSettings.get(name);
  if (row === undefined) return new InvalidValue(`'${name}' is no setting of the cluster`);
  const initial = row.kind.parse(row.fallback);
  const value = row.kind.parseRedis(text, initial);
  const isFixed = row.fixed !== undefined && !(value instanceof InvalidValue);
  return isFixed && value !== initial ? new InvalidValue(row.fixed) : value;
}

/** The cluster settings that this node's configuration sets explicitly. */
export function givenClusterSettings(config: Config): ConfigPair[] {
  const keys = Object.keys(atlasSettings) as (keyof AtlasSettings)[];
  return keys.flatMap((key): ConfigPair[] => {
    const row: Setting = atlasSettings[key];
    if (!isClusterSetting(row) || config.origins[key].source === 'default') return [];
    return [[namesOf(row)[0]!, row.kind.formatRedis(config[key])]];
  });
}

/** The reply lists the settings that have changed, separated by spaces. */
export function editsCommand(edits: readonly SettingEdit[]): readonly string[] {
  return ['CONFIG', 'SET', EDITS_PARAMETER, JSON.stringify(edits)];
}

/** Null if the text is malformed, or names an unknown setting. */
export function parseEdits(text: string): readonly SettingEdit[] | null {
  const edits = parseJson(text);
  return Array.isArray(edits) && edits.every(isEdit) ? edits : null;
}

function isEdit(value: unknown): value is SettingEdit {
  const { name, from, to, since } = (value ?? {}) as Record<string, unknown>;
  const hasTexts = [from, to].every((text) => text === null || typeof text === 'string');
  return typeof name === 'string' && clusterSettings.has(name) && hasTexts && isCount(since);
}
