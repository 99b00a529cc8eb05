// Whether a daemon runs the configuration that its files describe. Store nodes publish this status
// in INFO, and mail programs in their heartbeats, under the same field names.

import type { InfoName } from '../protocol/info-names.js';

type ConfigField = Extract<InfoName, `config_${string}`>;

export interface ConfigStatus {
  /** Unix time in ms of the start, or of the last requested reload, whether it failed or not. */
  readonly readAt: number;
  /** Why the last reload failed. Empty if it succeeded. */
  readonly reloadError: string;
  /** Changed settings that keep their old value until a restart. */
  readonly needsRestart: readonly string[];
  /** Secret files and settings that were edited since the daemon read them. */
  readonly needsReload: readonly string[];
  /** Settings and users whose value in effect differs from this node's files. */
  readonly overridden: readonly string[];
}

/** The status of a server that has no configuration files. */
export const CONFIG_IN_EFFECT: ConfigStatus = {
  readAt: 0,
  reloadError: '',
  needsRestart: [],
  needsReload: [],
  overridden: [],
};

const FIELD_LENGTH_MAX = 1_000;

export function configStatusFields(status: ConfigStatus): Record<ConfigField, string> {
  const line = (text: string): string =>
    text
      .replace(/[\r\n]+/g, '; ')
      .replace(/[^ -~]/g, '?')
      .slice(0, FIELD_LENGTH_MAX);
  return {
    config_read_time_ms: String(status.readAt),
    config_reload_error: line(status.reloadError),
    config_needs_restart: line(status.needsRestart.join()),
    config_needs_reload: line(status.needsReload.join()),
    config_overridden: line(status.overridden.join()),
  };
}

/** Versions before 0.6.0 publish no fields, which reads as CONFIG_IN_EFFECT. */
export function parseConfigStatus(field: (name: ConfigField) => unknown): ConfigStatus {
  const text = (name: ConfigField): string => String(field(name) ?? '');
  const list = (name: ConfigField): string[] => text(name).split(',').filter(Boolean);
  return {
    readAt: Number(text('config_read_time_ms')),
    reloadError: text('config_reload_error'),
    needsRestart: list('config_needs_restart'),
    needsReload: list('config_needs_reload'),
    overridden: list('config_overridden'),
  };
}

/** The metrics that every daemon exports. */
export const CONFIG_GAUGES = [
  {
    name: 'helios_config_last_reload_successful',
    help: '0 if the last configuration or certificate reload failed',
    read: ({ reloadError }: ConfigStatus): number => Number(reloadError === ''),
  },
  {
    name: 'helios_config_unapplied_settings',
    help: 'Configured settings that are not in effect',
    read: ({ needsRestart, needsReload, overridden }: ConfigStatus): number =>
      needsRestart.length + needsReload.length + overridden.length,
  },
] as const;
