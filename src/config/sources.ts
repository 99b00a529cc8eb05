// Resolves settings in order of precedence: flags, environment variables, the YAML file, defaults.
// Every value is validated, even if it is overridden, and all problems are reported together.
// Loading has no side effects other than reading files.

import { readFileSync } from 'node:fs';
import { reasonOf } from '../base/errors.js';
import { closestName } from '../base/text/suggest.js';
import { decodeText, EncodingError } from '../base/text/text-encoding.js';
import { type FlagArgument, readArguments } from './arguments.js';
import { InvalidValue, Problems, quoted } from './problem.js';
import { readSecret } from './secret-file.js';
import { isKubernetesServiceVariable } from './service-variables.js';
import {
  flagOf,
  holdsSecret,
  type Program,
  type Rows,
  type Setting,
  type Values,
} from './setting.js';
import { readYaml } from './yaml-file.js';

export interface Invocation {
  /** The arguments after the script name. */
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
}

/** The text of a setting and where it came from. */
export interface SettingSource {
  readonly source: 'flag' | 'env' | 'file' | 'default';
  /** Identifies the source in error messages. */
  readonly label: string;
  readonly text: string;
  /** The file that a secret was read from. */
  readonly file?: string;
  /** The text in the configuration file, if a flag or variable takes precedence over it. */
  readonly shadowed?: string | undefined;
  /** True for a directive that was written for Redis, and applies only to what Redis has. */
  readonly isCopied?: boolean;
  /** True if the YAML file used the setting's RivetQ name. */
  readonly isRivetq?: boolean;
}

/** A program's parsed settings and their sources. */
export interface Loaded<R extends Rows> {
  readonly values: Values<R>;
  readonly origins: { readonly [K in keyof R]: SettingSource };
  readonly problems: Problems;
  /** Warnings about accepted settings. */
  readonly notes: readonly string[];
}

/** A constraint between settings. Skipped if a setting in `about` is already invalid. */
export interface Rule<R extends Rows> {
  readonly about: ReadonlyArray<keyof R>;
  readonly check: (loaded: Loaded<R>) => void;
}

/** Defaults computed from other settings, evaluated in declaration order. */
export type DerivedDefaults<R extends Rows> = {
  readonly [K in keyof R]?: (loaded: Loaded<R>) => string;
};

/** What a command line asks a program to do. */
export type ParsedInvocation<T> =
  | { readonly do: 'help'; readonly showsAll?: boolean }
  | { readonly do: 'version' }
  | { readonly do: 'check' | 'run'; readonly config: T };

/** Reads all sources, and calls `finish` to build the configuration. Throws ConfigError. */
export function readCommand<R extends Rows, T>(
  program: Program<R>,
  { argv, env }: Invocation,
  finish: (sources: Sources<R>, options: Map<string, string>, file: string) => T,
): ParsedInvocation<T> {
  const sources = new Sources(program);
  const options = sources.readOptions(argv);
  if (options.get('help-all') === 'true') return { do: 'help', showsAll: true };
  if (options.get('help') === 'true') return { do: 'help' };
  if (options.get('version') === 'true') return { do: 'version' };
  const file = sources.readFileAndVariables(options, env);
  const config = finish(sources, options, file);
  return { do: options.get('check-config') === 'true' ? 'check' : 'run', config };
}

const COMMON_OPTIONS: ReadonlyMap<string, FlagArgument> = new Map([
  ['config', 'value'],
  ...['check-config', 'help', 'help-all', 'version'].map((name) => [name, 'boolean'] as const),
]);

export class Sources<R extends Rows> {
  readonly problems = new Problems();
  /** Warnings about accepted settings. */
  readonly notes: string[] = [];
  readonly #program: Program<R>;
  readonly #explicitSources = new Map<Setting, SettingSource>();
  readonly #invalidSettings = new Set<Setting>();

  constructor(program: Program<R>) {
    this.#program = program;
  }

  /** Parses the command line into raw values by option name. */
  readOptions(argv: readonly string[]): Map<string, string> {
    const takes = (row: Setting): FlagArgument => {
      if (row.kind.name === 'true|false') return 'boolean';
      if (row.secret === true) return row.kind.isList ? 'secrets' : 'secret';
      if (row.isRepeatable === true) return 'repeated';
      return row.kind.isList ? 'words' : 'value';
    };
    const own = [...this.#program.byOption].map(([name, row]) => [name, takes(row)] as const);
    const words = argv.map((word) => SHORT_OPTIONS.get(word) ?? word);
    return readArguments(words, new Map([...own, ...COMMON_OPTIONS]), this.problems);
  }

  /** Reads the YAML file and the environment. Returns the file's path, or '' if there is none. */
  readFileAndVariables(options: ReadonlyMap<string, string>, env: Invocation['env']): string {
    const { fileVariable, byVariable, removedVariables = {} } = this.#program;
    const file = options.get('config') ?? env[fileVariable] ?? '';
    if (file !== '') this.#readFile(file, options.has('config') ? '-config' : fileVariable);
    const serviceVariables: string[] = [];
    for (const [name, given = ''] of Object.entries(env)) {
      // An env file with CRLF line endings leaves a CR at the end of each value.
      const text = given.replace(/\r$/, '');
      const row = byVariable.get(name);
      if (isKubernetesServiceVariable(name, text)) {
        if (row !== undefined) serviceVariables.push(name);
        continue;
      }
      // Treat empty as unset, because Compose files cannot omit a variable conditionally.
      if (row !== undefined && text !== '') this.give(row, { source: 'env', label: name, text });
      else if (Object.hasOwn(removedVariables, name) && text !== '')
        this.problems.add(name, `has been removed; ${removedVariables[name]}`);
      else if (row === undefined && name !== fileVariable) this.#checkForTypo(name);
    }
    if (serviceVariables.length > 0) {
      const names = serviceVariables.join(', ');
      this.notes.push(`${names}: ignored, since Kubernetes sets it for a service of that name`);
    }
    return file;
  }

  #readFile(file: string, label: string): void {
    let source: string;
    try {
      source = decodeText(readFileSync(file));
    } catch (error) {
      if (error instanceof EncodingError) {
        this.problems.add(label, `${quoted(file)} ${reasonOf(error)}`);
        return;
      }
      const code = (error as NodeJS.ErrnoException).code ?? 'unknown error';
      this.problems.add(label, `cannot read ${quoted(file)} (${code}); expected a YAML file`);
      return;
    }
    this.readText(file, source);
  }

  /** Parses YAML text. `file` labels error messages and may be empty. */
  readText(file: string, source: string): void {
    readYaml(file, source, {
      problems: this.problems,
      notes: this.notes,
      byPath: this.#program.byPath,
      give: (row, text, label, isRivetq) =>
        this.give(row, { source: 'file', label, text, isRivetq }),
      check: (row, item, place) => this.accepts(row, item, place),
    });
  }

  /** Validates a value or a list item, and records the problem if it is invalid. */
  accepts(row: Setting, text: string, label: string): boolean {
    return this.#parseOrReport(row, text, label) !== undefined;
  }

  /** Rejects only likely typos, because other software may use the same prefix. */
  #checkForTypo(name: string): void {
    const { prefix, byVariable } = this.#program;
    if (prefix === '' || !name.startsWith(prefix) || name === `${prefix}PORT`) return;
    const known = [...byVariable.keys()].map((each) => each.slice(prefix.length));
    const meant = closestName(name.slice(prefix.length), known);
    if (meant === null) return;
    this.problems.add(name, `unknown variable (did you mean "${prefix}${meant}"?); see --help`);
  }

  takeOptions(options: ReadonlyMap<string, string>): void {
    for (const [name, text] of options) {
      const row = this.#program.byOption.get(name);
      if (row === undefined) continue;
      const label = row.path !== '' && flagOf(row) === name ? `-${name}` : `--${name}`;
      const before = this.#explicitSources.get(row);
      if (before?.source === 'flag' && before.text !== text) {
        this.problems.add(label, `conflicts with ${before.label}; expected only one of them`);
      } else this.give(row, { source: 'flag', label, text });
    }
  }

  give(row: Setting, given: SettingSource): void {
    if (row.fileOf !== undefined) {
      this.#setFromSecretFile(row.fileOf, given);
      return;
    }
    const before = this.#explicitSources.get(row);
    if (before?.source === given.source && before.file !== given.file) {
      this.problems.add(given.label, `conflicts with ${before.label}; expected only one of them`);
    }
    const text = this.#clampToMaximum(row, given);
    const value = this.#parseOrReport(row, text, given.label);
    if (value === undefined) this.#invalidSettings.add(row);
    else this.#reportIfUnsupported(row, value, given.label);
    const inFile = before?.source === 'file' ? before.text : before?.shadowed;
    const shadowed = given.source === 'file' ? undefined : inFile;
    this.#explicitSources.set(row, { ...given, text, shadowed });
  }

  #clampToMaximum({ kind, cap }: Setting, { label, text }: SettingSource): string {
    if (cap === undefined || cap.accepted.parse(text) instanceof InvalidValue) return text;
    if (!(kind.parse(text) instanceof InvalidValue)) return text;
    this.notes.push(`${label}: ${text} is not supported; using the maximum, ${cap.max}`);
    return cap.max;
  }

  /** Sets a secret from the file that the source names. */
  #setFromSecretFile(secret: Setting, { source, label, text: file }: SettingSource): void {
    const text = readSecret(file, secret.hasAnyBytes, secret.fileBytesMax);
    if (text instanceof InvalidValue) {
      this.problems.add(label, text.what);
      this.#invalidSettings.add(secret);
    } else {
      if (text !== text.trim())
        this.notes.push(`${label}: the surrounding white space is part of the value`);
      this.give(secret, { source, label, text, file });
    }
  }

  /** Parses a value. If it is invalid, records the problem and returns undefined. */
  #parseOrReport(row: Setting, text: string, label: string): unknown {
    const value = row.kind.parse(text);
    if (!(value instanceof InvalidValue)) return value;
    const { expected } = row.kind;
    this.problems.add(label, expected === '' ? value.what : `${value.what}; expected ${expected}`);
    return undefined;
  }

  #reportIfUnsupported(row: Setting, value: unknown, label: string): void {
    if (row.fixed === undefined && row.noEffect === undefined) return;
    const defaultValue = row.kind.parse(row.fallback);
    if (row.kind.formatRedis(value) === row.kind.formatRedis(defaultValue)) return;
    if (row.noEffect !== undefined) this.notes.push(`${label}: has no effect: ${row.noEffect}`);
    else {
      const expected = row.fallback === '' ? '' : `; expected ${row.fallback}`;
      this.problems.add(label, `not supported: ${row.fixed}${expected}`);
    }
  }

  /** The setting's explicit source so far, or undefined if it has none. */
  givenTo(row: Setting): SettingSource | undefined {
    return this.#explicitSources.get(row);
  }

  /** The setting's raw value so far, or its default. */
  textOf(row: Setting): string {
    return this.givenTo(row)?.text ?? row.fallback;
  }

  /** Throws ConfigError with all problems. */
  finish(rules: readonly Rule<R>[], derived: DerivedDefaults<R>): Loaded<R> {
    const values: Record<string, unknown> = {};
    const origins: Record<string, SettingSource> = {};
    const isBad = (key: PropertyKey): boolean =>
      this.#invalidSettings.has(this.#program.rows[String(key)]!);
    const resolve = (key: string, row: Setting, defaultValue: string): void => {
      origins[key] = this.#explicitSources.get(row) ?? {
        source: 'default',
        label: row.path,
        text: defaultValue,
      };
      values[key] = row.kind.parse(isBad(key) ? defaultValue : origins[key].text);
    };
    const { rows } = this.#program;
    for (const [key, row] of Object.entries<Setting>(rows)) resolve(key, row, row.fallback);
    const { problems, notes } = this;
    const loaded = { values, origins, problems, notes } as Loaded<R>;
    for (const [key, textOf] of Object.entries(derived)) resolve(key, rows[key]!, textOf!(loaded));
    for (const { about, check } of rules) {
      if (!about.some(isBad)) check(loaded);
    }
    this.problems.throwIfAny();
    return loaded;
  }
}

/** Command-line arguments to hide from the process list, such as passwords. */
export function secretArguments<R extends Rows>(rows: R, origins: Loaded<R>['origins']): string[] {
  const given = Object.entries<Setting>(rows).flatMap(([key, row]) => {
    const { source, file, text } = origins[key]!;
    const isWord = holdsSecret(row, text) && source === 'flag' && file === undefined;
    return isWord ? [text, ...text.split(' ')] : [];
  });
  return given.filter((word) => word !== '');
}

const SHORT_OPTIONS = new Map([
  ['-h', '--help'],
  ['-v', '--version'],
]);
