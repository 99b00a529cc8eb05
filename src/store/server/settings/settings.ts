// The current values of all CONFIG parameters. A CONFIG SET changes them atomically.

import { OperationalError } from '../../../base/errors.js';
import { globMatches } from '../../../base/text/glob.js';
import { isLoopback, isWildcard } from '../../../config/endpoint.js';
import { REDACTED } from '../../../config/kinds.js';
import { ConfigError, InvalidValue } from '../../../config/problem.js';
import { namesOf, type Setting } from '../../../config/setting.js';
import { ATLASD, type AtlasValues, atlasSettings } from '../../settings/atlas-settings.js';
import type { Config } from '../../settings/load.js';

/** Parameters by name and alias, in CONFIG GET order. */
const BY_NAME: ReadonlyMap<string, Setting> = new Map(
  [...Object.values<Setting>(atlasSettings), ...ATLASD.redisRows]
    .filter((row) => row.set !== undefined)
    .flatMap((row) => namesOf(row).map((name) => [name, row] as const)),
);
const KEY_BY_ROW: ReadonlyMap<Setting, string> = new Map(
  Object.entries<Setting>(atlasSettings).map(([key, row]) => [row, key]),
);

const REDIS_DEFAULTS = ATLASD.redisRows.map((row) => [row, row.kind.parse(row.fallback)] as const);

/** The parameter with this name or alias, in any case. */
export function parameter(name: string): Setting | undefined {
  return BY_NAME.get(name.toLowerCase());
}

export interface SettingChange {
  readonly row: Setting;
  readonly value: unknown;
}

/** `changed` lists the affected settings. */
type SettingsListener = (values: AtlasValues, changed: readonly Setting[]) => void;

export class Settings {
  /** Replaced as a whole by each change. */
  values: AtlasValues;
  /** True if other machines can connect, and the operator has not named a host for them. */
  readonly infersHost: boolean;
  /** Values of the parameters that have no row in atlasSettings. */
  readonly #redisValues = new Map(REDIS_DEFAULTS);
  readonly #validators: SettingsListener[] = [];
  readonly #listeners: SettingsListener[] = [];

  constructor(values: AtlasValues & Pick<Config, 'parameters' | 'bind' | 'hasAdvertisedHost'>) {
    this.values = values;
    for (const [row, value] of values.parameters) this.#redisValues.set(row, value);
    const { host, port } = values.listen;
    const isExposed = [values.listen, ...values.bind].some((each) => !isLoopback(each.host));
    this.infersHost = isExposed && !values.hasAdvertisedHost;
    this.#redisValues.set(parameter('port')!, port);
    const all = values.bind.map((each) => (each.isOptional ? `-${each.host}` : each.host));
    const only = isWildcard(host) ? '*' : host;
    this.#redisValues.set(parameter('bind')!, all.length > 1 ? all.join(' ') : only);
  }

  /** CONFIG GET: names and texts that a glob pattern matches, aliases too. */
  matching(pattern: string): [name: string, text: string][] {
    const lower = pattern.toLowerCase();
    return [...BY_NAME]
      .filter(([name, row]) => name === lower || (row.hidden !== true && globMatches(lower, name)))
      .map(([name, row]) => [name, this.#textOf(row)]);
  }

  /** The parameter's value as CONFIG GET formats it. */
  text(name: string): string {
    return this.#textOf(parameter(name)!);
  }

  /** Registers a validator for proposed values. It rejects them by throwing an OperationalError. */
  onCheck(run: SettingsListener): void {
    this.#validators.push(run);
  }

  /** `run` is called after each change, before CONFIG SET answers. */
  onChange(run: SettingsListener): void {
    this.#listeners.push(run);
  }

  /** Validates alternating names and values. Returns the changes, or Redis's exact error text. */
  check(pairs: readonly string[]): readonly SettingChange[] | string {
    const names = pairs.filter((_, at) => at % 2 === 0);
    const unknown = names.find((name) => parameter(name) === undefined);
    if (unknown !== undefined) {
      return `ERR Unknown option or number of arguments for CONFIG SET - '${unknown}'`;
    }
    const changes: SettingChange[] = [];
    for (const [at, name] of names.entries()) {
      const row = parameter(name)!;
      const value = this.#parseNewValue(row, pairs[at * 2 + 1]!, changes);
      if (value instanceof InvalidValue) {
        return `ERR CONFIG SET failed (possibly related to argument '${name}') - ${value.redis}`;
      }
      changes.push({ row, value });
    }
    return this.#runValidators(changes) ?? changes;
  }

  apply(changes: readonly SettingChange[]): void {
    for (const { row, value } of changes) {
      if (!KEY_BY_ROW.has(row)) this.#redisValues.set(row, value);
    }
    this.values = this.#valuesAfter(changes);
    const rows = changes.map(({ row }) => row);
    for (const run of this.#listeners) run(this.values, rows);
  }

  #valuesAfter(changes: readonly SettingChange[]): AtlasValues {
    const own = changes.filter(({ row }) => KEY_BY_ROW.has(row));
    const changed = Object.fromEntries(own.map(({ row, value }) => [KEY_BY_ROW.get(row), value]));
    return { ...this.values, ...changed };
  }

  #runValidators(changes: readonly SettingChange[]): string | null {
    const rows = changes.map(({ row }) => row);
    try {
      for (const run of this.#validators) run(this.#valuesAfter(changes), rows);
      return null;
    } catch (error) {
      if (error instanceof OperationalError) return `ERR CONFIG SET failed - ${error.message}`;
      throw error;
    }
  }

  /**
   * Applies `rows` and all secrets from a reloaded configuration. Throws a ConfigError, without
   * changing anything, if a value is invalid.
   */
  reload(values: AtlasValues, rows: readonly Setting[]): void {
    const changes = [...KEY_BY_ROW]
      .filter(([row]) => row.secret === true || rows.includes(row))
      .map(([row, key]) => ({ row, value: values[key as keyof AtlasValues] as unknown }));
    const refusal = this.#runValidators(changes);
    if (refusal !== null) throw new ConfigError([refusal.replace(/^ERR CONFIG SET failed - /, '')]);
    this.apply(changes);
  }

  #textOf(row: Setting): string {
    const text = row.kind.formatRedis(this.#valueOf(row));
    return row.secret === true && text !== '' ? REDACTED : text;
  }

  #parseNewValue(row: Setting, text: string, changes: readonly SettingChange[]): unknown {
    const isSame = row.secret !== true && text === this.#textOf(row);
    if (isSame && (row.set === 'start' || row.set === 'protected')) return this.#valueOf(row);
    if (row.set === 'start') return new InvalidValue("can't set immutable config");
    if (row.set === 'protected') return new InvalidValue("can't set protected config");
    if (changes.some((other) => other.row === row)) return new InvalidValue('duplicate parameter');
    const before = this.#valueOf(row);
    const value = row.kind.parseRedis(text, before);
    const isFixed = row.fixed !== undefined && !(value instanceof InvalidValue);
    return isFixed && value !== before ? new InvalidValue(row.fixed) : value;
  }

  #valueOf(row: Setting): unknown {
    const key = KEY_BY_ROW.get(row);
    return key === undefined ? this.#redisValues.get(row) : this.values[key as keyof AtlasValues];
  }
}
