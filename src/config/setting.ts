// What one setting of a program is, and the settings of a program found by each of their names.
// Flags, variables, YAML keys, --help, --check-config, the tables in
// docs/reference/configuration.md, CONFIG GET and SET and the options taken over from redis-server
// all follow from these rows.

import { type Kind, text } from './kinds.js';

export interface Setting<T = unknown> {
  /** In the YAML file, with dots; flag and variable follow from it. Empty: only CONFIG knows it. */
  readonly path: string;
  readonly kind: Kind<T>;
  /** Text form of the default; in angle brackets: what the default follows from. */
  readonly fallback: string;
  readonly help: string;
  /** Flag where the rule's would not be the one people know. */
  readonly flag?: string;
  /**
   * Makes the setting a parameter of CONFIG, and says what CONFIG SET does: `live` changes it,
   * `start` and `protected` refuse as Redis does (immutable, protected).
   */
  readonly set?: 'live' | 'start' | 'protected';
  /** Name in CONFIG and as an option of redis-server, where it is not the flag. */
  readonly redis?: string;
  /** Another name for the same, such as an older one. */
  readonly alias?: string;
  /**
   * `cluster`: all members have the same value at the same entry of the log, since it influences
   * what applying an entry results in, or who may connect. Otherwise each node has its own.
   */
  readonly scope?: 'cluster';
  /** Its path in the files of RivetQ, which are read too. */
  readonly rivetq?: string;
  /** Only the value it has is accepted; says why. */
  readonly fixed?: string;
  /** Any value is accepted and has no effect; says why. */
  readonly noEffect?: string;
  /**
   * For a limit whose range is wider in Redis. At start-up and on reload, a value that only
   * `accepted` allows is replaced by `max`, with a warning.
   */
  readonly cap?: { readonly accepted: Kind<number>; readonly max: string };
  /** Never shown. The value may also be in a file, which `-NAME-file` names. */
  readonly secret?: boolean;
  /** A file with it may have any bytes: only members compare them. */
  readonly hasAnyBytes?: boolean;
  /** The secret whose value is in the file that this setting names. */
  readonly fileOf?: Setting;
  /** CONFIG GET finds it by its full name only. */
  readonly hidden?: boolean;
  /** Of an earlier version: no message advertises it. */
  readonly isLegacy?: boolean;
}

export type Extra = Omit<Setting, 'path' | 'kind' | 'fallback' | 'help'>;

export function setting<T>(
  path: string,
  kind: Kind<T>,
  fallback: string,
  help: string,
  extra: Extra = {},
): Setting<T> {
  return { path, kind, fallback, help, ...extra };
}

export type Rows = Readonly<Record<string, Setting>>;

/** The typed value of each setting. Durations are ms, sizes bytes. */
export type Values<R extends Rows> = {
  readonly [K in keyof R]: R[K] extends Setting<infer T> ? T : never;
};

/** `-data-dir` without the dash: the path with dashes, without `atlas.` and `observability.`. */
export function flagOf(row: Setting): string {
  return row.flag ?? row.path.replace(/^(?:atlas|observability)\./, '').replaceAll(/[._]/g, '-');
}

/** Its names in CONFIG and as an option of redis-server. */
export function namesOf(row: Setting): readonly string[] {
  const name = row.redis ?? flagOf(row);
  return row.alias === undefined ? [name] : [name, row.alias];
}

interface ProgramFacts<R extends Rows> {
  /** `helios-atlasd`. */
  readonly name: string;
  readonly summary: string;
  readonly rows: R;
  /** Parameters of Redis that are known by name only. */
  readonly redisRows: readonly Setting[];
  /** Known in the YAML file only. */
  readonly fileRows?: readonly Setting[];
  /** Names of earlier versions, without effect or refused. */
  readonly legacy?: readonly Setting[];
  /** What its variables begin with. */
  readonly prefix: string;
  /** The variable that names the YAML file. */
  readonly fileVariable: string;
}

export interface Program<R extends Rows> extends ProgramFacts<R> {
  readonly byPath: ReadonlyMap<string, Setting>;
  readonly byVariable: ReadonlyMap<string, Setting>;
  readonly byOption: ReadonlyMap<string, Setting>;
}

export function programOf<R extends Rows>(facts: ProgramFacts<R>): Program<R> {
  const rows = Object.values<Setting>(facts.rows);
  const own = [...rows, ...rows.filter(({ secret }) => secret === true).map(fileOf)];
  const known = [...own, ...(facts.legacy ?? [])];
  const named = [...known, ...facts.redisRows].flatMap((row) =>
    namesOf(row).map((name) => [name, row] as const),
  );
  return {
    ...facts,
    byPath: new Map(
      [...known, ...(facts.fileRows ?? [])].flatMap((row) =>
        [row.path, row.rivetq ?? ''].filter(Boolean).map((path) => [path, row] as const),
      ),
    ),
    byVariable: new Map(known.map((row) => [variableOf(facts.prefix, row), row])),
    byOption: new Map([...named, ...known.map((row) => [flagOf(row), row] as const)]),
  };
}

const fileName = text('path', 'the name of a file with the value');

function fileOf(secret: Setting): Setting {
  const flag = `${flagOf(secret)}-file`;
  return setting(`${secret.path}_file`, fileName, '', '', { flag, fileOf: secret });
}

/** `HELIOS_DATA_DIR`. */
export function variableOf(prefix: string, row: Setting): string {
  return prefix + flagOf(row).replaceAll('-', '_').toUpperCase();
}
