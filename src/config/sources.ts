// Gives every setting of a program its value: a flag wins over a variable, a variable over the YAML
// file, the file over the default. Every text is checked, also one that is overridden, and every
// problem is reported at once, before anything is created, opened or listened on. Reading the named
// file is the only effect.

import { readFileSync } from 'node:fs';
import { reasonOf } from '../base/errors.js';
import { nearest } from '../base/suggest.js';
import { decodeText, EncodingError } from '../base/text-encoding.js';
import { readArguments, type Takes } from './arguments.js';
import { InvalidValue, Problems, shown } from './problem.js';
import { readSecret } from './secret-file.js';
import { isOfService } from './service-variables.js';
import { flagOf, type Program, type Rows, type Setting, type Values } from './setting.js';
import { readYaml } from './yaml-file.js';

export interface Invocation {
  /** Without node and script. */
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
}

/** The text of a setting and where it came from. */
export interface SettingSource {
  readonly source: 'flag' | 'env' | 'file' | 'default';
  /** What a problem with it starts with. */
  readonly label: string;
  readonly text: string;
  /** The file that a secret was read from. */
  readonly file?: string;
  /** In a file, under its name in RivetQ. */
  readonly isRivetq?: boolean;
}

/** The settings of a program with what is known about each. */
export interface Loaded<R extends Rows> {
  readonly values: Values<R>;
  readonly origins: { readonly [K in keyof R]: SettingSource };
  readonly problems: Problems;
  /** What the operator should know about settings that were accepted. */
  readonly notes: readonly string[];
}

/** What must hold between settings. Skipped when one of them was already reported. */
export interface Rule<R extends Rows> {
  readonly about: ReadonlyArray<keyof R>;
  readonly check: (loaded: Loaded<R>) => void;
}

/** The texts of defaults that follow from other settings, in the order in which they follow. */
export type Derived<R extends Rows> = {
  readonly [K in keyof R]?: (loaded: Loaded<R>) => string;
};

/** What a command line asks a program to do. */
export type ParsedInvocation<T> =
  | { readonly do: 'help' }
  | { readonly do: 'version' }
  | { readonly do: 'check' | 'run'; readonly config: T };

/**
 * Reads everything a program was told, and `finish` makes its configuration of it. Throws
 * ConfigError with all problems.
 */
export function readCommand<R extends Rows, T>(
  program: Program<R>,
  { argv, env }: Invocation,
  finish: (sources: Sources<R>, options: Map<string, string>, file: string) => T,
): ParsedInvocation<T> {
  const sources = new Sources(program);
  const options = sources.readOptions(argv);
  if (options.get('help') === 'true') return { do: 'help' };
  if (options.get('version') === 'true') return { do: 'version' };
  const file = sources.readFileAndVariables(options, env);
  const config = finish(sources, options, file);
  return { do: options.get('check-config') === 'true' ? 'check' : 'run', config };
}

/** Options that every program has. */
const COMMON: ReadonlyMap<string, Takes> = new Map([
  ['config', 'value'],
  ...['check-config', 'help', 'version'].map((name) => [name, 'boolean'] as const),
]);

export class Sources<R extends Rows> {
  readonly problems = new Problems();
  /** What the operator should know about settings that were accepted. */
  readonly notes: string[] = [];
  readonly #program: Program<R>;
  readonly #given = new Map<Setting, SettingSource>();
  readonly #bad = new Set<Setting>();

  constructor(program: Program<R>) {
    this.#program = program;
  }

  /** The texts on the command line by option, those of `COMMON` included. */
  readOptions(argv: readonly string[]): Map<string, string> {
    const takes = (row: Setting): Takes => {
      if (row.kind.name === 'true|false') return 'boolean';
      if (row.secret === true) return row.kind.isList ? 'secrets' : 'secret';
      return row.kind.isList ? 'words' : 'value';
    };
    const own = [...this.#program.byOption].map(([name, row]) => [name, takes(row)] as const);
    const words = argv.map((word) => SHORT.get(word) ?? word);
    return readArguments(words, new Map([...own, ...COMMON]), this.problems);
  }

  /** The file and the variables; `options` may name the file. Returns its name, or ''. */
  readFileAndVariables(options: ReadonlyMap<string, string>, env: Invocation['env']): string {
    const { fileVariable, byVariable } = this.#program;
    const file = options.get('config') ?? env[fileVariable] ?? '';
    if (file !== '') this.#readFile(file, options.has('config') ? '-config' : fileVariable);
    const ofServices: string[] = [];
    for (const [name, given = ''] of Object.entries(env)) {
      // A file of variables with CRLF line ends leaves a CR in each.
      const text = given.replace(/\r$/, '');
      const row = byVariable.get(name);
      if (isOfService(name, text)) {
        if (row !== undefined) ofServices.push(name);
        continue;
      }
      // An empty variable is one that is not set: compose files cannot leave one out.
      if (row !== undefined && text !== '') this.give(row, { source: 'env', label: name, text });
      else if (row === undefined && name !== fileVariable) this.#suspect(name);
    }
    if (ofServices.length > 0) {
      const names = ofServices.join(', ');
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
        this.problems.add(label, `${shown(file)} ${reasonOf(error)}`);
        return;
      }
      const code = (error as NodeJS.ErrnoException).code ?? 'unknown error';
      this.problems.add(label, `cannot read ${shown(file)} (${code}); expected a YAML file`);
      return;
    }
    this.readText(file, source);
  }

  /** `file` names the text in problems; empty: they name only the settings. */
  readText(file: string, source: string): void {
    readYaml(file, source, {
      problems: this.problems,
      notes: this.notes,
      byPath: this.#program.byPath,
      give: (row, text, label, isRivetq) =>
        this.give(row, { source: 'file', label, text, isRivetq }),
      check: (row, item, place) => this.#check(row, item, place) !== undefined,
    });
  }

  /** Others may use the prefix too: only a likely slip is refused. */
  #suspect(name: string): void {
    const { prefix, byVariable } = this.#program;
    if (prefix === '' || !name.startsWith(prefix) || name === `${prefix}PORT`) return;
    const known = [...byVariable.keys()].map((each) => each.slice(prefix.length));
    const meant = nearest(name.slice(prefix.length), known);
    if (meant === null) return;
    this.problems.add(name, `unknown variable (did you mean "${prefix}${meant}"?); see --help`);
  }

  takeOptions(options: ReadonlyMap<string, string>): void {
    for (const [name, text] of options) {
      const row = this.#program.byOption.get(name);
      if (row === undefined) continue;
      const label = row.path !== '' && name === flagOf(row) ? `-${name}` : `--${name}`;
      const before = this.#given.get(row);
      if (before?.source === 'flag' && before.text !== text) {
        this.problems.add(label, `says the same as ${before.label}; expected only one of them`);
      } else this.give(row, { source: 'flag', label, text });
    }
  }

  give(row: Setting, given: SettingSource): void {
    if (row.fileOf !== undefined) {
      this.#giveFile(row.fileOf, given);
      return;
    }
    const before = this.#given.get(row);
    if (before?.source === given.source && before.file !== given.file) {
      this.problems.add(given.label, `says the same as ${before.label}; expected only one of them`);
    }
    const text = this.#capped(row, given);
    const value = this.#check(row, text, given.label);
    if (value === undefined) this.#bad.add(row);
    else this.#noteEffect(row, value, given.label);
    this.#given.set(row, { ...given, text });
  }

  #capped({ kind, cap }: Setting, { label, text }: SettingSource): string {
    if (cap === undefined || cap.accepted.parse(text) instanceof InvalidValue) return text;
    if (!(kind.parse(text) instanceof InvalidValue)) return text;
    this.notes.push(`${label}: ${text} is not supported; using the maximum, ${cap.max}`);
    return cap.max;
  }

  /** `text` names the file of a secret. */
  #giveFile(secret: Setting, { source, label, text: file }: SettingSource): void {
    const text = readSecret(file, secret.hasAnyBytes);
    if (text instanceof InvalidValue) {
      this.problems.add(label, text.what);
      this.#bad.add(secret);
    } else {
      if (text !== text.trim())
        this.notes.push(`${label}: the surrounding white space is part of the value`);
      this.give(secret, { source, label, text, file });
    }
  }

  /** The value, or undefined when it was reported. */
  #check(row: Setting, text: string, label: string): unknown {
    const value = row.kind.parse(text);
    if (!(value instanceof InvalidValue)) return value;
    const { expected } = row.kind;
    this.problems.add(label, expected === '' ? value.what : `${value.what}; expected ${expected}`);
    return undefined;
  }

  #noteEffect(row: Setting, value: unknown, label: string): void {
    if (row.fixed === undefined && row.noEffect === undefined) return;
    const usual = row.kind.parse(row.fallback);
    if (row.kind.formatRedis(value) === row.kind.formatRedis(usual)) return;
    if (row.noEffect !== undefined) this.notes.push(`${label}: has no effect: ${row.noEffect}`);
    else {
      const expected = row.fallback === '' ? '' : `; expected ${row.fallback}`;
      this.problems.add(label, `not supported: ${row.fixed}${expected}`);
    }
  }

  /** What a setting was given so far; undefined if only its default counts. */
  givenTo(row: Setting): SettingSource | undefined {
    return this.#given.get(row);
  }

  /** The text of a setting as given so far. */
  textOf(row: Setting): string {
    return this.givenTo(row)?.text ?? row.fallback;
  }

  /** Throws ConfigError with all problems. */
  finish(rules: readonly Rule<R>[], derived: Derived<R>): Loaded<R> {
    const values: Record<string, unknown> = {};
    const origins: Record<string, SettingSource> = {};
    const isBad = (key: PropertyKey): boolean => this.#bad.has(this.#program.rows[String(key)]!);
    /** `usual`: the text when none was given, or a bad one. */
    const resolve = (key: string, row: Setting, usual: string): void => {
      origins[key] = this.#given.get(row) ?? { source: 'default', label: row.path, text: usual };
      values[key] = row.kind.parse(isBad(key) ? usual : origins[key].text);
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

/** The words of the command line that must not be seen, such as passwords. */
export function secretWords<R extends Rows>(rows: R, origins: Loaded<R>['origins']): string[] {
  const given = Object.entries<Setting>(rows).flatMap(([key, row]) => {
    const { source, file, text } = origins[key]!;
    const isWord = row.secret === true && source === 'flag' && file === undefined;
    return isWord ? [text, ...text.split(' ')] : [];
  });
  return given.filter((word) => word !== '');
}

const SHORT = new Map([
  ['-h', '--help'],
  ['-v', '--version'],
]);
